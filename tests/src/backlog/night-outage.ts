/** Runs each kind of subscriber through an outage of twelve hours, under traffic and without an operator. */
import assert from 'node:assert/strict';
import type { AppBatchHandler, AppHandler } from '#shared/app/subscribe.ts';
import { deploy } from './deployment.ts';

const MINUTE = 60_000;
const OUTAGE_MS = 720 * MINUTE;
const RECOVERY_MS = 15 * MINUTE;
/** It shares no factor with the backoff, so the messages are at different deliveries when the outage ends. */
const PUBLISH_INTERVAL_MS = 47 * MINUTE;
const KEYS = ['a', 'b'];

type Kind = Readonly<{ entry: object; isOrdered?: true; isBatch?: true }>;

export const SUBSCRIBER_KINDS: Readonly<Record<string, Kind>> = {
  once: { entry: { once: true } },
  later: { entry: { once: true, later: true } },
  inOrder: { entry: { once: true, inOrder: true }, isOrdered: true },
  orderingKeys: { entry: { once: true, orderingKeys: true }, isOrdered: true },
  'a batch': { entry: { once: true }, isBatch: true },
};

type Deployment = ReturnType<typeof deploy>;

export type Outage = Readonly<{
  set(isDown: boolean, deployment: Deployment): unknown;
  /** The handler's own work. If it takes real time, `advance` must wait for it. */
  work?(): unknown;
  advance?(clock: Deployment['clock'], durationMs: number): Promise<void>;
}>;

export async function assertOutlastsNight(kind: Kind, isPushed: boolean, outage: Outage): Promise<void> {
  const handled: string[] = [];
  const handleAll: AppBatchHandler = async (messages) => {
    await outage.work?.();
    handled.push(...messages.map((message) => message.text()));
  };
  const handleOne: AppHandler = (message, context) => handleAll([message as never], context);
  const deployment = deploy({
    entry: kind.entry,
    isPushed,
    ...(kind.isBatch && { options: { batch: { maxMessages: 10, maxWait: '1s' } } }),
    handler: () => (kind.isBatch ? handleAll : handleOne),
  });
  const { clock, seen } = deployment;
  const advance = (durationMs: number): Promise<void> =>
    outage.advance?.(clock, durationMs) ?? clock.advance(durationMs);
  const published: string[] = [];
  function publish(): void {
    const sequence = String(published.length / KEYS.length + 1);
    for (const key of KEYS) {
      const attributes = 'inOrder' in kind.entry ? { sequenceKey: key, sequence } : {};
      deployment.publish(
        key + sequence,
        attributes,
        'source',
        'orderingKeys' in kind.entry ? key : undefined,
      );
      published.push(key + sequence);
    }
  }

  publish();
  await advance(MINUTE);
  await outage.set(true, deployment);
  for (let atMs = 0; atMs < OUTAGE_MS; atMs += PUBLISH_INTERVAL_MS) clock.after(atMs, publish);
  await advance(OUTAGE_MS);
  assert.equal(handled.length, KEYS.length, 'the outage must stop the messages');
  await outage.set(false, deployment);
  publish();
  await advance(RECOVERY_MS);

  const arrange = (texts: readonly string[]): readonly (readonly string[])[] =>
    KEYS.map((key) => (kind.isOrdered ? texts : texts.toSorted()).filter((text) => text.startsWith(key)));
  assert.deepEqual(seen.deadLetterErrors, []);
  assert.deepEqual(arrange(handled), arrange(published));
}
