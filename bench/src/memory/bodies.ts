/** Builds the request bodies: pushes, and tasks for delayed messages or schedules. */
import { setTimeout as wait } from 'node:timers/promises';
import type { Firestore } from '@google-cloud/firestore';
import { ack, compose, type Context, silent, systemClock } from 'pubsub-guarantees';
import { delay } from 'pubsub-guarantees/delay';
import { firestorePayloads } from 'pubsub-guarantees/payload/firestore';
import { firestoreLedger } from 'pubsub-guarantees/schedules/firestore';
import type { LoadMessage } from './loads.ts';

const clock = systemClock();

/** Returns the body in parts, so that the messages of a load share the bytes of their data. */
export function pushBody({ id, attributes, base64 }: LoadMessage, subscription: string): Buffer[] {
  const message = { messageId: id, attributes, publishTime: new Date(), data: '' };
  const envelope = JSON.stringify({ subscription, deliveryAttempt: 1, message });
  const end = -'"}}'.length;
  return [Buffer.from(envelope.slice(0, end)), base64, Buffer.from(envelope.slice(end))];
}

/** Uses the delay middleware to build the body of a task that is already due, and to store its payload. */
export async function dueTask(store: Firestore, { id, data }: LoadMessage): Promise<Buffer> {
  let body: Uint8Array = Buffer.alloc(0);
  const queue = {
    overheadBytes: 0,
    create: async (task: Readonly<{ body: Uint8Array }>) => {
      ({ body } = task);
      return 'created' as const;
    },
  };
  const payloads = firestorePayloads(store, { collection: 'pubsub-guarantees-payload', clock });
  const stage = compose(
    async () => ack(),
    [delay(queue, { clock, topic: 'projects/demo-project/topics/out', payloads })],
  );
  const context = { consumer: 'delay', source: 'in', log: silent } as unknown as Context;
  const publishTime = new Date(clock.now() - 5_000);
  const message = { id, data, attributes: { delay: '5', dedupId: id }, publishTime };
  await stage(message, context);
  return Buffer.from(body);
}

/** Sets a recurring schedule for each message, and returns the bodies of their first tasks when they are all due. */
export async function recurringTasks(store: Firestore, messages: readonly LoadMessage[]): Promise<Buffer[]> {
  const bodies: Buffer[] = [];
  let dueTimeMs = 0;
  const queue = {
    overheadBytes: 0,
    create: async (task: Readonly<{ body: Uint8Array; scheduleTimeMs: number }>) => {
      bodies.push(Buffer.from(task.body));
      dueTimeMs = Math.max(dueTimeMs, task.scheduleTimeMs);
      return 'created' as const;
    },
  };
  const ledger = firestoreLedger(store, { collection: 'pubsub-guarantees-schedules', clock });
  const stage = compose(
    async () => ack(),
    [delay(queue, { clock, topic: 'projects/demo-project/topics/out', ledger })],
  );
  const context = { consumer: 'delay', source: 'in', log: silent } as unknown as Context;
  for (const { id, data } of messages) {
    const attributes = { scheduleKey: id, scheduleCron: '* * * * *', origin: id };
    await stage({ id, data, attributes, publishTime: new Date() }, context);
  }
  await wait(Math.max(0, dueTimeMs - clock.now()));
  return bodies;
}
