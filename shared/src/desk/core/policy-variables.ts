/** Desk reads the selectors and the expiry of every consumer under the names of a function's variables. */
import type { Selectors } from '../../policies/select.ts';

export const SELECT_VARIABLES: Readonly<Record<keyof Selectors, string>> = {
  dedupId: 'SELECT_DEDUP_ID',
  delay: 'SELECT_DELAY',
  deliverAt: 'SELECT_DELIVER_AT',
  scheduleKey: 'SELECT_SCHEDULE_KEY',
  sequence: 'SELECT_SEQUENCE',
  sequenceKey: 'SELECT_SEQUENCE_KEY',
};

/** Converts the `select` and `expire` keys of a subscriber. */
export function policyVariables(select: object = {}, expire: object = {}): Readonly<Record<string, string>> {
  const values = Object.entries({ ...SELECT_VARIABLES, onMissing: 'SELECT_ON_MISSING' })
    .map(([key, variable]): [string, unknown] => [variable, Reflect.get(select, key)])
    .concat([['EXPIRE_AFTER', Reflect.get(expire, 'after')]])
    .filter(([, value]) => value !== undefined);
  return Object.fromEntries(
    values.map(([variable, value]) => [variable, typeof value === 'string' ? value : JSON.stringify(value)]),
  );
}
