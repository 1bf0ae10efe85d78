/** Explains what happens to the stored work of a function or subscriber that is removed or renamed. */

const DELAYED = 'Its delayed messages might not arrive.';
const SCHEDULES =
  'Cancel its recurring schedules first, because they can keep arriving, and no other name can cancel them. After a rename, set its schedules again.';
const STREAMS =
  'Its streams would lose their held messages. After a rename, they need a `start` or `ORDER_START`.';
const RECORDS = 'After a rename, a copy of a processed message would run again.';

const EFFECTS_BY_KIND: ReadonlyMap<string, readonly string[]> = new Map([
  ['dedup', [RECORDS]],
  ['delay', [DELAYED, SCHEDULES]],
  ['fifo', [STREAMS]],
]);

/** For a subscriber too, because the config file does not show the options that are set in code. */
export const ALL_REMOVAL_EFFECTS = [DELAYED, SCHEDULES, STREAMS, RECORDS].join(' ');

/** `returns` is true if a policy of the function delays messages, which then come back through its return topic. */
export function describeRemovalEffects({
  kind,
  returns,
}: Readonly<{ kind: string; returns?: boolean }>): string {
  const effects = EFFECTS_BY_KIND.get(kind);
  if (effects === undefined) return ALL_REMOVAL_EFFECTS;
  return [...new Set(returns ? [DELAYED, ...effects] : effects)].join(' ');
}
