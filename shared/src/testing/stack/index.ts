/**
 * `pubsub-guarantees/testing/stack`: runs the search of `explore` with Google's real clients, in a child process that
 * is killed at each of its calls to the local stack.
 */
import type { Clock } from '../../core/clock.ts';
import { optionError } from '../../core/errors.ts';
import type { Handler } from '../../core/handler.ts';
import { type Check, checkOptions, port, required } from '../../core/options.ts';
import type { Sweep } from '../../core/sweep.ts';
import type { Effects } from '../explore/effect.ts';
import { runExploration, SEARCH_SHAPE, type SearchOptions, scenarioOf } from '../explore/options.ts';
import type { Explored, CaseRunner } from '../explore/search.ts';
import { type LocalStack, environmentFor } from './local-stack.ts';
import { runOnStack } from './run-on-stack.ts';
import { startProcesses } from './processes.ts';

export type { LocalStack } from './local-stack.ts';

/**
 * The function that your module exports as `service`. It is called in each process for each run. Return the handler
 * with its middleware, as you would pass it to `receive`, and optionally its sweep or relay. `clock` follows the local
 * stack's clock.
 */
export type StackService<Doubles = Readonly<Record<string, object>>> = (
  effects: Doubles,
  parts: Readonly<{ clock: Clock }>,
) => Readonly<{ handler: Handler; sweep?: Sweep }>;

/** The options of `exploreOnStack`. */
export type StackExploreOptions<Given extends Effects> = SearchOptions<Given> &
  Readonly<{
    /** The file that exports `service`. Node loads it with the test's own `--import` and `--conditions`. */
    module: URL;
  }>;

const checkFileUrl: Check = (path, value) => {
  if (value instanceof URL && value.protocol === 'file:') return;
  throw optionError(path, value, "a file URL, for example new URL('service.ts', import.meta.url)");
};

/**
 * Works like `explore`, but the steps are your service's effects and its gRPC calls to the local stack. A crash is a
 * real SIGKILL, so each one costs a process start.
 *
 * The stack's data is restored after each run, but its clock is not. Nothing else may use the stack meanwhile.
 *
 * Rejects with ExploreError `INVARIANT_BROKEN`. Invalid options, or a module that fails to start, cause ConfigError
 * `INVALID_OPTION`.
 *
 * It does not search the `duplicate`, `late` and `crash-after` faults. Of the built-in invariants, it checks only for
 * lost work, changed `dedupId`s and runs that never finish. The arguments and results of effects cross processes, so
 * they must be plain data.
 *
 * @example
 * // stack: await startStack() of pubsub-guarantees-emulator
 * await exploreOnStack(stack, {
 *   module: new URL('ledger-service.ts', import.meta.url),
 *   messages: [{ data: { amount: 10 }, dedupId: 'payment-1' }],
 *   invariants: { booked: ({ documents }) => 'payments/payment-1' in documents },
 * });
 */
export async function exploreOnStack<Given extends Effects = Record<never, never>>(
  stack: LocalStack,
  options: StackExploreOptions<Given>,
): Promise<Explored> {
  port(['save', 'load', 'documents'], 'a stack from startStack()')('stack', stack);
  checkOptions<StackExploreOptions<Effects>>(options, { module: required(checkFileUrl), ...SEARCH_SHAPE });
  const scenario = scenarioOf(options, Math.floor(stack.clock.now()));
  const savedState = stack.save();
  const processes = startProcesses(options.module, environmentFor(stack));
  const caseRunner: CaseRunner = {
    messages: scenario.messages,
    isDeterministic: false,
    // In this order, a replacement process can load while the other faults between two crashes run.
    order: 'by step',
    async play(faults, runOptions) {
      try {
        return await runOnStack({ ...scenario, stack, processes }, faults, runOptions);
      } finally {
        await stack.load(savedState);
      }
    },
  };
  try {
    return await runExploration('explore on the stack', caseRunner, options);
  } finally {
    await processes.close();
  }
}
