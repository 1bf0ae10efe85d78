/** Deploys one program with its subscription, and records the messages that it forwards. */
import { sleep } from '../../../shared/src/core/clock.ts';
import type { OutgoingMessage } from '../../../shared/src/core/message.ts';
import type { Random } from '../../../shared/src/testing/engine/random.ts';
import type { CloudRun } from './cloud-run.ts';
import { type Instance, type Services, VARIABLES } from './deployment.ts';
import { LATENCY_MS } from './limited-store.ts';
import { indexOfEvent, orderEvent } from './order-events.ts';
import { PushSubscription } from './push-subscription.ts';
import type { Traffic } from './workloads.ts';

/** A program that publishes nothing passes each message's data to `record`. */
export type Deploy = (services: Services, record: (data: Uint8Array) => void) => Promise<CloudRun<Instance>>;

export type Consumer = Readonly<{
  service: CloudRun<Instance>;
  subscription: PushSubscription;
  /** The keys are the messages' indexes, in the order in which they were first forwarded. */
  forwardedAtSecond: ReadonlyMap<number, number>;
  counts: Readonly<{ sent: number; repeats: number; deadLetters: number }>;
  send: (afterMs: number, bytes?: number) => void;
}>;

export async function deployConsumer(
  deploy: Deploy,
  attributesOf: Traffic['attributesOf'],
  services: Omit<Services, 'publisher'>,
  shuffle?: Random,
): Promise<Consumer> {
  const { clock, scale } = services;
  const forwardedAtSecond = new Map<number, number>();
  const counts = { sent: 0, repeats: 0, deadLetters: 0 };
  const record = (data: Uint8Array): void => {
    const index = indexOfEvent(data);
    if (forwardedAtSecond.has(index)) counts.repeats += 1;
    else forwardedAtSecond.set(index, clock.monotonic() / 1_000);
  };
  const accept = ({ topic, data, attributes }: OutgoingMessage): string => {
    if (topic === VARIABLES.SOURCE_TOPIC) subscription.publish(Buffer.from(data).toString(), attributes);
    else if (topic === VARIABLES.DEAD_LETTER_TOPIC) counts.deadLetters += 1;
    else record(data);
    return 'message-id';
  };
  const publisher: Services['publisher'] = {
    publish: (message) => sleep(clock, LATENCY_MS).then(() => accept(message)),
    publishBatch: (messages) => sleep(clock, LATENCY_MS).then(() => messages.map(accept)),
  };
  const service = await deploy({ ...services, publisher }, record);
  const subscription = new PushSubscription(
    clock,
    (push) => service.request((target) => target.push(push)),
    scale,
    shuffle,
  );
  const send = (afterMs: number, bytes = 0): void => {
    const index = counts.sent;
    counts.sent += 1;
    clock.after(afterMs, () => subscription.publish(orderEvent(index, bytes), attributesOf(index)));
  };
  return { service, subscription, forwardedAtSecond, counts, send };
}
