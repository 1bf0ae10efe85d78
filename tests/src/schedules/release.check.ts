/**
 * Release cd87276a meets a recurring entry on the local Firestore. It needs the git history:
 *
 *   node --conditions=source tests/src/schedules/release.check.ts
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Firestore } from '@google-cloud/firestore';
import { startFirestore, systemClock } from 'pubsub-guarantees-emulator';
import { contextFor } from '#shared/core/context.ts';
import { ack } from '#shared/core/outcome.ts';
import { deadLettering } from '#shared/dead-letter/dead-lettering.ts';
import type * as Delay from '#shared/delay/index.ts';
import { memoryLog } from '#shared/fixtures/deliveries.ts';
import { entryId } from '#shared/schedules/entry.ts';
import type * as Store from '#shared/schedules/firestore/index.ts';
import type * as Schedules from '#shared/schedules/index.ts';
import { memoryTasks } from '#shared/tasks/memory.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';
import { CONSUMER, SOURCE, TOPIC } from './play.ts';

process.env['METADATA_SERVER_DETECTION'] = 'none';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const folder = await mkdtemp(join(tmpdir(), 'schedules-release-'));
const archive = join(folder, 'release.tar');
execFileSync('git', ['archive', '--output', archive, 'cd87276a', 'shared'], { cwd: ROOT });
execFileSync('tar', ['-xf', archive], { cwd: folder });
await symlink(join(ROOT, 'node_modules'), join(folder, 'node_modules'));

let offsetMs = 0;
const clock = { ...systemClock(), monotonic: () => performance.now(), now: () => Date.now() + offsetMs };
const server = await startFirestore({ clock });
const port = Number(server.address.split(':')[1]);
const firestore = new Firestore({ projectId: 'demo-project', host: '127.0.0.1', port, ssl: false });
after(async () => {
  await firestore.terminate();
  await server.close();
  await rm(folder, { recursive: true });
});

const [queue, publisher, log] = [memoryTasks({ clock }), memoryPublisher(), memoryLog()];
const context = () => contextFor(clock, { consumer: CONSUMER, source: SOURCE, log });

async function partsOf(root: string) {
  const load = <Module>(file: string) => import(join(root, 'shared/src', file)) as Promise<Module>;
  const { delay, republish } = await load<typeof Delay>('delay/index.ts');
  const { schedules, sweepSchedules } = await load<typeof Schedules>('schedules/index.ts');
  const ledger = (await load<typeof Store>('schedules/firestore/index.ts')).firestoreLedger(firestore, {
    clock,
  });
  const handler = delay(queue, { clock, topic: TOPIC, ledger })(async () => ack());
  const ports = { publisher, queue, deadLetters: deadLettering(publisher, 'dead') };
  const run = republish(ports, { clock, log, ledger, allowedTopics: [TOPIC] });
  return {
    send(attributes: Record<string, string>) {
      const message = { id: '1', data: Buffer.from('x'), publishTime: new Date(clock.now()) };
      return handler({ ...message, attributes: { scheduleKey: 'k', ...attributes } }, context());
    },
    runLastTask: async () => (await run(queue.created.at(-1)!)).status,
    sweep: () => sweepSchedules(ledger, queue, { clock })(context()),
    api: schedules(ledger, queue, { clock, consumer: CONSUMER, source: SOURCE, topic: TOPIC }),
  };
}

test('cd87276a reports a recurring entry as unreadable, and the schedule continues after the upgrade', async () => {
  const [released, current] = [await partsOf(folder), await partsOf(ROOT)];
  const id = entryId({ consumer: CONSUMER, source: SOURCE, key: 'k' });
  const stored = async () => (await firestore.doc(`pubsub-guarantees-schedules/${id}`).get()).data();
  await current.send({ scheduleCron: '0 * * * *' });
  offsetMs = 2 * 3_600_000;
  const before = await stored();

  const calls = [
    () => released.send({ delay: '60' }),
    () => released.send({ cancel: 'true' }),
    () => released.api.get('k'),
    () => released.api.list(),
    () => firestore.runTransaction((transaction) => released.api.put(transaction, 'k', { data: 'y' })),
    () => firestore.runTransaction((transaction) => released.api.cancel(transaction, 'k')),
  ];
  for (const call of calls)
    await assert.rejects(call, { code: 'UNREADABLE_ENTRY', message: /format version 3/ });
  assert.equal(await released.runLastTask(), 409);
  assert.deepEqual(await stored(), before);
  // The sweep only postpones its own next look at the entry.
  assert.equal((await released.sweep()).failed, 1);
  assert.deepEqual({ ...(await stored()), sweep: '' }, { ...before, sweep: '' });
  assert.deepEqual([publisher.published.length, queue.created.length], [0, 1]);

  assert.deepEqual([await current.runLastTask(), await current.runLastTask()], [204, 204]);
  assert.equal(publisher.published.length, 2);
  await current.send({ cancel: 'true' });
  assert.equal((await released.api.get('k'))?.state, 'cancelled');
});
