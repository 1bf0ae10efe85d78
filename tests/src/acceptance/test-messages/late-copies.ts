/** Publishes copies of messages that a function has recorded as done. No crash or timeout excuses forwarding them. */
import type { DemoEvent } from '../../../../examples/src/demo/event.ts';
import { LATE_COPIES_PER_LANE } from '../../../../examples/src/demo/observed.ts';
import type { TestedFunction } from './tested-function.ts';

/** Repeats the first events, because they precede a redeployment. */
export async function publishLateCopies(tested: TestedFunction, events: readonly DemoEvent[]): Promise<void> {
  // A stream would drop the copy of a numbered message, even without deduplication.
  const originals = events.flatMap(({ topic, data, attributes: { dedupId, sequence } }) =>
    topic === tested.lane.source && dedupId !== undefined && sequence === undefined ? { dedupId, data } : [],
  );
  if (originals.length === 0) throw new Error(`${tested.lane.name} has no event to repeat.`);
  for (const { dedupId, data } of originals.slice(0, LATE_COPIES_PER_LANE)) {
    await tested.waitTo(`record ${dedupId} as done`, async () => tested.isDone(dedupId));
    await tested.publish('duplicate', { dedupId }, data);
  }
}
