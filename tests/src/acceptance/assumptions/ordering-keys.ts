/**
 * Checks `orderingKeys` on the deployed `dedup` function. Its subscription has a dead-letter topic, and Google
 * documents the order of such a subscription as best-effort.
 */
import assert from 'node:assert/strict';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import { claimKey } from '#shared/dedup/identity.ts';
import type { Clients } from '../clients.ts';
import { MINUTE_MS, poll } from '../poll.ts';

const KEYS = Array.from({ length: 10 }, (_, index) => `account-${index}`);
const NUMBERS = Array.from({ length: 20 }, (_, index) => index + 1);
/** Longer than the 25 seconds for which the function waits for a claim before it nacks the push. */
const LEASE_MS = 45_000;

/** Leaves a claim as a crashed instance does, so that Pub/Sub must redeliver this message. */
async function abandonClaim({ firestore, running }: Clients, dedupId: string): Promise<void> {
  const dedup = running.functions.find(({ consumer }) => consumer === 'dedup');
  assert.ok(dedup !== undefined, 'the description has no function dedup');
  await firestoreClaims(firestore, { collection: `${dedup.firestore.collectionPrefix}-claims` }).claim({
    key: claimKey(dedup, 'dedupId', dedupId),
    owner: 'acceptance',
    fingerprint: 'abandoned',
    messageId: 'abandoned',
    leaseMs: LEASE_MS,
    retentionMs: 60 * MINUTE_MS,
    mayTakeOver: true,
  });
}

export async function checkOrderingKeys(clients: Clients): Promise<void> {
  const start = performance.now();
  await Promise.all(KEYS.map((key, index) => abandonClaim(clients, `${key}:${index + 1}`)));
  const firstArrivals = new Set<string>();
  // The earlier step that sends the demo's events has created this ordered subscription.
  const subscription = clients.pubsub.subscription('dedup-out-sub').on('message', (message) => {
    if (KEYS.includes(message.orderingKey ?? '')) firstArrivals.add(message.data.toString());
    message.ack();
  });
  const topic = clients.pubsub.topic('dedup-in', { messageOrdering: true });
  const publish = (orderingKey: string, dedupId: string): Promise<string> =>
    topic.publishMessage({ data: Buffer.from(dedupId), attributes: { dedupId }, orderingKey });
  const count = KEYS.length * NUMBERS.length;
  try {
    await Promise.all(KEYS.flatMap((key) => NUMBERS.map((number) => publish(key, `${key}:${number}`))));
    await poll(
      () => `${count} messages, of which ${firstArrivals.size} arrived.`,
      () => firstArrivals.size === count,
      { limitMs: 15 * MINUTE_MS },
    );
  } finally {
    await subscription.close();
  }
  assert.ok(performance.now() - start >= LEASE_MS, 'The abandoned claims held back no message.');
  for (const key of KEYS) {
    const numbers = [...firstArrivals]
      .filter((text) => text.startsWith(`${key}:`))
      .map((text) => Number(text.split(':')[1]));
    assert.deepEqual(numbers, NUMBERS, `The order of ${key} was ${numbers.join(', ')}.`);
  }
}
