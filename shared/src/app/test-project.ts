/** How an app receives messages while `startProject` runs in its process. */
import { type Environment, maxBytesInFlight } from '../environment/index.ts';
import type { Log } from '../core/log.ts';
import { bytesInFlight } from '../receive/bytes-in-flight.ts';
import { toErrorResponse } from '../receive/fetch-messages.ts';
import type { Receiver } from '../receive/pubsub.ts';
import type { Consumer } from './consumer.ts';
import type { PostponeRedelivery } from './pubsub-transport.ts';
import { PushReceiver } from './push-receiver.ts';
import type { Services } from './services.ts';

/** emulator/src/project/apps.ts implements it. Subscriptions have their full names. */
export type TestProject = Readonly<{
  add(app: object): void;
  /** Whether a deployment of the config file pushes the subscription to a service. */
  isPushed(subscription: string): boolean;
  /** Pushes the subscription's messages to `deliver`, until you call the returned function. */
  pushTo(subscription: string, deliver: (request: Request) => Promise<Response>): () => void;
  postponeRedelivery: PostponeRedelivery;
  /** Whether the project is moving its clock, and so decides when the apps sweep. */
  runsSweeps(): boolean;
}>;

/** The symbol is registered, because a test runner may load more than one copy of the library. */
const TEST_PROJECT = Symbol.for('pubsub-guarantees.test-project');

export const runningTestProject = (): TestProject | undefined =>
  Reflect.get(globalThis, TEST_PROJECT) as TestProject | undefined;

type PushOptions = Readonly<{ environment: Environment; log: Log | undefined; closeTimeoutMs: number }>;

/** Handles the project's pushes as a deployed service does. It needs no port, because the project has the server. */
export function receiveTestPushes(
  project: TestProject,
  { clock, transport, background, log: appLog }: Services,
  consumer: Consumer,
  { environment, log = appLog, closeTimeoutMs }: PushOptions,
): Receiver {
  const byteBudget = bytesInFlight({
    limit: maxBytesInFlight(environment),
    clock,
    log,
    capability: 'delivery',
  });
  const receiver = new PushReceiver({ clock, transport, background, byteBudget, closeTimeoutMs });
  receiver.add(consumer, log);
  const { subscription, returnSubscription = [] } = consumer.subscriber;
  const stopFunctions = [subscription, returnSubscription].flat().map((name) =>
    project.pushTo(name, async (request) => {
      const reply = await receiver.deliver(name.slice(name.lastIndexOf('/') + 1), request);
      return 'reason' in reply ? toErrorResponse(reply) : reply;
    }),
  );
  return {
    close() {
      // A push to a closed receiver would use a delivery attempt.
      for (const stop of stopFunctions) stop();
      return receiver.close();
    },
  };
}
