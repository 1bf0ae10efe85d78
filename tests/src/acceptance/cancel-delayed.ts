/**
 * Lists a delayed message, cancels it and puts it back, with the code of the `desk` commands.
 *
 * The list must show the message before the cancellation, omit it afterwards, and show it again before it is due. Cloud
 * Tasks reserves the name of a deleted task, so the message is lost if its second task gets the same name. Both times of
 * the final comparison are publish times, so this machine's clock does not matter.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PubSub } from '@google-cloud/pubsub';
import type { Clients } from './clients.ts';
import { findDelayFunction, openRunningDesk, runCommand } from './desk-commands.ts';
import { poll, WAITS } from './poll.ts';

export async function checkCancellation(clients: Clients, signal: AbortSignal): Promise<string> {
  const { pubsub } = clients;
  const { consumer, sourceTopic, targetTopic, returnTopic } = findDelayFunction(clients);
  await using resources = new AsyncDisposableStack();
  const desk = openRunningDesk(clients, resources);
  const dedupId = randomUUID();
  const inputs = await watchTopic(pubsub, sourceTopic, dedupId, resources);
  const outputs = await watchTopic(pubsub, String(targetTopic), dedupId, resources);
  const selection = { consumer, ids: [dedupId] };
  // Cloud Tasks does not promise that a list reflects the latest change.
  const waitForCount = async (count: number, awaited: string, limitMs = WAITS.cancelMs) =>
    poll(
      `the list to ${awaited}.`,
      async () => (await runCommand<{ count: number }>(desk, 'delayed list', selection)).count === count,
      { limitMs, intervalMs: 2_000, signal },
    );

  const attributes = { dedupId, delay: String(WAITS.cancelMs / 1_000) };
  await pubsub.topic(sourceTopic).publishMessage({ data: Buffer.from('cancel me'), attributes });
  const publishedMs = await poll('the publish time.', () => [...inputs.values()][0], { signal });
  await waitForCount(1, 'show the message');

  const plan = await runCommand<{ id: string }>(desk, 'delayed cancel', selection);
  // The wait ends before the due time, at which even a message that was not canceled leaves the list.
  await waitForCount(0, 'omit the canceled message', WAITS.cancelMs / 2);

  const canceled = { consumer, error: plan.id };
  await runCommand(desk, 'dead-letters restore', canceled);
  // The gcloud route first deploys no Desk, so its function has no return topic.
  const route = returnTopic === undefined && { topic: sourceTopic };
  await runCommand(desk, 'dead-letters relaunch', { ...canceled, ...route, delay: 'original' });
  await waitForCount(1, 'show the message that was put back');

  await poll('the message to arrive.', () => outputs.size > 0, {
    limitMs: WAITS.cancelMs + WAITS.deliveryMs,
    signal,
  });
  await sleep(WAITS.settleMs, undefined, { signal });
  assert.equal(outputs.size, 1, `The message arrived ${outputs.size} times.`);
  const lateSeconds = (Math.min(...outputs.values()) - publishedMs - WAITS.cancelMs) / 1_000;
  assert.ok(lateSeconds >= 0, `The message arrived ${-lateSeconds} s early.`);
  return `The message was listed, canceled and put back. It arrived once, ${lateSeconds.toFixed(1)} s after its original due time.`;
}

/** The returned map grows by the publish time of each message with this `dedupId`. A redelivery has the same key. */
export async function watchTopic(
  pubsub: PubSub,
  topic: string,
  dedupId: string,
  resources: AsyncDisposableStack,
): Promise<ReadonlyMap<string, number>> {
  const publishTimes = new Map<string, number>();
  const [subscription] = await pubsub.createSubscription(topic, `cancellation-${randomUUID()}`);
  resources.defer(async () => {
    await subscription.close();
    await subscription.delete();
  });
  subscription.on('message', (message) => {
    if (message.attributes['dedupId'] === dedupId)
      publishTimes.set(message.id, message.publishTime.getTime());
    message.ack();
  });
  return publishTimes;
}
