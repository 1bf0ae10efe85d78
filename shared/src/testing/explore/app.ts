/** Explores a handler of `app.subscribe`. The app supplies the subscriber's guarantees and its schema. */
import { TEST_HOOKS } from '../../app/simulation.ts';
import type { TestHooks } from '../../app/test-hooks.ts';
import { POLICY_NAMES } from '../../config/index.ts';
import { ATTRIBUTE } from '../../core/attributes.ts';
import { type ConfigError, describedOptionError, optionError } from '../../core/errors.ts';
import type { Context } from '../../core/handler.ts';
import type { Attributes, Message } from '../../core/message.ts';
import { callable, checkOptions, required, text } from '../../core/options.ts';
import { START_MS } from '../virtual-clock.ts';
import type { Doubles, Effects } from './effect.ts';
import { runExploration, SEARCH_SHAPE, type SearchOptions, scenarioOf } from './options.ts';
import { type HandlerParts, inMemoryCaseRunner } from './run-in-memory.ts';
import type { CaseRunner, Explored } from './search.ts';
import { pipelineStage } from './stages/pipeline.ts';

/** The shape of `AppHandler`. Importing that type would make the test kit require the types of Google's clients. */
type SubscriberHandler<Body> = (
  message: Message &
    Readonly<{ body: Body; ownAttributes?: Attributes; json<Value = unknown>(): Value; text(): string }>,
  context: Context,
) => unknown;

/** The options of `explore` for a subscriber of an app. */
export type ExploreAppOptions<Given extends Effects, Body = unknown> = SearchOptions<Given> &
  Readonly<{
    /** The result of `guarantees()`. `explore` does not use its clients. */
    app: Readonly<{ subscribe: unknown }>;
    /** The subscriber's name. If the app has subscribed with a `schema` option, that schema applies too. */
    subscriber: string;
    /** Creates the handler that you pass to `app.subscribe`. It is called once for each simulated process. */
    handler: (effects: Doubles<Given>, parts: HandlerParts) => SubscriberHandler<Body>;
  }>;

type Options = ExploreAppOptions<Effects>;

const ALTERNATIVE = 'Test it with startProject, which runs the real stores';

export const isForApp = (options: unknown): options is Options =>
  typeof options === 'object' && options !== null && ('app' in options || 'subscriber' in options);

export async function exploreApp(options: Options): Promise<Explored> {
  checkOptions<Options>(options, {
    app: required((path, app) => {
      if (hooksOf(app) === undefined) throw optionError(path, app, 'the result of guarantees()');
    }),
    subscriber: required(text),
    handler: required(callable),
    ...SEARCH_SHAPE,
  });
  const hooks = hooksOf(options.app) as TestHooks;
  return runExploration(`explore ${options.subscriber}`, createRunner(hooks, options), options);
}

const hooksOf = (app: unknown): unknown => Reflect.get(Object(app) as object, TEST_HOOKS);

function createRunner(hooks: TestHooks, options: Options): CaseRunner {
  const { subscriber: name, handler: createHandler } = options;
  const description = hooks.describe(name);
  const scenario = scenarioOf(options, START_MS);
  checkSubscriber(description);
  checkMessages(description, scenario.messages);
  let rejection: ConfigError | undefined;
  const reject = (method: string): never => {
    const expected = `a handler that uses only its effects and app.publish. ${ALTERNATIVE}`;
    rejection ??= describedOptionError(
      'handler',
      `calling ${method}, which explore cannot simulate`,
      expected,
    );
    throw rejection;
  };
  const runner = inMemoryCaseRunner({
    ...scenario,
    stage: pipelineStage({
      ...description.subscriber,
      ignoresDelays: description.subscriber.policies.later === false,
    }),
    documents: {},
    makeHandler(doubles, parts) {
      const handler = createHandler(doubles as Doubles<Effects>, parts);
      callable('The return value of handler', handler);
      return hooks.simulate(name, handler, { ...parts, reject });
    },
  });
  return {
    ...runner,
    // Inside a run, the rejection is only a failed delivery.
    async play(faults, runOptions) {
      const result = await runner.play(faults, runOptions);
      if (rejection !== undefined) throw rejection;
      return result;
    },
  };
}

type Description = ReturnType<TestHooks['describe']>;

function checkSubscriber({ subscriber, options }: Description): void {
  const [setting] = [
    ...(subscriber.inbox ? ['inbox'] : []),
    ...([...POLICY_NAMES, 'retry', 'throttle'] as const).filter(
      (policy) => subscriber.policies[policy] !== undefined,
    ),
    ...(options.batch === undefined ? [] : ['batch']),
    ...(subscriber.inOrder && options.onPoison === 'skip' ? ['onPoison'] : []),
    ...(subscriber.inOrder && (options.start ?? 1) !== 1 ? ['start'] : []),
  ];
  if (setting === undefined) return;
  throw describedOptionError(
    'subscriber',
    `"${subscriber.name}", whose ${setting} setting explore cannot simulate`,
    `a subscriber with only once, inOrder and later. ${ALTERNATIVE}`,
  );
}

/** The real subscriber dead-letters these messages, so a simulation that handled them would prove nothing. */
function checkMessages({ subscriber }: Description, messages: readonly Message[]): void {
  const index = messages.findIndex(
    ({ attributes }) => ATTRIBUTE.scheduleKey in attributes || ATTRIBUTE.cancel in attributes,
  );
  if (subscriber.later || index < 0) return;
  throw describedOptionError(
    `messages[${index}]`,
    'a message with scheduleKey or cancel',
    `neither, because the subscriber "${subscriber.name}" does not have "later: true"`,
  );
}
