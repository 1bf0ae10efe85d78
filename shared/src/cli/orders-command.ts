/**
 * `orders`, the deprecated name of `streams`. It differs in two ways: the states `blocked` and `due` are called `halted`
 * and `ready`, and a stream is named by its key only, so its source has to be looked up.
 */
import { PermanentError } from '../core/errors.ts';
import type { StreamOperations, StreamStatus, StreamView } from '../order/admin.ts';
import type { ListedState } from '../order/stream/stream-store.ts';
import { reject } from './parameters.ts';
import { escapeForTerminal } from './usage.ts';

const DEPRECATED_STATE_NAMES: Readonly<Partial<Record<StreamStatus, string>>> = {
  blocked: 'halted',
  due: 'ready',
};

export const deprecatedStateOf = ({ status }: StreamView): string => DEPRECATED_STATE_NAMES[status] ?? status;

/** Translates the value of `orders list --state` to the value of `streams list --state`. */
export function parseDeprecatedState(state: string, label: string): ListedState {
  if (state === 'any' || state === 'waiting') return state;
  if (state === 'halted') return 'blocked';
  return state === 'ready' ? 'due' : reject(label, state, 'any, waiting, halted, ready');
}

/**
 * Returns the source of the consumer's only stream with this key, or an empty string if the stream has consumer scope or
 * does not exist. Keys are not indexed, so the search costs one read for each stream of the consumer.
 */
export async function findSource(streams: StreamOperations, consumer: string, key: string): Promise<string> {
  const sources: string[] = [];
  let pageToken: string | undefined;
  do {
    const page = await streams.list(consumer, {
      pageSize: 500,
      ...(pageToken !== undefined && { pageToken }),
    });
    for (const stream of [...page.streams, ...page.unreadable])
      if (stream.key === key) sources.push(stream.source);
    pageToken = page.nextPageToken;
  } while (pageToken !== undefined);
  if (sources.length <= 1) return sources[0] ?? '';
  const sourceList = sources
    .toSorted()
    .map((source) => source || '(consumer scope)')
    .join(', ');
  throw new PermanentError(
    'STREAM_UNKNOWN',
    `The key ${escapeForTerminal(key)} has a stream in several sources: ${sourceList}. Use \`streams\` with --source or --scope.`,
  );
}
