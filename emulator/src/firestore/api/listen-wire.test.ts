import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, describe, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { until } from '../../until.ts';
import { type Answer, type TestBed, testBed } from '../testing.ts';
import { summarizeResponse, type RawListen, rawListen } from '../testing-listen.ts';

const INVALID_ARGUMENT = 3;
const database = 'projects/p/databases/d';
const root = `${database}/documents`;
const name = (path: string): string => `${root}/${path}`;
const documents = (targetId: number, ...paths: string[]) => ({
  addTarget: { targetId, documents: { documents: paths.map(name) } },
});
const query = (targetId: number, more: object = {}, target: object = {}) => ({
  addTarget: {
    targetId,
    query: { parent: root, structuredQuery: { from: [{ collectionId: 'rows' }], ...more } },
    ...target,
  },
});

describe('the Listen stream sends updates for each of its targets and rejects invalid requests', () => {
  let bed: TestBed;
  let stream: RawListen;
  before(async () => {
    bed = await testBed();
  });
  after(() => bed.close());
  beforeEach(() => {
    bed.server.clear();
    stream = rawListen(bed.server.address, database);
  });
  afterEach(async () => {
    stream.close();
    await until(() => bed.server.stats().listeners === 0);
  });

  const commit = (...writes: object[]) => bed.call('Commit', { database, writes });
  const set = (path: string, n: number) => ({
    update: { name: name(path), fields: { n: { integerValue: n } } },
  });
  const remove = (path: string) => ({ delete: name(path) });
  const snapshot = async (): Promise<string[]> => (await stream.snapshot()).map(summarizeResponse);
  const readTimes = (): number[] =>
    stream.answers.flatMap((answer) => {
      const time = (answer['targetChange'] as Answer | undefined)?.['readTime'] as
        | { seconds: string; nanos: number }
        | null
        | undefined;
      return time ? [Number(time.seconds) * 1e6 + time.nanos / 1e3] : [];
    });

  test("while a Listen target's index is being built, later requests on the same stream wait", async (t) => {
    const [createTime, updateTime] = ['2020-01-01T00:00:00Z', '2020-01-01T00:00:00Z'];
    const rows = Array.from({ length: 1_000 }, (_, i) => ({
      name: name(`rows/${i}`),
      createTime,
      updateTime,
    }));
    bed.server.load({ databases: [{ name: database, documents: rows }] });
    stream.close();
    stream = rawListen(bed.server.address, database);
    // The mocked timer makes each step take a millisecond, so the build spans many event loop turns on any machine.
    let now = performance.now();
    t.mock.method(performance, 'now', () => ++now);
    stream.send(query(1, { limit: { value: 1 } }));
    stream.send({ removeTarget: 1 });
    stream.end();
    while (bed.server.inFlight() === 0 && stream.answers.length === 0) await nextTurn();
    assert.equal(bed.server.inFlight(), 1);
    await stream.ended;
    assert.deepEqual(stream.answers.map(summarizeResponse), [
      'ADD 1',
      'change 1 rows/0',
      'CURRENT 1',
      'NO_CHANGE',
      'REMOVE 1',
    ]);
    assert.equal(bed.server.inFlight(), 0);
  });

  test('Listen sends separate updates for each target of a stream, all at the same read time', async () => {
    await commit(set('rows/a', 1));
    stream.send(documents(7, 'rows/a', 'rows/none', 'rows/a'));
    assert.deepEqual(await snapshot(), [
      'ADD 7',
      'change 7 rows/a',
      'delete 7 rows/none',
      'CURRENT 7',
      'NO_CHANGE',
    ]);
    stream.send(query(8));
    assert.deepEqual(await snapshot(), ['ADD 8', 'change 8 rows/a', 'CURRENT 8', 'NO_CHANGE']);
    await commit(set('rows/a', 2), set('rows/b', 3));
    assert.deepEqual(await snapshot(), [
      'change 7 rows/a',
      'change 8 rows/a',
      'change 8 rows/b',
      'NO_CHANGE',
    ]);
    await commit(remove('rows/a'));
    assert.deepEqual(await snapshot(), ['delete 7 rows/a', 'delete 8 rows/a', 'NO_CHANGE']);
    const times = readTimes();
    assert.deepEqual(
      times,
      [...times].sort((a, b) => a - b),
    );
    const last = stream.answers.at(-1)?.['targetChange'] as Answer;
    assert.ok((last['resumeToken'] as Buffer).length > 0);
  });

  test('sends `remove` for a document that left the target and `delete` for a deleted document', async () => {
    await commit(set('rows/a', 1), set('rows/b', 2));
    stream.send(query(1, { orderBy: [{ field: { fieldPath: 'n' } }], limit: { value: 1 } }));
    await stream.snapshot();
    await commit(set('rows/c', 0));
    assert.deepEqual(await snapshot(), ['remove 1 rows/a', 'change 1 rows/c', 'NO_CHANGE']);
    await commit(remove('rows/c'));
    assert.deepEqual(await snapshot(), ['delete 1 rows/c', 'change 1 rows/a', 'NO_CHANGE']);
  });

  test('a removed target gets no more updates and its ID can be reused', async () => {
    stream.send(query(1));
    stream.send(documents(2, 'rows/a'));
    await stream.snapshot();
    await stream.snapshot();
    stream.send({ removeTarget: 1 });
    await stream.until('REMOVE 1');
    await commit(set('rows/a', 1));
    assert.deepEqual(await snapshot(), ['REMOVE 1', 'change 2 rows/a', 'NO_CHANGE']);
    stream.send(documents(1, 'rows/b'));
    assert.deepEqual(await snapshot(), ['ADD 1', 'delete 1 rows/b', 'CURRENT 1', 'NO_CHANGE']);
    assert.equal(bed.server.stats().listeners, 2);
  });

  test('a Listen target with `once: true` is removed after its first complete snapshot', async () => {
    stream.send(query(1, {}, { once: true }));
    assert.deepEqual(await snapshot(), ['ADD 1', 'CURRENT 1', 'NO_CHANGE']);
    stream.send(query(2));
    assert.deepEqual(await snapshot(), ['REMOVE 1', 'ADD 2', 'CURRENT 2', 'NO_CHANGE']);
  });

  test('a resumed target is reset and all its documents are sent again', async () => {
    await commit(set('rows/a', 1));
    stream.send(query(1));
    const first = (await stream.snapshot()).at(-1)?.['targetChange'] as Answer;
    stream.send({ removeTarget: 1 });
    const whole = ['ADD 1', 'RESET 1', 'change 1 rows/a', 'CURRENT 1', 'NO_CHANGE'];
    stream.send(query(1, {}, { resumeToken: first['resumeToken'] }));
    assert.deepEqual(await snapshot(), ['REMOVE 1', ...whole]);
    stream.send({ removeTarget: 1 });
    stream.send(query(1, {}, { readTime: first['readTime'] }));
    assert.deepEqual(await snapshot(), ['REMOVE 1', ...whole]);
  });

  test('the server assigns an ID to a target with ID 0 and then rejects explicit IDs', async () => {
    stream.send(query(0));
    assert.equal((await snapshot())[0], 'ADD 1');
    stream.send(query(0));
    assert.equal((await snapshot())[0], 'ADD 2');
    stream.send(query(9));
    stream.send(query(0));
    assert.deepEqual((await snapshot()).slice(0, 2), ['REMOVE 9', 'ADD 3']);
  });

  test('an invalid target is removed with an error while the other targets keep receiving updates', async () => {
    stream.send(query(1));
    await stream.snapshot();
    stream.send(query(2, { limit: { value: -1 } }));
    stream.send(documents(3));
    stream.send({ addTarget: { targetId: 4 } });
    stream.send(documents(5, 'rows'));
    await stream.until('REMOVE 5');
    await commit(set('rows/a', 1));
    const answers = await stream.snapshot();
    assert.deepEqual(answers.map(summarizeResponse), [
      'REMOVE 2',
      'REMOVE 3',
      'REMOVE 4',
      'REMOVE 5',
      'change 1 rows/a',
      'NO_CHANGE',
    ]);
    const [first] = answers.map((answer) => answer['targetChange'] as Answer & { cause: Answer });
    const cause = first?.cause ?? {};
    assert.equal(cause['code'], INVALID_ARGUMENT);
    assert.match(String(cause['message']), /limit is -1/);
  });

  for (const [what, request] of Object.entries({
    'a target ID twice': query(1),
    'a negative target ID': query(-1),
    'another database': { ...query(2), database: 'projects/p/databases/other' },
    'neither a target nor a removal': {},
  })) {
    test(`the stream fails with INVALID_ARGUMENT for a request with ${what}`, async () => {
      stream.send(query(1));
      await stream.snapshot();
      stream.send(request);
      assert.equal((await stream.ended)?.code, INVALID_ARGUMENT);
      assert.equal(bed.server.stats().listeners, 0);
    });
  }

  test('the stream ends without an error when the client half-closes it', async () => {
    stream.send(query(1));
    await stream.snapshot();
    stream.end();
    assert.equal(await stream.ended, undefined);
    assert.equal(bed.server.stats().listeners, 0);
  });

  test('the stream ends with an error when the server closes', async () => {
    const other = await testBed();
    const far = rawListen(other.server.address, database);
    try {
      far.send(query(1));
      await far.snapshot();
      assert.equal(other.server.stats().listeners, 1);
      await other.server.close();
      assert.notEqual(await far.ended, undefined);
      assert.equal(other.server.stats().listeners, 0);
    } finally {
      far.close();
      await other.close();
    }
  });

  test('a slow client skips intermediate versions and gets the latest version when it resumes reading', async () => {
    await commit(set('rows/a', 0));
    stream.send(query(1));
    await stream.snapshot();
    stream.pause();
    const filler = { stringValue: 'x'.repeat(200_000) };
    for (let n = 1; n <= 40; n++) {
      await commit({ update: { name: name('rows/a'), fields: { n: { integerValue: n }, filler } } });
    }
    stream.resume();
    const isLast = (answers: readonly Answer[]): boolean =>
      answers.some((answer) =>
        JSON.stringify(answer['documentChange'] ?? {}).includes('"integerValue":"40"'),
      );
    for (let i = 0; i < 40 && !isLast(stream.answers); i++) await stream.snapshot();
    assert.ok(isLast(stream.answers));
    const sent = stream.answers.filter((answer) => summarizeResponse(answer) === 'change 1 rows/a').length;
    assert.ok(sent < 40, `it got ${sent} versions of 41`);
  });
});
