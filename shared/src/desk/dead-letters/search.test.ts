import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../../core/clock.ts';
import { deskWorld } from '../../fixtures/desk-world.ts';

type Page = Readonly<{ deadLetters: readonly { key: string }[]; nextPageToken?: string; remarks?: string[] }>;

for (const filter of [{ error: 'RARE' }, { where: 'body:/customer=17' }])
  test(`a list with ${JSON.stringify(filter)} fills every page but the last, and repeats no dead letter`, async () => {
    const world = deskWorld();
    const { ask } = world;
    const matches = [0, 1, 2, 3, 4, 11, 30, 31, 32, 33, 40];
    for (let index = 0; index < 60; index += 1) {
      const [customer, deadLetterReason] = matches.includes(index) ? [17, 'RARE'] : [18, 'FLOOD'];
      await world.publish('dead', JSON.stringify({ customer }), { dedupId: String(index), deadLetterReason });
    }
    const pages: number[][] = [];
    let pageToken: string | undefined;
    do {
      const page = await ask<Page>('dead-letters list', { ...filter, pageSize: 3, pageToken });
      pages.push(page.deadLetters.map(({ key }) => Number(key)));
      pageToken = page.nextPageToken;
    } while (pageToken !== undefined);
    assert.deepEqual(pages, [
      [40, 33, 32],
      [31, 30, 11],
      [4, 3, 2],
      [1, 0],
    ]);
  });

test('a list that runs out of time says so, and its next page continues the search', async () => {
  const world = deskWorld();
  const { ask, desk, clock } = world;
  await world.publish('dead', 'a', { deadLetterReason: 'RARE' });
  await world.publish('dead', 'b');
  const { list } = desk.records;
  const listSlowly: typeof list = (...args) => sleep(clock, 21_000).then(() => list(...args));
  Object.assign(desk.records, { list: listSlowly });
  const input = { error: 'RARE', pageSize: 1 };
  const { deadLetters, remarks, nextPageToken: pageToken } = await ask<Page>('dead-letters list', input);
  assert.deepEqual(deadLetters, []);
  assert.match(String(remarks), /stopped searching/);
  assert.equal((await ask<Page>('dead-letters list', { ...input, pageToken })).deadLetters.length, 1);
});

test('a list by value names a dead letter whose stored message is incomplete', async () => {
  const world = deskWorld();
  const { ask, desk } = world;
  await world.publish('dead', '{"customer":17}');
  Object.assign(desk.records, { bytes: async () => undefined });
  const { deadLetters, remarks } = await ask<Page>('dead-letters list', { where: 'body:/customer=17' });
  assert.deepEqual(deadLetters, []);
  assert.match(String(remarks), /unreadable or only similar, such as \w{24}/);
});
