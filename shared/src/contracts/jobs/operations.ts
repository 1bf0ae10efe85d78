/** Job contract cases for operator actions: dead jobs, priorities, counts, deletions and wake-ups. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { ERROR, type JobKit, type JobsUnderTest } from './kit.ts';

export function operationsContract<Tx>(opened: () => JobsUnderTest<Tx>, kit: JobKit): void {
  const { roleOf, enqueue, one, idOf, claim, settle, fail, running } = kit;

  test('T26: concurrent relaunches of a dead job create one job with fresh attempts and the same key', async () => {
    const job = { role: roleOf(), kind: 'k', payload: 1, key: randomUUID(), maxAttempts: 1 };
    await one(job);
    const [run] = await claim(job.role);
    await settle(run!, fail(0));
    const answers = await Promise.all([
      opened().store.relaunch([run!.id]),
      opened().store.relaunch([run!.id, '999999999']),
    ]);
    assert.equal(answers[0]! + answers[1]!, 1);
    assert.equal((await one(job)).kind, 'repeated');
    const [again, ...others] = await claim(job.role);
    assert.deepEqual([again?.id, again?.attempt, again?.crashes, others], [run?.id, 1, 0, []]);
    assert.ok(BigInt(again!.token) > BigInt(run!.token));
    assert.deepEqual((await opened().store.dead({ role: job.role, limit: 1 })).items, []);
  });

  test('dead jobs are paged newest first, and a discarded job is no longer listed', async () => {
    const role = roleOf();
    await enqueue(...[1, 2, 3].map((payload) => ({ role, kind: 'k', payload, maxAttempts: 1 })));
    const runs = await claim(role);
    for (const run of runs) await settle(run, { kind: 'dead', error: ERROR });
    const first = await opened().store.dead({ role, limit: 2 });
    assert.ok(first.next !== undefined);
    const second = await opened().store.dead({ role, limit: 2, after: first.next });
    const listed = [...first.items, ...second.items];
    assert.deepEqual([listed.map(({ payload }) => payload), second.next], [[3, 2, 1], undefined]);
    assert.equal(await opened().store.discard([listed[0]!.id, listed[0]!.id, '999999999']), 1);
    assert.equal((await opened().store.dead({ role, limit: 5 })).items.length, 2);
  });

  test('T27: a higher priority is claimed first, until ageing promotes an older low-priority job', async () => {
    const role = roleOf();
    const ageingMs = 3_600_000;
    const low = await one({ role, kind: 'k', payload: 'low', priority: 2 });
    await opened().age(5.9 * ageingMs);
    await enqueue(...[1, 2].map((payload) => ({ role, kind: 'k', payload, priority: 8 as const })));
    assert.deepEqual(
      (await claim(role, { limit: 1, ageingMs }, opened().another())).map(({ payload }) => payload),
      [1],
    );
    await opened().age(0.2 * ageingMs);
    await enqueue({ role, kind: 'k', payload: 3, priority: 8 });
    assert.deepEqual(
      (await claim(role, { limit: 1, ageingMs: Infinity }, opened().another())).map(({ payload }) => payload),
      [2],
    );
    assert.deepEqual(
      (await claim(role, { limit: 1, ageingMs }, opened().another())).map(({ id }) => id),
      [idOf(low)],
    );
  });

  test("the store counts a role's jobs by state", async () => {
    const role = roleOf();
    const [, , third] = await enqueue(
      ...[1, 2, 3, 4].map((payload) => ({ role, kind: 'k', payload, maxAttempts: 1 })),
      { role, kind: 'k', payload: 5, after: '1h' },
    );
    assert.deepEqual(await opened().store.look(role), {
      ready: 4,
      waiting: 1,
      running: 0,
      dead: 0,
      suspects: 0,
    });
    const runs = await claim(role, { limit: 2 });
    await settle(runs[0]!, fail(0));
    await opened().store.cancel(idOf(third!));
    assert.deepEqual(await opened().store.look(role), {
      ready: 1,
      waiting: 1,
      running: 1,
      dead: 1,
      suspects: 0,
    });
    assert.ok((await opened().store.look()).ready >= 1);
  });

  test('vitals() reports the current and mean job backlog and the 95th-percentile wait for a worker', async () => {
    await opened().store.tidy();
    const vitals = await opened().store.vitals(3_600_000);
    assert.ok(vitals.backlog >= 0 && (vitals.pickUpP95Ms ?? -1) >= 0);
    assert.ok((vitals.meanBacklog ?? -1) >= 0 && vitals.coveredMs >= 60_000);
  });

  test('concurrent tidy calls delete expired keys and log rows', async () => {
    const run = await running({ key: randomUUID() });
    await settle(run, { kind: 'done' });
    await opened().age(15 * 86_400_000);
    const tidied = await Promise.all([opened().store.tidy(), opened().store.tidy()]);
    assert.ok(tidied.reduce((sum, { logged }) => sum + logged, 0) >= 1);
    assert.ok(tidied.reduce((sum, { keys }) => sum + keys, 0) >= 1);
    assert.equal(await opened().logged(run.id), 0);
  });

  test('a listener receives wake-ups until its signal is aborted', async () => {
    const { store } = opened();
    if (store.listen === undefined) return;
    const end = new AbortController();
    const role = roleOf();
    const heard = Promise.withResolvers<void>();
    const listening = store.listen((woken) => {
      if (woken === role) heard.resolve();
    }, end.signal);
    let isHeard = false;
    void heard.promise.then(() => (isHeard = true));
    // Repeat the wake-up, because it is lost if the listener has not connected yet.
    while (!isHeard) {
      await opened().store.wake(role);
      await Promise.race([heard.promise, new Promise((resolve) => setTimeout(resolve, 20))]);
    }
    end.abort();
    await listening;
  });

  test('vitals reports the longest wait of a job even if no worker is running', async () => {
    await one({ role: roleOf(), kind: 'k', payload: 1 });
    const before = await opened().store.vitals(3_600_000);
    await opened().age(7_200_000);
    const { longestWaitMs } = await opened().store.vitals(3_600_000);
    assert.ok(longestWaitMs - before.longestWaitMs > 7_000_000, `${longestWaitMs} ms`);
  });

  test('every kind of JSON payload survives a retry, a crash, the list of dead jobs and a relaunch', async () => {
    for (const payload of [null, false, 0, 1.5, '', 'null', '{"a":1}', [], [null], {}, { a: null }]) {
      const run = await running({ payload });
      await settle(run, fail(0));
      await opened().age(1_000);
      await kit.rescueAll();
      const [retried] = await claim(run.role);
      await kit.expire();
      const [rescued] = await claim(run.role);
      await settle(rescued!, { kind: 'dead', error: ERROR });
      const [dead] = (await opened().store.dead({ role: run.role, limit: 1 })).items;
      assert.equal(await opened().store.relaunch([run.id]), 1);
      const [relaunched] = await claim(run.role);
      for (const job of [run, retried, rescued, dead, relaunched]) assert.deepEqual(job?.payload, payload);
      await settle(relaunched!, { kind: 'dead', error: ERROR });
      assert.equal(await opened().store.discard([run.id]), 1);
    }
  });

  test("a job's payload is stored as JSON, and changing a returned payload does not affect later reads", async () => {
    const spoil = (payload: unknown): void => {
      assert.deepEqual(payload, ['1970-01-01T00:00:00.000Z', null, {}]);
      (payload as unknown[]).pop();
    };
    const run = await running({ payload: [new Date(0) as never, null, { absent: undefined }] });
    spoil(run.payload);
    await settle(run, { kind: 'dead', error: ERROR });
    spoil((await opened().store.dead({ role: run.role, limit: 1 })).items[0]?.payload);
    await opened().store.relaunch([run.id]);
    spoil((await claim(run.role))[0]?.payload);
  });
}
