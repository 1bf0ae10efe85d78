/**
 * Checks that a saga step commutes with the same step of other sagas. Sagas are not isolated, so another saga's `do`
 * can run between a `do` and its `undo`. An `undo` that restores an old value then erases that saga's change.
 *
 * Duplicate commands, and an `undo` that overtakes its `do`, never reach the step, because the step record handles
 * them. The orders that are checked here are therefore the only possible ones.
 */
import { AssertionError } from 'node:assert';
import { inspect, isDeepStrictEqual } from 'node:util';
import { systemClock } from '../core/clock.ts';
import { contextFor } from '../core/context.ts';
import { optionError } from '../core/errors.ts';
import { callable, checkOptions, withProperties, required } from '../core/options.ts';
import type { ParticipantStep } from '../sagas/participant.ts';

export type CommutesOptions<Tx> = Readonly<{
  /** The command bodies of two or three sagas that touch the same data. A saga's `do` and `undo` get the same body. */
  bodies: readonly unknown[];
  /** Restores the initial data before each order is run. */
  reset(): Promise<unknown>;
  /** Runs `work` in a transaction. It must commit if `work` resolves, and roll back and rethrow if `work` rejects. */
  transact(work: (transaction: Tx) => Promise<void>): Promise<unknown>;
  /** Returns a fresh copy of the data that must not depend on the order. It is compared with `isDeepStrictEqual`. */
  observe(): Promise<unknown>;
}>;

type StepCall = Readonly<{ action: 'do' | 'undo'; saga: number }>;

/** The number of call orders grows quickly: 19 for two sagas, 271 for three and 7,365 for four. */
const MAX_BODIES = 3;

/**
 * Runs the sagas' `do` and `undo` calls in every possible order, shortest first. Two orders that leave the same sagas
 * completed must leave the same data. A refused `do` is rolled back and ends that order. Resolves to the number of
 * orders compared.
 *
 * Rejects with an AssertionError if two orders leave different data, if an `undo` is refused, or if a body is refused
 * in every order. Errors from the step propagate. Invalid options cause ConfigError `INVALID_OPTION`.
 *
 * @example
 * const account = accounts.doc('ada');
 * await checkCommutes<Transaction>(credit, {
 *   bodies: [{ id: 'ada', reserve: 10 }, { id: 'ada', reserve: 25 }],
 *   reset: () => account.set({ free: 100 }),
 *   transact: (work) => firestore.runTransaction(work),
 *   observe: async () => (await account.get()).data(),
 * });
 */
export async function checkCommutes<Tx>(
  step: ParticipantStep<Tx>,
  options: CommutesOptions<Tx>,
): Promise<number> {
  withProperties({ do: callable, undo: callable })('step', step);
  checkOptions<CommutesOptions<Tx>>(options, {
    bodies: required(checkBodies),
    reset: required(callable),
    transact: required(callable),
    observe: required(callable),
  });
  const sagaIndices = [...options.bodies.keys()];
  const firstResultByCompletedSagas = new Map<
    string,
    Readonly<{ order: readonly StepCall[]; data: unknown }>
  >();
  const neverCompletedSagas = new Set(sagaIndices);
  const callOrders: (readonly StepCall[])[] = [[]];
  let comparedCount = 0;
  for (const order of callOrders) {
    if (!(await runOrder(step, options, order))) continue;
    comparedCount += 1;
    const callCountOf = (saga: number): number => order.filter((call) => call.saga === saga).length;
    const completedSagas = sagaIndices.filter((saga) => callCountOf(saga) === 1);
    for (const saga of completedSagas) neverCompletedSagas.delete(saga);
    const currentResult = { order, data: await options.observe() };
    const firstResult = firstResultByCompletedSagas.get(completedSagas.join()) ?? currentResult;
    firstResultByCompletedSagas.set(completedSagas.join(), firstResult);
    if (!isDeepStrictEqual(firstResult.data, currentResult.data)) {
      const lines = [firstResult, currentResult].map(
        (item) => `  ${formatOrder(item.order)} leaves ${inspect(item.data, { depth: null })}`,
      );
      fail(['The step does not commute. These orders leave different data:', ...lines].join('\n'));
    }
    for (const saga of sagaIndices.filter((item) => callCountOf(item) < 2))
      callOrders.push([...order, { action: callCountOf(saga) === 0 ? 'do' : 'undo', saga }]);
  }
  for (const saga of neverCompletedSagas)
    fail(`The step refuses bodies[${saga}] in every order. Use a body that the step accepts.`);
  return comparedCount;
}

function checkBodies(path: string, value: unknown): void {
  if (!Array.isArray(value) || value.length < 2 || value.length > MAX_BODIES)
    throw optionError(path, value, `an array of 2 to ${MAX_BODIES} bodies`);
}

/** Returns false if the step refuses a `do` in this order. */
async function runOrder<Tx>(
  step: ParticipantStep<Tx>,
  options: CommutesOptions<Tx>,
  order: readonly StepCall[],
): Promise<boolean> {
  const rollbackError = new Error('the step refused');
  await options.reset();
  for (const { action, saga } of order) {
    const id = String(saga);
    try {
      await options.transact(async (transaction) => {
        const result = await step[action]?.(structuredClone(options.bodies[saga]), {
          ...contextFor(systemClock(), { consumer: 'check' }),
          transaction,
          afterCommit: () => undefined,
          saga: { saga: 'check', id, step: 'step', key: `check/${id}/step`, attempt: 1 },
        });
        if (action === 'do' && result?.kind === 'refused') throw rollbackError;
        if (result?.kind !== (action === 'do' ? 'done' : 'undone'))
          fail(`${formatOrder(order)} ends with ${inspect(result)}, so the saga could never finish.`);
      });
    } catch (error) {
      if (error === rollbackError) return false;
      throw error;
    }
  }
  return true;
}

const formatOrder = (order: readonly StepCall[]): string =>
  order.map(({ action, saga }) => `${action}(bodies[${saga}])`).join(', ') || 'reset()';

function fail(message: string): never {
  throw new AssertionError({ message });
}
