/**
 * Checks that a step of a saga commutes with the same step of other sagas. Sagas are not isolated from each other, so
 * another saga's `do` may come between a `do` and its `undo`, and an undo that writes back an old value wipes it out.
 *
 * Copies of a command, and an undo that overtakes its `do`, never reach the step: its record answers them. So the orders
 * here are all that a step can meet.
 */
import { AssertionError } from 'node:assert';
import { inspect, isDeepStrictEqual } from 'node:util';
import { systemClock } from '../core/clock.ts';
import { contextFor } from '../core/context.ts';
import { refused } from '../core/errors.ts';
import { callable, checkOptions, holding, required } from '../core/options.ts';
import type { ParticipantStep } from '../sagas/participant.ts';

export type CommutesOptions<Tx> = Readonly<{
  /** The bodies of two or three sagas that touch the same data. `do` and `undo` of a saga get the same one. */
  bodies: readonly unknown[];
  /** Puts the data into the state that each order starts from. */
  reset(): Promise<unknown>;
  /** Runs `work` in a transaction: commits where it resolves, and rolls back and rejects with its error where it rejects. */
  transact(work: (transaction: Tx) => Promise<void>): Promise<unknown>;
  /** Reads what must not depend on the order, as a fresh value. The check compares it with `isDeepStrictEqual`. */
  observe(): Promise<unknown>;
}>;

type Call = Readonly<{ action: 'do' | 'undo'; saga: number }>;

/** Two sagas have 19 orders, three 271, four 7,365. */
const MOST_BODIES = 3;

/**
 * Runs `do` and `undo` of the sagas in every order, the shortest first. Orders that leave the same sagas done must leave
 * the same data. A `do` that refuses is rolled back, and ends its order. Resolves with the number of orders compared.
 *
 * Rejects with an AssertionError that shows two orders that differ, an undo that refuses, or a body that is refused in
 * every order; with what the step throws; and with ConfigError `INVALID_OPTION`.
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
  holding({ do: callable, undo: callable })('step', step);
  checkOptions<CommutesOptions<Tx>>(options, {
    bodies: required(someBodies),
    reset: required(callable),
    transact: required(callable),
    observe: required(callable),
  });
  const sagas = [...options.bodies.keys()];
  const firstByDone = new Map<string, Readonly<{ order: readonly Call[]; data: unknown }>>();
  const neverDone = new Set(sagas);
  const orders: (readonly Call[])[] = [[]];
  let compared = 0;
  for (const order of orders) {
    if (!(await play(step, options, order))) continue;
    compared += 1;
    const callsOf = (saga: number): number => order.filter((call) => call.saga === saga).length;
    const done = sagas.filter((saga) => callsOf(saga) === 1);
    for (const saga of done) neverDone.delete(saga);
    const played = { order, data: await options.observe() };
    const first = firstByDone.get(done.join()) ?? played;
    firstByDone.set(done.join(), first);
    if (!isDeepStrictEqual(first.data, played.data)) {
      const lines = [first, played].map(
        (one) => `  ${show(one.order)} leaves ${inspect(one.data, { depth: null })}`,
      );
      fail(['the step does not commute:', ...lines].join('\n'));
    }
    for (const saga of sagas.filter((one) => callsOf(one) < 2))
      orders.push([...order, { action: callsOf(saga) === 0 ? 'do' : 'undo', saga }]);
  }
  for (const saga of neverDone)
    fail(`the step refuses bodies[${saga}] in every order, so that body checks nothing`);
  return compared;
}

function someBodies(path: string, value: unknown): void {
  if (!Array.isArray(value) || value.length < 2 || value.length > MOST_BODIES)
    throw refused(path, value, `a list of 2 to ${MOST_BODIES} bodies`);
}

/** False where the step refuses a `do` of the order. */
async function play<Tx>(
  step: ParticipantStep<Tx>,
  options: CommutesOptions<Tx>,
  order: readonly Call[],
): Promise<boolean> {
  const rollBack = new Error('the step refused');
  await options.reset();
  for (const { action, saga } of order) {
    const id = String(saga);
    try {
      await options.transact(async (transaction) => {
        const answer = await step[action]?.(structuredClone(options.bodies[saga]), {
          ...contextFor(systemClock(), { consumer: 'check' }),
          transaction,
          afterCommit: () => undefined,
          saga: { saga: 'check', id, step: 'step', key: `check/${id}/step`, attempt: 1 },
        });
        if (action === 'do' && answer?.kind === 'refused') throw rollBack;
        if (answer?.kind !== (action === 'do' ? 'done' : 'undone'))
          fail(`${show(order)} ends with ${inspect(answer)}, so the saga could not end`);
      });
    } catch (error) {
      if (error === rollBack) return false;
      throw error;
    }
  }
  return true;
}

const show = (order: readonly Call[]): string =>
  order.map(({ action, saga }) => `${action}(bodies[${saga}])`).join(', ') || 'reset()';

function fail(message: string): never {
  throw new AssertionError({ message });
}
