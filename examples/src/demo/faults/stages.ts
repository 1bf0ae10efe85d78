/** The faults that the demo must detect. Each fault replaces a stage of a function. */
import { setTimeout } from 'node:timers/promises';
import { ack, deadLetter, type Message, type Middleware, type Outcome } from 'pubsub-guarantees';

type Stages = Readonly<{ once?: Middleware; later?: Middleware; inOrder?: Middleware }>;
type Routes = Readonly<Record<'apply' | 'bypass', () => Promise<Outcome>>>;

/** Longer than every delay of the bundled events. */
const SLOW_CALL_MS = 6_000;

const passThrough: Middleware = (next) => next;

/** Lets `route` decide for each message whether to apply the stage or bypass it. */
function intercept(
  stage: Middleware,
  route: (message: Message, routes: Routes) => Promise<Outcome>,
): Middleware {
  return (next) => {
    const handler = stage(next);
    return (message, context) =>
      route(message, { apply: () => handler(message, context), bypass: () => next(message, context) });
  };
}

function leakDuplicates({ once = passThrough }: Stages, interval: number): Stages {
  let duplicates = 0;
  return {
    once: intercept(once, async (_, { apply, bypass }) => {
      const outcome = await apply();
      const isDuplicate = outcome.kind === 'ack' && outcome.reason === 'duplicate';
      return isDuplicate && ++duplicates % interval === 0 ? bypass() : outcome;
    }),
  };
}

const FAULTS = {
  leaksEveryDuplicate: (stages) => leakDuplicates(stages, 1),
  leaksEveryThirdDuplicate: (stages) => leakDuplicates(stages, 3),
  ignoresMessageIds: ({ once = passThrough }) => ({
    // `pipeline` turns a message ID into a dedupId that starts with its subscription.
    once: intercept(once, ({ attributes: { dedupId } }, { apply, bypass }) =>
      dedupId === undefined || dedupId.startsWith('projects/') ? bypass() : apply(),
    ),
  }),
  forgetsOnRestart() {
    const finished = new Set<string>();
    return {
      once: (next) => async (message, context) => {
        const id = message.attributes['dedupId'] ?? message.id;
        if (finished.has(id)) return ack('duplicate');
        const outcome = await next(message, context);
        if (outcome.kind === 'ack') finished.add(id);
        return outcome;
      },
    };
  },
  isSlowAndIgnoresDelays: () => ({
    later: intercept(passThrough, (_, { bypass }) => setTimeout(SLOW_CALL_MS).then(bypass)),
  }),
  ignoresCancellations: ({ later = passThrough }) => ({
    later: intercept(later, async ({ attributes }, { apply }) => ('cancel' in attributes ? ack() : apply())),
  }),
  doesNotSort: () => ({ inOrder: passThrough }),
  // No stage sets the ordering key, so preload.ts plants this fault.
  omitsOrderingKeys: () => ({}),
  losesMessages({ once = passThrough }) {
    // The choice depends only on the ID, so that neither a duplicate nor the restart repairs the loss.
    const lose = intercept(passThrough, async ({ attributes: { dedupId = '' } }, { bypass }) =>
      dedupId.endsWith('012') ? ack() : bypass(),
    );
    return { once: (next) => once(lose(next)) };
  },
  deadLettersEverything: () => ({ once: () => async () => deadLetter(new Error('A planted fault.')) }),
} satisfies Record<string, (stages: Stages) => Stages>;

export type Fault = keyof typeof FAULTS;

export function plantFaults(stages: Stages, faults: readonly Fault[] = []): Stages {
  const planted = { ...stages };
  for (const fault of faults) Object.assign(planted, FAULTS[fault](planted));
  return planted;
}
