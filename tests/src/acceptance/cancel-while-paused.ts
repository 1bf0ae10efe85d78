/**
 * Cancels a reminder while its function is paused, so that only the notice of Desk's worker can stop it. A second reminder
 * is due just after it and must arrive, because otherwise a stopped queue would pass.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { entryId } from '#shared/schedules/entry.ts';
import { watchTopic } from './cancel-delayed.ts';
import type { Clients } from './clients.ts';
import { findDelayFunction, openRunningDesk } from './desk-commands.ts';
import { poll, WAITS } from './poll.ts';

export async function checkPausedCancellation(clients: Clients, signal: AbortSignal): Promise<string> {
  const { pubsub } = clients;
  const described = findDelayFunction(clients);
  const { consumer, source, sourceTopic, targetTopic } = described;
  await using resources = new AsyncDisposableStack();
  const { ledger } = openRunningDesk(clients, resources).storesOf(described);
  const [canceled, wanted] = [randomUUID(), randomUUID()];
  const canceledOutputs = await watchTopic(pubsub, String(targetTopic), canceled, resources);
  const wantedOutputs = await watchTopic(pubsub, String(targetTopic), wanted, resources);
  const publish = async (attributes: Record<string, string>) =>
    pubsub.topic(sourceTopic).publishMessage({ data: Buffer.from('reminder'), attributes });
  const readState = async (key: string) =>
    (await ledger.read(entryId({ consumer, source, key }))).entry?.state;
  const limits = { limitMs: WAITS.cancelMs + WAITS.deliveryMs, signal };

  const earliestDueMs = performance.now() + WAITS.cancelMs;
  const remainingMs = (): number => Math.max(earliestDueMs - performance.now(), 0);
  for (const key of [canceled, wanted])
    await publish({ scheduleKey: key, dedupId: key, delay: String(WAITS.cancelMs / 1_000) });
  for (const key of [canceled, wanted])
    await poll('the function to store a reminder.', async () => readState(key), limits);

  const subscription = pubsub.subscription(source);
  const [{ pushConfig }] = await subscription.getMetadata();
  await subscription.modifyPushConfig({ pushEndpoint: '' });
  try {
    // Pub/Sub may keep pushing for a while.
    await sleep(remainingMs() / 2, undefined, { signal });
    await publish({ scheduleKey: canceled, cancel: 'true' });
    assert.ok(remainingMs() > 0, 'The function stored the reminder too late for a cancellation.');
    await poll('the wanted reminder to arrive.', () => wantedOutputs.size > 0, limits);
    await sleep(WAITS.settleMs, undefined, { signal });
    assert.equal(canceledOutputs.size, 0, 'The canceled reminder arrived while its function was paused.');
    assert.equal(await readState(canceled), 'scheduled', 'The pause did not keep the cancellation waiting.');
  } finally {
    await subscription.modifyPushConfig({ ...pushConfig });
  }

  const isApplied = async () => (await readState(canceled)) === 'cancelled';
  await poll('the resumed function to apply the cancellation.', isApplied, limits);
  assert.deepEqual(
    [canceledOutputs.size, wantedOutputs.size],
    [0, 1],
    'Only the wanted reminder must arrive, once.',
  );
  return 'The canceled reminder was held during the pause, and ended after it. The wanted reminder arrived once.';
}
