/** The messages that go through the functions before and after an upgrade of the local stack. */
import assert from 'node:assert/strict';
import type { Attributes } from 'pubsub-guarantees';
import type { Toolkit } from 'pubsub-guarantees-emulator';
import { MINUTE } from './format-1-scenario.ts';

/**
 * The local stack's start time. It is far in the future, because a stack restores its saved time only if that time has
 * not yet passed.
 */
export const STACK_START = Date.UTC(2200, 0, 1);

type Sent = Readonly<{ data: string; attributes: Attributes }>;
/** Messages by the function that receives them. */
type Traffic = Readonly<Record<'dedup' | 'delay' | 'fifo' | 'pipeline', readonly Sent[]>>;

export const upTo = (size: number): number[] => Array.from({ length: size }, (_, index) => index + 1);

/**
 * Returns the attributes for a delayed message. `notBefore` repeats the due time and is forwarded unchanged, so the
 * test can check that the message is not early.
 */
function dueAfter(minutes: number): Attributes {
  const deliverAt = new Date(STACK_START + minutes * MINUTE).toISOString();
  return { deliverAt, notBefore: deliverAt };
}

const once = (n: number): Sent => ({ data: `once ${n}`, attributes: { dedupId: `once-${n}` } });

const ordered = (key: string, n: number): Sent => ({
  data: `${key} ${n}`,
  attributes: { sequenceKey: key, sequence: String(n) },
});

/** Returns the messages of step `n` before the upgrade. The streams `gap` and `piped` skip sequence number 2. */
export const trafficBefore = (n: number): Traffic => ({
  dedup: [once(n), once(n)],
  delay: [
    { data: `delayed ${n}`, attributes: dueAfter(10) },
    { data: `scheduled ${n}`, attributes: { scheduleKey: `key-${n}`, ...dueAfter(10) } },
  ],
  fifo: [ordered('steady', n), ...(n === 2 ? [] : [ordered('gap', n)])],
  pipeline: n === 2 ? [{ data: 'returning 1', attributes: dueAfter(10) }] : [ordered('piped', n)],
});

/**
 * Returns the messages of step `n` after the upgrade: duplicates and new messages. Two of every three steps also cancel
 * or replace a schedule.
 */
export function trafficAfter(n: number, size: number): Traffic {
  const scheduleKey = `key-${n}`;
  const cancel = { data: 'cancel', attributes: { scheduleKey, cancel: 'true' } };
  const replace = { data: `replaced ${n}`, attributes: { scheduleKey, ...dueAfter(12) } };
  return {
    dedup: [once(n), once(size + n)],
    delay: [[cancel], [replace], []][n % 3] ?? [],
    fifo: [ordered('steady', n), ordered('steady', size + n), ordered('gap', n)],
    pipeline: [ordered('piped', n), ordered('piped', size + n)],
  };
}

type Received = Readonly<{ data: string; attributes: Attributes; messageId: string; publishTime: string }>;
type Addressed = Pick<Toolkit, 'addresses'>;

async function post({ addresses }: Addressed, path: string, body: object): Promise<unknown> {
  const response = await fetch(`${addresses.control}/v1/projects/${addresses.project}/${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(MINUTE),
  });
  assert.equal(response.status, 200);
  return response.json();
}

export async function publish(stack: Addressed, steps: readonly Traffic[]): Promise<void> {
  for (const name of ['dedup', 'delay', 'fifo', 'pipeline'] as const) {
    const sent = steps.flatMap((step) => step[name]);
    const messages = sent.map(({ data, attributes }) => ({ data: btoa(data), attributes }));
    await post(stack, `topics/${name}-in:publish`, { messages });
  }
}

/** Up to 1,000 messages of a topic's subscription, in the order in which they were published. */
export async function pull(stack: Addressed, topic: string): Promise<Received[]> {
  const request = { maxMessages: 1_000, returnImmediately: true };
  const response = await post(stack, `subscriptions/${topic}-sub:pull`, request);
  const { receivedMessages = [] } = response as { receivedMessages?: { message: Received }[] };
  return receivedMessages
    .map(({ message }) => ({ ...message, data: atob(message.data) }))
    .toSorted((a, b) => Number(BigInt(a.messageId) - BigInt(b.messageId)));
}
