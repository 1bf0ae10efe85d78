/** Parses a duration such as `30s`. */

export const UNIT_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;
const DURATION_PATTERN = /^(0|[1-9][0-9]{0,11})(ms|s|m|h|d)$/;

/** Returns milliseconds, or undefined if the value is not a duration. */
export function parseDuration(duration: unknown): number | undefined {
  // Without the type check, an array of one string would be converted to that string.
  const match = typeof duration === 'string' ? DURATION_PATTERN.exec(duration) : null;
  return match === null ? undefined : Number(match[1]) * UNIT_MS[match[2] as keyof typeof UNIT_MS];
}
