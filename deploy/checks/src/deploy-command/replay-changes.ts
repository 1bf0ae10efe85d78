/** Repeats a deployment's changes to `billing-push` and its snapshot on the emulator, and publishes after each. */
import assert from 'node:assert/strict';
import type { GoogleApis } from '../google/server.ts';
import { ORDERS, P, type RealMessages } from './real-messages.ts';

/** `changes` is the fake gcloud's log. */
export async function replayCommands(changes: string, messages: RealMessages): Promise<void> {
  const { google, publish } = messages;
  let isDeleted = false;
  const subscription = `${P}/subscriptions/billing-push`;
  for (const [line, command, id] of changes.matchAll(
    /^pubsub (\w+ (?:create|delete|seek)) (\S*billing-push) .*/gm,
  )) {
    const snapshot = `${P}/snapshots/${/--snapshot=(\S+)/.exec(line)?.[1] ?? id}`;
    const filter = /--message-filter=(\S+)/.exec(line)?.[1];
    const calls: Readonly<Record<string, Parameters<typeof google.send>>> = {
      'snapshots create': ['PUT', 'pubsub', snapshot, { subscription }],
      'subscriptions delete': ['DELETE', 'pubsub', subscription],
      'subscriptions create': ['PUT', 'pubsub', subscription, { topic: ORDERS, filter }],
      'subscriptions seek': ['POST', 'pubsub', `${subscription}:seek`, { snapshot }],
      'snapshots delete': ['DELETE', 'pubsub', snapshot],
    };
    isDeleted ||= command === 'subscriptions delete';
    if (command === 'snapshots create' && !isDeleted) messages.forgetRejected();
    await google.send(...(calls[command ?? ''] ?? assert.fail(line)));
    await publish();
  }
}

/** `calls` are those that the fake APIs have recorded. */
export async function replayCalls(
  calls: GoogleApis['calls'],
  { google, publish }: RealMessages,
): Promise<void> {
  for (const { api, method, path, body, status } of calls) {
    if (api !== 'pubsub' || status !== 200 || !/billing-push(:seek)?$/.test(path)) continue;
    if (method !== 'PUT' && method !== 'POST' && method !== 'DELETE') continue;
    const { topic, filter, subscription, snapshot } = body;
    await google.send(
      method,
      'pubsub',
      path,
      method === 'DELETE' ? undefined : { topic, filter, subscription, snapshot },
    );
    await publish();
  }
}
