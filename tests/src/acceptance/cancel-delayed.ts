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
import { runDesk } from '#shared/cli/run-desk.ts';
import type { Desk } from '#shared/desk/core/desk.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { ACTIONS } from '#shared/desk/perform.ts';
import { environmentOf } from '../../../emulator/src/index.ts';
import type { Clients } from './clients.ts';
import { poll, WAITS } from './poll.ts';

const ACTOR = { name: 'acceptance run', how: 'command line', role: 'editor' } as const;

export async function checkCancellation(clients: Clients, signal: AbortSignal): Promise<string> {
  const { pubsub, running, stack } = clients;
  const { consumer, sourceTopic, targetTopic, returnTopic } =
    clients.desk.description.functions.find(({ kind }) => kind === 'delay') ??
    assert.fail('No delay function is deployed.');
  await using resources = new AsyncDisposableStack();
  // In a local run, the tasks are in the local stack and not in the fake Google APIs.
  const desk = stack
    ? resources.adopt(openDesk(running, { environment: environmentOf(stack.addresses) }), (each) =>
        each.close(),
      )
    : clients.desk;
  const dedupId = randomUUID();
  const inputs = await watchTopic(pubsub, sourceTopic, dedupId, resources);
  const outputs = await watchTopic(pubsub, String(targetTopic), dedupId, resources);
  const selection = { consumer, ids: [dedupId] };
  const countWaiting = async () =>
    (await runCommand<{ count: number }>(desk, 'delayed list', selection)).count;
  const waitUntilListed = async (message: string) =>
    poll(`the list to show ${message}.`, async () => (await countWaiting()) === 1, {
      limitMs: WAITS.cancelMs,
      intervalMs: 2_000,
      signal,
    });

  const attributes = { dedupId, delay: String(WAITS.cancelMs / 1_000) };
  await pubsub.topic(sourceTopic).publishMessage({ data: Buffer.from('cancel me'), attributes });
  const publishedMs = await poll('the publish time.', () => [...inputs.values()][0], { signal });
  await waitUntilListed('the message');

  const plan = await runCommand<{ id: string }>(desk, 'delayed cancel', selection);
  assert.equal(await countWaiting(), 0, 'The list still shows the canceled message.');

  const canceled = { consumer, error: plan.id };
  await runCommand(desk, 'dead-letters restore', canceled);
  // The gcloud route deploys no Desk, so its function has no return topic.
  const route = returnTopic === undefined && { topic: sourceTopic };
  await runCommand(desk, 'dead-letters relaunch', { ...canceled, ...route, delay: 'original', wait: '10s' });
  await waitUntilListed('the message that was put back');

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

/** Runs a command with `--json`, and with `--yes` if it drafts a plan. Rejects unless its exit code is 0. */
async function runCommand<Result>(desk: Desk, name: string, input: Record<string, unknown>): Promise<Result> {
  const action = ACTIONS.find((each) => each.name === name) ?? assert.fail(`Desk has no command ${name}.`);
  const applyFor = action.isDraft ? ACTOR.name : undefined;
  let json = '';
  const code = await runDesk(
    desk,
    ACTOR,
    { action, input, applyFor, json: true, config: undefined },
    { isTerminal: false, write: (text) => (json += String(text)), progress: () => {} },
  );
  assert.equal(code, 0, `desk ${name} failed: ${json}`);
  return JSON.parse(json) as Result;
}

/** The returned map grows by the publish time of each message with this `dedupId`. A redelivery has the same key. */
async function watchTopic(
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
