import assert from 'node:assert/strict';
import { test } from 'node:test';
import { storeUnavailable } from '../../core/errors.ts';
import { identifierHash } from '../../core/hash.ts';
import { deskWorld } from '../../fixtures/desk-world.ts';

/** `setRelease('0.15.0')` stores the following dead letters without labels. */
function failingWorld() {
  const world = deskWorld();
  world.state.refuse = () => 'BUG';
  const { records } = world.desk;
  const withoutLabels = (write) => ({
    ...write,
    labels: undefined,
    value: { ...write.value, labels: undefined },
  });
  const commit = (writes) =>
    records.commit(
      writes.map((write) => (write.collection === 'dead-letters' ? withoutLabels(write) : write)),
    );
  return {
    ...world,
    setRelease: (release) =>
      Object.assign(world.desk, { records: release === '0.15.0' ? { ...records, commit } : records }),
    fail: async (from, to) => {
      for (let n = from; n <= to; n += 1)
        await world.publish('plain', 'x', { dedupId: `id-${n}`, sequenceKey: 'k', sequence: `${n}` });
    },
    publish: (topic, data, attributes) => world.publish(topic, data, attributes),
    numbersOf: async (query) => (await world.ask('lookup', query)).deadLetters.map(({ number }) => number),
  };
}

for (const release of ['0.15.0', 'this release']) {
  test(`each ID finds an old, discarded dead letter that ${release} stored`, async () => {
    const { setRelease, fail, run, published, numbersOf } = failingWorld();
    setRelease(release);
    await fail(1, 40);
    setRelease('this release');
    await fail(41, 70);
    await run('dead-letters discard', { consumer: 'plain' });
    const messageId = published.find(({ attributes }) => attributes.dedupId === 'id-25').id;
    for (const query of [
      ...[messageId, 'id-25', 'k#25', identifierHash('id-25')].map((q) => ({ q })),
      { messageId },
      { sequenceKey: 'k', number: 25 },
    ])
      assert.deepEqual(await numbersOf(query), [25], JSON.stringify(query));
  });

  test(`its message ID finds a dead letter of several parts that ${release} stored`, async () => {
    const { setRelease, publish, numbersOf } = failingWorld();
    setRelease(release);
    await publish('plain', Buffer.alloc(600_000), { dedupId: 'a', sequenceKey: 'k', sequence: '7' });
    assert.deepEqual(await numbersOf({ q: '1' }), [7]);
  });
}

test('Look up says so if a key has more dead letters than it shows', async () => {
  const { fail, ask } = failingWorld();
  await fail(1, 20);
  assert.deepEqual((await ask('lookup', { q: 'k' })).remarks, []);
  await fail(21, 21);
  assert.match((await ask('lookup', { q: 'k' })).remarks.join(), /^More than 20 dead letters/);
});

test('without the index of labels, Look up finds a dead letter by its key and names the limit', async () => {
  const { desk, publish, ask } = failingWorld();
  await publish('plain', 'x', { dedupId: 'a' });
  desk.records = {
    ...desk.records,
    withLabel: () => Promise.reject(storeUnavailable('It requires an index.')),
  };
  const { verdict, remarks } = await ask('lookup', { q: 'a' });
  assert.match(
    `${verdict} ${remarks.join()}`,
    /^Dead-lettered by plain.*only by their keys\. It requires an index/,
  );
});

test("a conflict's dead letter does not hide that its number is done", async () => {
  const { publish, ask, state } = failingWorld();
  state.refuse = () => undefined;
  for (const data of ['first', 'second']) await publish('shop', data, { sequenceKey: 'k', sequence: '1' });
  assert.match((await ask('lookup', { q: 'k#1' })).verdict, /^Number 1 is done at shop\..*SEQUENCE_CONFLICT/);
});

test("a dead letter's own ID finds its message", async () => {
  const { publish, ask } = failingWorld();
  await publish('plain', 'x', { dedupId: 'a' });
  await publish('plain', 'y', { dedupId: 'b' });
  const { deadLetters, verdict } = await ask('lookup', { q: 'a' });
  const byId = await ask('lookup', { q: deadLetters[0].id });
  assert.deepEqual([byId.verdict, byId.deadLetters], [verdict, deadLetters]);
});

test('the ID of an original or of its edited copy finds the result of the retry', async () => {
  const { publish, ask, state } = failingWorld();
  await publish('shop', 'wrong', { dedupId: 'a' });
  const [original] = (await ask('lookup', { q: 'a' })).deadLetters;
  state.refuse = () => undefined;
  const copy = await ask('dead-letters fix', { id: original.id, data: btoa('right') });
  for (const { id } of [original, copy])
    assert.match((await ask('lookup', { q: id })).verdict, /^Done at shop after it was edited and retried/);
});
