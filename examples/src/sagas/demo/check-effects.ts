/** Checks, using only the participants' records, that each saga has all of its effects or none, and no effect twice. */
import type { Counted, Effect } from '../effects.ts';

/** A saga's state at the end of the run. */
export type Ended = Readonly<{
  id: string;
  kind: string;
  state: 'running' | 'compensating' | 'completed' | 'compensated';
  isParked: boolean;
  /** Whether the pivot command was sent more than once, because its result was unknown for a while. */
  wasInDoubt: boolean;
}>;

export type Report = Readonly<{
  sagas: number;
  completed: number;
  compensated: number;
  parked: number;
  /** Effects that were committed a second time. */
  effectsTwice: number;
  /** Finished sagas whose effects do not match their final state. */
  halfDone: number;
}>;

const COMPENSABLE = ['payment', 'courier'];
const DECIDED = ['kitchen', 'collect', 'notify'];

export function judge(ends: readonly Ended[], { effects }: Pick<Counted, 'effects'>): Report {
  const of = Map.groupBy(effects, ({ order }) => order);
  const known = new Set(ends.map(({ id }) => id));
  const foreign = [...of.keys()].filter((order) => !known.has(order));
  if (foreign.length > 0) throw new Error(`effects of orders that were never placed: ${foreign.join(', ')}`);
  const count = (state: Ended['state']): number => ends.filter((one) => one.state === state).length;
  return {
    sagas: ends.length,
    completed: count('completed'),
    compensated: count('compensated'),
    parked: ends.filter(({ isParked }) => isParked).length,
    effectsTwice: [...of.values()].reduce((sum, own) => sum + twice(own), 0),
    halfDone: ends.filter(({ id, state }) => !isWhole(state, of.get(id) ?? [])).length,
  };
}

/** True if there was at least one saga, all sagas finished, and no effect is repeated or partial. */
export const holds = ({ sagas, completed, compensated, parked, effectsTwice, halfDone }: Report): boolean =>
  sagas > 0 && completed + compensated === sagas && parked + effectsTwice + halfDone === 0;

const twice = (effects: readonly Effect[]): number =>
  effects.length - new Set(effects.map(({ step, what }) => `${step} ${what}`)).size;

/** Returns true for an unfinished saga, which is counted separately. */
function isWhole(state: Ended['state'], effects: readonly Effect[]): boolean {
  const has = (step: string, what: Effect['what']): boolean =>
    effects.some((effect) => effect.step === step && effect.what === what);
  if (state === 'completed')
    return (
      [...COMPENSABLE, ...DECIDED].every((step) => has(step, 'do')) &&
      effects.every(({ what }) => what === 'do')
    );
  if (state === 'compensated')
    return (
      COMPENSABLE.every((step) => has(step, 'do') === has(step, 'undo')) &&
      DECIDED.every((step) => !has(step, 'do'))
    );
  return true;
}
