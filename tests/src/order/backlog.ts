/** A stream that has fallen behind, and instances that forward it in batches, as the `fifo` function does. */
import assert from 'node:assert/strict';
import type { Clock } from '#shared/core/clock.ts';
import { compose } from '#shared/core/compose.ts';
import type { Handler } from '#shared/core/handler.ts';
import { silent } from '#shared/core/log.ts';
import type { Message, OutgoingMessage } from '#shared/core/message.ts';
import { ack } from '#shared/core/outcome.ts';
import { patchOf } from '#shared/fixtures/stream-samples.ts';
import { createOrderedDelivery } from '#shared/order/in-order.ts';
import type { StreamOptions } from '#shared/order/stream/options.ts';
import { contentHash, messageIdentity, toStoredForm } from '#shared/order/stream/stored-form.ts';
import { newStreamState } from '#shared/order/stream/stream-state.ts';
import type { HeldMessage, StreamRef } from '#shared/order/stream/stream-store.ts';
import { forwardList } from '#shared/publish/forward-list.ts';
import { publishing } from '#shared/publish/publishing.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { CONSUMER, messageOf, SOURCE, type Worker } from './bench.ts';
import type { Store } from './faulty-store.ts';

export const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from + 1 }, (_, index) => from + index);

/** Creates a due stream that holds the messages. */
export async function holdBacklog(store: Store, ref: StreamRef, messages: readonly Message[]): Promise<void> {
  const { nowMs } = await store.read(ref);
  const context = { source: ref.source, now: () => nowMs };
  const create: HeldMessage[] = [];
  for (const message of messages) {
    const number = Number(message.attributes['sequence']);
    const arrival = { number, hash: contentHash(message), identity: messageIdentity(message, number) };
    const held = await toStoredForm({ store, payloads: undefined }, ref, arrival, message, context);
    assert.ok(held !== 'tooLarge');
    create.push(held);
  }
  const patch = patchOf({ held: create.length, readyAt: nowMs });
  assert.ok(await store.commit(ref, { version: undefined, state: newStreamState(1) }, { patch, create }));
}

/** Another process writes to the stream just before each conditional write and each transaction. */
export function withRival(store: Store): Store {
  async function write(ref: StreamRef): Promise<void> {
    const { version, state = newStreamState(1) } = await store.read(ref);
    await store.commit(ref, { version, state }, { patch: patchOf({}) });
  }
  return {
    ...store,
    commit: (ref, ...rest) => write(ref).then(() => store.commit(ref, ...rest)),
    transact: (ref, work) => write(ref).then(() => store.transact(ref, work)),
  };
}

/** `send` receives the numbers of each Publish request. */
export function startForwarder(
  store: Store,
  options: StreamOptions & Readonly<{ clock: Clock }>,
  send: (numbers: readonly number[]) => Promise<unknown>,
): Worker {
  const { clock } = options;
  async function publishBatch(messages: readonly OutgoingMessage[]): Promise<readonly string[]> {
    const numbers = messages.map(({ attributes }) => Number(attributes['sequence']));
    await send(numbers);
    return numbers.map(String);
  }
  const publish = async (message: OutgoingMessage): Promise<string> => (await publishBatch([message])).join();
  const forward: Handler = async ({ data, attributes }) =>
    ack('handled', [{ topic: 'out', data, attributes }]);
  const handler = compose(forward, [publishing({ publish })]);
  const streams = createOrderedDelivery(store, options, {
    lists: { handler: forwardList(forward, publishBatch) },
  });
  const [deliver, sweep] = [streams.middleware(handler), streams.sweep(handler)];
  const context = () => ({
    consumer: CONSUMER,
    source: SOURCE,
    log: silent,
    now: clock.now,
    deadline: clock.monotonic() + 60_000,
    signal: new AbortController().signal,
  });
  return {
    deliver: (number, sent) => deliver(messageOf(number, sent), context()),
    sweep: () => sweep(context()),
    streams,
  };
}

/**
 * Holds numbers 1 to 1,010, and starts an extended batch of 1,000. Its instance freezes forever at the third Publish
 * request, and records nothing more.
 */
export async function abandonExtension(store: Store, ref: StreamRef): Promise<void> {
  const { key } = ref;
  await holdBacklog(
    store,
    ref,
    range(1, 1_010).map((number) => messageOf(number, { key })),
  );
  const frozen = Promise.withResolvers<'frozen'>();
  const { deliver } = startForwarder(
    withRival(store),
    { clock: virtualClock(), lease: '3s' },
    async ([first]) => {
      if (first !== 101) return;
      frozen.resolve('frozen');
      await new Promise(() => undefined);
    },
  );
  assert.equal(await Promise.race([frozen.promise, deliver(1, { key })]), 'frozen');
}
