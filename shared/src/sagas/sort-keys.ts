/**
 * Builds the sort keys by which stores query instances. Each query has one string key, so it needs no composite index.
 * Keys are scoped by a hash of the consumer. An ended instance has no `wake` key.
 */
import { hashOf } from '../core/hash.ts';
import { dueIndexKey, dueIndexRange, MAX_CODE_POINT, sortableMs } from '../core/shards.ts';
import { type Instance, instanceId, isEnded, isParked, type SagaState } from './instance.ts';
import type { SagaQuery } from './saga-store.ts';

export type SortKeys = Readonly<{ wake: string | null; byState: string }>;

/** `from` inclusive, `to` exclusive. */
export type Range = Readonly<{ field: keyof SortKeys; from: string; to: string }>;

/**
 * Parked instances sort between the two unfinished states, so every filter on state and parking is one contiguous
 * range.
 */
const STATE_GROUPS = ['compensating', 'parked', 'running', 'completed', 'compensated'] as const;
type StateGroup = (typeof STATE_GROUPS)[number];

const stateGroupOf = (instance: Instance): StateGroup => (isParked(instance) ? 'parked' : instance.state);

export function sortKeys(instance: Instance, shards: number): SortKeys {
  const { ref, wakeAtMs, startedAtMs } = instance;
  const id = instanceId(ref);
  const consumerHash = hashOf(ref.consumer);
  const needsWakeUp = wakeAtMs !== undefined && !isEnded(instance);
  return {
    wake: needsWakeUp ? dueIndexKey(id, ref.consumer, wakeAtMs, shards) : null,
    byState: `${consumerHash}/${STATE_GROUPS.indexOf(stateGroupOf(instance))}/${sortableMs(startedAtMs)}/${id}`,
  };
}

export const dueRange = (consumer: string, shard: number, untilMs: number): Range => ({
  field: 'wake',
  ...dueIndexRange(consumer, shard, untilMs),
});

export function listRange({ consumer, state, parked }: SagaQuery): Range {
  const matchingGroups = STATE_GROUPS.map((stateGroup, index) => ({ bucket: stateGroup, index })).filter(
    ({ bucket }) => stateGroupMatches(bucket, state, parked),
  );
  const [firstGroupIndex, lastGroupIndex] = [
    matchingGroups[0]?.index ?? 0,
    matchingGroups.at(-1)?.index ?? 0,
  ];
  const consumerHash = hashOf(consumer);
  return {
    field: 'byState',
    from: `${consumerHash}/${firstGroupIndex}/`,
    to: `${consumerHash}/${lastGroupIndex}/${MAX_CODE_POINT}`,
  };
}

function stateGroupMatches(
  stateGroup: StateGroup,
  state: SagaState | undefined,
  parked: boolean | undefined,
): boolean {
  if (stateGroup === 'parked') return parked !== false && state !== 'completed' && state !== 'compensated';
  return parked !== true && (state === undefined || state === stateGroup);
}

/** Applies the filters that the key range cannot express. */
export function matchesQuery(instance: Instance, query: SagaQuery): boolean {
  const { saga, state, parked, version, startedBeforeMs } = query;
  return (
    (saga === undefined || instance.ref.saga === saga) &&
    (state === undefined || instance.state === state) &&
    (parked === undefined || isParked(instance) === parked) &&
    (version === undefined || instance.version === version) &&
    (startedBeforeMs === undefined || instance.startedAtMs < startedBeforeMs)
  );
}
