/**
 * Kills `pipeline` after the claims, the publish and the record of a list. Uses Google's clients, the local servers and
 * each claim store.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { type Message, PubSub, type Subscription } from '@google-cloud/pubsub';
import { startFirestore, startPubsub, systemClock } from 'pubsub-guarantees-emulator';
import { byDepth } from '#shared/fixtures/depth.ts';
import { CLAIM_SERVERS } from '../../dedup/claim-servers.ts';
import { end } from '../../support/child-processes.ts';
import { findViolations, MAX_REPEATS, streamOf } from './traffic.ts';
import type { KillPoint, PipelineTask } from './worker.ts';

process.env['METADATA_SERVER_DETECTION'] ??= 'none';

const ROUNDS = byDepth(1, 4);
const KILL_POINTS = Array.from({ length: ROUNDS }, (): KillPoint[] => ['claims', 'publish', 'record']).flat();
/** Every process reaches a list, although it first runs its predecessor's list one number at a time. */
const LENGTH = 50 * (KILL_POINTS.length + 2);

for (const { name, skip, start } of CLAIM_SERVERS) {
  test(`pipeline keeps its guarantees for a backlog if it is killed, with claims in ${name}`, {
    skip,
    timeout: 60_000 * KILL_POINTS.length,
  }, async (t) => {
    const clock = systemClock();
    const [firestore, pubsub, claims] = await Promise.all([
      startFirestore({ clock }),
      startPubsub({ clock }),
      start(),
    ]);
    const client = new PubSub({ projectId: 'demo-project', apiEndpoint: pubsub.address });
    const children: ChildProcess[] = [];
    let subscription: Subscription | undefined;
    t.after(async () => {
      await Promise.all(children.map(end));
      await subscription?.close();
      await client.close();
      await Promise.all([firestore.close(), pubsub.close(), claims.close()]);
    });
    const [[input], [output]] = await Promise.all([
      client.createTopic('source'),
      client.createTopic('target'),
    ]);
    await input.createSubscription('in-sub', { ackDeadlineSeconds: 10 });
    [subscription] = await output.createSubscription('out-sub', { enableMessageOrdering: true });
    // Keyed by message ID, so that redeliveries by the output subscription count once.
    const received = new Map<string, Message['attributes']>();
    subscription.on('message', (message: Message) => {
      received.set(message.id, message.attributes);
      message.ack();
    });
    const acked = new Set<unknown>();
    const startWorker = (diesAfter?: KillPoint): ChildProcess => {
      const addresses = {
        firestore: firestore.address,
        pubsub: pubsub.address,
        claims: claims.at(claims.port),
      };
      const task: PipelineTask = { ...addresses, diesAfter };
      const child = fork(new URL('./worker.ts', import.meta.url), [JSON.stringify(task)]);
      children.push(child.on('message', (id) => acked.add(id)));
      return child;
    };
    const waitUntil = async (isDone: () => boolean): Promise<void> => {
      while (!isDone()) await pause(100, undefined, { signal: t.signal });
    };

    // The first message comes last, so that all others are held.
    const [first, ...backlog] = streamOf(LENGTH);
    await Promise.all(backlog.map((message) => input.publishMessage(message)));
    for (const [index, point] of KILL_POINTS.entries()) {
      const exit = once(startWorker(point), 'exit', { signal: t.signal });
      if (index === 0) {
        await Promise.race([exit, waitUntil(() => acked.size === backlog.length)]);
        await input.publishMessage(first!);
      }
      assert.deepEqual(await exit, [null, 'SIGKILL']);
    }
    startWorker();
    await waitUntil(() => received.values().some(({ sequence }) => sequence === String(LENGTH)));

    const forwarded = [...received.values()];
    assert.deepEqual(findViolations(LENGTH, forwarded), []);
    const repeats = forwarded.length - new Set(forwarded.map(({ sequence }) => sequence)).size;
    t.diagnostic(`${LENGTH} messages, ${repeats} repeats`);
    assert.ok(
      repeats >= 2 && repeats <= MAX_REPEATS * ROUNDS,
      'only a kill after the publish repeats its list',
    );
  });
}
