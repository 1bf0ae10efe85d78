/**
 * Job store contract cases for idempotency keys. Enqueueing the same key several times creates only one job, even
 * concurrently.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import type { JobKit, JobsUnderTest } from './kit.ts';

export function keyContract<Tx>(opened: () => JobsUnderTest<Tx>, kit: JobKit): void {
  const { roleOf, enqueue, one, idOf, claim, settle, fail } = kit;

  test('T12: concurrent enqueues with the same key create one job', async () => {
    const job = { role: roleOf(), kind: 'k', payload: { b: 1, a: [2] }, key: randomUUID() };
    const same = { ...job, payload: { a: [2], b: 1 } };
    const answers = await Promise.all(Array.from({ length: 8 }, (_, n) => one(n % 2 === 0 ? job : same)));
    assert.equal(answers.filter(({ kind }) => kind === 'enqueued').length, 1);
    assert.equal(answers.filter(({ kind }) => kind === 'repeated').length, 7);
    assert.equal(new Set(answers.map(idOf)).size, 1);
    assert.equal((await claim(job.role)).length, 1);
  });

  test('T12: batches that write the same keys in opposite orders both succeed', async () => {
    const role = roleOf();
    const batch = Array.from({ length: 50 }, (_, n) => ({
      role,
      kind: 'k',
      payload: n,
      key: `${role} ${n}`,
    }));
    const both = await Promise.all([enqueue(...batch), enqueue(...batch.toReversed())]);
    const fresh = both.flat().filter(({ kind }) => kind === 'enqueued');
    assert.deepEqual([fresh.length, both[0]?.length, both[1]?.length], [50, 50, 50]);
    assert.deepEqual(both[0]?.map(idOf), both[1]?.map(idOf).toReversed());
  });

  test('T12: a key that is repeated within a batch or a transaction creates one job', async () => {
    const job = { role: roleOf(), kind: 'k', payload: 1, key: randomUUID() };
    const [first, second] = await enqueue(job, job);
    assert.deepEqual([first?.kind, second?.kind], ['enqueued', 'repeated']);
    const fresh = { ...job, key: randomUUID() };
    const answers = await opened().transact(async (tx) => [
      ...(await opened().store.write(tx, [fresh])),
      ...(await opened().store.write(tx, [fresh])),
    ]);
    assert.deepEqual(
      answers.map(({ kind }) => kind),
      ['enqueued', 'repeated'],
    );
    assert.equal((await claim(job.role)).length, 2);
  });

  test('T20: submitting a job again with the same key returns "repeated" and creates no second job', async () => {
    const { store } = opened();
    const job = { role: roleOf(), kind: 'k', payload: 1, key: randomUUID() };
    const [first] = await store.submit([job]);
    assert.ok(first?.kind === 'enqueued');
    assert.deepEqual(await store.submit([job]), [{ kind: 'repeated', id: first.id, state: 'ready' }]);
    assert.deepEqual(await store.submit([]), []);
    await assert.rejects(store.submit([{ ...job, kind: '' }]), { code: 'INVALID_JOB' });
    assert.equal((await claim(job.role)).length, 1);
  });

  test('T13: reusing a key with different content is a conflict, and the first job is unchanged', async () => {
    const job = { role: roleOf(), kind: 'k', payload: { scene: 1 }, key: randomUUID() };
    const first = await one(job);
    for (const other of [{ payload: { scene: 2 } }, { kind: 'other' }, { role: roleOf() }]) {
      assert.deepEqual(await one({ ...job, ...other }), { kind: 'conflict', first: idOf(first) });
    }
    const [claimed] = await claim(job.role);
    assert.deepEqual(claimed?.payload, { scene: 1 });
  });

  test('T14: enqueueing a used key returns "repeated" in every job state, until a week after the job ends', async () => {
    const job = { role: roleOf(), kind: 'k', payload: 1, key: randomUUID(), maxAttempts: 1 };
    const id = idOf(await one(job));
    const says = async (state: string): Promise<void> =>
      assert.deepEqual(await one(job), { kind: 'repeated', id, state });
    await says('ready');
    const [run] = await claim(job.role);
    await says('running');
    await settle(run!, fail(0));
    await says('dead');
    await opened().store.relaunch([id]);
    await says('ready');
    await settle((await claim(job.role))[0]!, { kind: 'done' });
    await says('done');
    await opened().store.tidy();
    await says('done');
    await opened().age(8 * 86_400_000);
    assert.equal((await one(job)).kind, 'enqueued');
  });

  test('T14: an enqueue that races with the first job\'s completion returns "repeated"', async () => {
    for (let round = 0; round < 10; round += 1) {
      const job = { role: roleOf(), kind: 'k', payload: 1, key: randomUUID() };
      await one(job);
      const [run] = await claim(job.role);
      const [again] = await Promise.all([one(job), settle(run!, { kind: 'done' })]);
      assert.equal(again.kind, 'repeated');
      assert.deepEqual(await claim(job.role), []);
    }
  });

  test('T12: enqueueing an existing key twice in one transaction returns "repeated" both times', async () => {
    const job = { role: roleOf(), kind: 'k', payload: 1, key: randomUUID() };
    const repeat = { kind: 'repeated', id: idOf(await one(job)), state: 'ready' };
    assert.deepEqual(await enqueue(job, job), [repeat, repeat]);
  });
}
