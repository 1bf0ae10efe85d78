/** The action that repairs a publisher's counter. */
import { action } from '../core/action.ts';
import { type Desk, notFound, notPossibleError, streamRefOf } from '../core/desk.ts';
import * as parameter from '../../core/parameters.ts';
import { CHANGE_DEFAULTS, type ChangeResult, consumer, key, reason } from './outbox-change.ts';
import { firestoreOwnerFor } from './outbox-selection.ts';

export const advanceCounter = action({
  ...CHANGE_DEFAULTS,
  role: 'editor',
  name: 'counters advance',
  title: 'Advance a counter',
  summary: 'Advances a counter that is behind its consumers after a restore. Stop its publishers first.',
  parameters: {
    key,
    to: parameter.required(parameter.integer('the next sequence number to issue', 2)),
    force: parameter.flag('also skip numbers that no consumer has received'),
    reason,
    consumer,
  },
  operand: 'key',
  async run(desk, input): Promise<ChangeResult> {
    const { counters } = desk.storesOf(firestoreOwnerFor(desk, input.consumer));
    const counter = await counters.read(input.key);
    if (counter === undefined) throw notFound('counter for this key in Firestore');
    const count = input.to - counter.next;
    if (count <= 0)
      return { isChanged: false, text: `Nothing was changed: the counter is at ${counter.next}.` };
    if (!input.force) await assertNoGap(desk, input.key, input.to);
    // The ID makes the move idempotent, for example if the form is sent twice.
    const { first } = await counters.take(input.key, {
      id: `advance-to-${input.to}`,
      count,
      epoch: counter.epoch,
    });
    return { isChanged: true, text: `The counter moved from ${first} to ${first + count}.` };
  },
});

/** A counter never moves back, so a typo would leave a gap in every consumer's stream. */
async function assertNoGap(
  { description, storesOf }: Desk,
  sequenceKey: string,
  nextNumber: number,
): Promise<void> {
  let highestProcessed = 0;
  for (const consumerConfig of description.functions.filter(({ streams }) => streams)) {
    const [{ streams }, ref] = [storesOf(consumerConfig), streamRefOf(consumerConfig, sequenceKey)];
    if ((await streams.held(ref, nextNumber - 1, 1)).length > 0) return;
    highestProcessed = Math.max(highestProcessed, (await streams.read(ref)).state?.last ?? 0);
  }
  if (nextNumber > highestProcessed + 1)
    throw notPossibleError(
      `No consumer has received number ${nextNumber - 1}, and the highest processed number is ${highestProcessed}. A counter cannot move back, so advancing to ${nextNumber} needs "force".`,
    );
}
