/** The stored form of a version. */
import type { Version } from '../entry.ts';

export const encodeVersion = ({ atMs, id, publishMs }: Version): Version => ({
  atMs,
  id,
  ...(publishMs !== undefined && { publishMs }),
});

export function isVersion(value: unknown): value is Version {
  const { atMs, id } = (value ?? {}) as Partial<Record<keyof Version, unknown>>;
  return Number.isFinite(atMs) && typeof id === 'string';
}
