/** A `pipeline` that stored tasks and schedules without a return topic, as 0.16.0 did, is deployed with one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { settle } from '#shared/receive/settle.ts';
import { encodeDelayed } from '#shared/tasks/task-body.ts';
import { MAX_TASK_BYTES } from '#shared/tasks/task-options.ts';
import { Broker } from './broker.ts';
import { topologyOf } from './cases.ts';
import { functionProgram, republisherProgram, withoutReturnTopic } from './programs.ts';
import { Service } from './service.ts';
import { createWorld } from './world.ts';

const MINUTE_MS = 60_000;
const topology = topologyOf({ functions: { all: { kind: 'pipeline', from: 'orders', to: 'done' } } });
const deployed = topology.functions[0]!;
const EVERY_TEN_MINUTES = { scheduleKey: 'report', scheduleCron: '*/10 * * * *' };

/** `confirmMs` delays the republisher after a publish, so that the occurrence arrives while its entry is firing. */
async function start({ seed = 1, hasFaults = false, confirmMs = 0 } = {}) {
  const world = createWorld(seed);
  if (!hasFaults) world.endFaults();
  const { clock, random, stores } = world;
  const broker = new Broker(world, topology, false);
  const seen = { forwarded: [] as string[], ids: new Set<string>(), returned: [] as string[], dead: 0 };
  broker.watch((topic, { data, attributes }, publisher) => {
    const text = data.toString().trim();
    if (topic === 'done') {
      seen.forwarded.push(text);
      seen.ids.add(String(attributes['dedupId']));
    }
    if (topic === 'orders' && publisher !== 'publisher') seen.returned.push(text);
    if (topic.endsWith('dead-letters')) seen.dead += 1;
  });
  const [oldRelease, newRelease] = [withoutReturnTopic(deployed), deployed].map(
    (each) => new Service(world, broker, { name: 'all', instances: 1 }, functionProgram(each)),
  );
  const releases = { oldRelease: [oldRelease!], both: [oldRelease!, newRelease!], newRelease: [newRelease!] };
  let serving = releases.oldRelease;
  for (const subscription of ['all-push', 'all-return'])
    broker.subscribe(subscription, async (message) => {
      const outcome = await random.pick(serving).request((run) => run(message));
      return outcome === undefined ? 'nack' : settle(outcome);
    });
  const startRepublisher = republisherProgram(topology.project, topology.republisher!);
  const republisher = new Service(world, broker, { name: 'republisher', instances: 1 }, (instance) =>
    startRepublisher({
      ...instance,
      publisher: {
        async publish(message) {
          const id = await instance.publisher.publish(message);
          await sleep(instance.clock, confirmMs);
          return id;
        },
      },
    }),
  );
  stores.tasks.dispatchTo(
    async ({ body, scheduleTimeMs: etaMs }, retryCount) =>
      (await republisher.request((run) => run({ body, etaMs, retryCount }))) ?? { status: 503 },
    5_000,
  );
  return {
    world,
    seen,
    publish: (text: string, attributes: Record<string, string>) =>
      broker.publish({ topic: 'orders', data: Buffer.from(text), attributes }, 'publisher'),
    run: async (release: keyof typeof releases, minutes: number): Promise<void> => {
      serving = releases[release];
      for (let step = 0; step < minutes * 4; step += 1) {
        for (const service of [...serving, republisher]) await service.replenish();
        await clock.advance(MINUTE_MS / 4);
      }
    },
  };
}

test("a pipeline's delayed messages and schedules do not return through its source topic", async () => {
  const { publish, run, seen } = await start();
  publish('delayed', { delay: '5m' });
  publish('keyed', { delay: '6m', scheduleKey: 'a' });
  publish('report', EVERY_TEN_MINUTES);
  await run('newRelease', 15);
  assert.deepEqual([seen.forwarded, seen.returned], [['delayed', 'keyed', 'report'], []]);
});

test('waiting tasks that name the source topic finish once, and can be canceled and moved', async () => {
  const { publish, run, seen } = await start();
  publish('delayed', { delay: '5m' });
  for (const scheduleKey of ['kept', 'canceled', 'moved']) publish(scheduleKey, { scheduleKey, delay: '6m' });
  await run('oldRelease', 1);
  publish('', { scheduleKey: 'canceled', cancel: 'true' });
  publish('moved again', { scheduleKey: 'moved', delay: '10m' });
  await run('newRelease', 6);
  assert.deepEqual(seen.forwarded, ['delayed', 'kept']);
  await run('newRelease', 30);
  assert.deepEqual(
    [seen.forwarded.slice(2), seen.returned, seen.dead],
    [['moved again'], ['delayed', 'kept'], 0],
  );
});

for (const [state, confirmMs] of [
  ['has its next task', 0],
  ['is still firing', 5_000],
] as const) {
  test(`a recurring schedule moves to the return topic if its occurrence arrives while it ${state}`, async () => {
    const { publish, run, seen } = await start({ confirmMs });
    publish('report', EVERY_TEN_MINUTES);
    await run('oldRelease', 1);
    await run('newRelease', 44);
    assert.deepEqual([seen.forwarded.length, seen.ids.size, seen.returned], [4, 4, ['report']]);
    publish('', { scheduleKey: 'report', cancel: 'true' });
    await run('newRelease', 20);
    assert.equal(seen.forwarded.length, 4);
  });
}

test('a recurring schedule that would no longer fit a task keeps running through the source topic', async () => {
  const { publish, run, seen, world } = await start();
  const { ledger, tasks } = world.stores;
  publish('report', EVERY_TEN_MINUTES);
  await run('oldRelease', 1);
  const [entry] = ledger.entries().values();
  const spareBytes = MAX_TASK_BYTES - tasks.overheadBytes - encodeDelayed(entry!.delayed!).length;
  publish(`report${' '.repeat(spareBytes)}`, EVERY_TEN_MINUTES);
  await run('oldRelease', 1);
  await run('newRelease', 33);
  assert.deepEqual([seen.forwarded.length, seen.returned.length, seen.dead], [3, 3, 0]);
});

test('a recurring schedule loses no occurrence if it moves during faults, beside old instances', async () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const { publish, run, seen, world } = await start({
      seed,
      hasFaults: true,
      confirmMs: (seed % 2) * 5_000,
    });
    publish('report', EVERY_TEN_MINUTES);
    await run('oldRelease', 9);
    await run('both', 30);
    world.endFaults();
    await run('newRelease', 6);
    const returnedCount = seen.returned.length;
    await run('newRelease', 20);
    assert.deepEqual([seen.ids.size, seen.returned.length, seen.dead], [6, returnedCount, 0], `seed ${seed}`);
  }
});
