import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { codeOf, PermanentError, TransientError } from '../core/errors.ts';
import type { Handler } from '../core/handler.ts';
import type { Message } from '../core/message.ts';
import { ack, deadLetter, retry } from '../core/outcome.ts';
import { encodeMessage } from '../core/stored-message.ts';
import { aContext, aMessage } from '../fixtures/deliveries.ts';
import { heldAs, patchOf } from '../fixtures/stream-samples.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { eraseNumber } from './erase.ts';
import { orderedDelivery } from './in-order.ts';
import { memoryStreams } from './memory.ts';
import type { StreamOptions } from './stream/options.ts';
import { contentHash } from './stream/stored-form.ts';
import { newStreamState, type StreamFields } from './stream/stream-state.ts';
import type { StreamChange } from './stream/stream-store.ts';

const REF = { consumer: 'consumer', source: 'projects/p/subscriptions/s', key: 'k' };

const messageOf = (number: number, data = `${number}`, attributes = {}): Message =>
  aMessage(data, {
    data: Buffer.from(data),
    attributes: { sequenceKey: REF.key, sequence: `${number}`, ...attributes },
  });
const numbered = (number: number, data?: string) => ({ number, hash: contentHash(messageOf(number, data)) });
const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from + 1 }, (_, index) => from + index);

function world(options: StreamOptions = {}) {
  const clock = virtualClock();
  const store = memoryStreams({ clock });
  const streams = orderedDelivery(store, { clock, ...options });
  const ran: string[] = [];
  const handler: Handler = async ({ data }) => {
    const text = String(data);
    if (text === 'secret poison') return deadLetter(new PermanentError('BAD', text));
    if (text === 'secret failure') return retry(new Error(text));
    if (text === 'slow') await sleep(clock, 5_000);
    ran.push(text);
    return ack();
  };
  const send = async (...message: Parameters<typeof messageOf>): Promise<string> => {
    const outcome = await streams.middleware(handler)(messageOf(...message), aContext(clock));
    return outcome.kind === 'ack' ? 'ack' : codeOf(outcome.error);
  };
  const sweep = streams.sweep(handler);
  return {
    clock,
    store,
    ran,
    send,
    deliver: (...message: Parameters<typeof messageOf>) => clock.until(send(...message)),
    erase: (number: number, data?: string, mayStart = true) =>
      eraseNumber(store, REF, numbered(number, data), { mayStart }),
    sweepAfter: async (waitMs = 0) => {
      await clock.advance(waitMs);
      await clock.until(sweep(aContext(clock)));
    },
    write: async (fields: StreamFields, documents: Omit<StreamChange, 'patch'> = {}, ref = REF) => {
      const { state = newStreamState(1), version } = await store.read(ref);
      assert.ok(await store.commit(ref, { state, version }, { patch: patchOf(fields), ...documents }));
    },
    inspect: async () => (await streams.inspect(REF)) ?? assert.fail('the stream must exist'),
  };
}

test('erasing the only held message closes the gap, and the stream passes the number in its turn', async () => {
  const { deliver, erase, inspect, ran, store } = world();
  for (const number of [1, 3]) await deliver(number);
  assert.deepEqual([await erase(3), await erase(3)], ['erased', 'erased']);
  assert.deepEqual([store.heldNumbers(REF), (await inspect()).status], [[], 'idle']);
  for (const number of [3, 4, 2, 3]) assert.equal(await deliver(number), 'ack');
  assert.deepEqual([ran, await erase(3)], [['1', '2', '4'], 'erased']);
});

for (const data of ['secret poison', 'secret failure'])
  test(`a stream that has stopped at a ${data} forgets the error and continues`, async () => {
    const { deliver, erase, sweepAfter, ran, store } = world();
    await deliver(1, data);
    await deliver(2);
    assert.match(JSON.stringify(store.stateOf(REF)), /secret/);
    assert.equal(await erase(1, data), 'erased');
    assert.doesNotMatch(JSON.stringify(store.stateOf(REF)), /secret/);
    await sweepAfter();
    assert.deepEqual([ran, store.heldNumbers(REF)], [['2'], []]);
  });

test('a message that has run is passed, and loses the error of its earlier attempt', async () => {
  const { deliver, erase, write, store } = world();
  await deliver(1);
  await write({ lastError: { number: 1, code: 'BAD', text: 'secret' } });
  assert.equal(await erase(1), 'passed');
  assert.doesNotMatch(JSON.stringify(store.stateOf(REF)), /secret/);
});

test('a number that belongs to another message or epoch is taken, and that message still runs', async () => {
  const { deliver, erase, ran, store } = world();
  for (const number of [1, 3]) await deliver(number, `${number}`, { sequenceEpoch: 'new' });
  const otherEpoch = await eraseNumber(store, REF, { ...numbered(3), epoch: 'old' }, { mayStart: true });
  assert.deepEqual([await erase(1, 'other'), await erase(3, 'other'), otherEpoch], Array(3).fill('taken'));
  await deliver(2);
  assert.deepEqual(ran, ['1', '2', '3']);
});

test('without mayStart, a stream that has not started loses only a message that it holds', async () => {
  const { deliver, erase, store } = world({ start: 'lowest' });
  assert.deepEqual([await erase(1, '1', false), store.stateOf(REF)], ['passed', undefined]);
  await deliver(7);
  assert.deepEqual([await erase(1, '1', false), await erase(7, '7', false)], ['passed', 'erased']);
  assert.deepEqual(store.heldNumbers(REF), []);
});

test('another message under an erased number runs before its turn has passed, and is a late arrival after', async () => {
  const { deliver, erase, ran } = world();
  await deliver(1);
  for (const number of [3, 5]) await erase(number);
  await deliver(3, 'other');
  for (const number of [2, 4]) await deliver(number);
  assert.deepEqual(ran, ['1', '2', 'other', '4']);
  assert.deepEqual(
    [await deliver(5, 'other'), await deliver(3), await deliver(5)],
    ['LATE_ARRIVAL', 'ack', 'ack'],
  );
});

test('another message under an erased number runs if it waits for the running batch', async () => {
  const { clock, send, erase, ran } = world();
  await erase(2);
  await clock.until(Promise.all([send(1, 'slow'), sleep(clock, 4_500).then(() => send(2, 'other'))]));
  assert.deepEqual(ran, ['slow', 'other']);
});

test('a copy with the same dedupId and other attributes is acknowledged', async () => {
  const { deliver, ran, store } = world();
  const attributes = { dedupId: 'id', span: 'a' };
  await deliver(2, '2', attributes);
  await eraseNumber(
    store,
    REF,
    { number: 2, hash: contentHash(messageOf(2, '2', attributes)) },
    { mayStart: false },
  );
  await deliver(2, '2', { ...attributes, span: 'b' });
  await deliver(1);
  assert.deepEqual([await deliver(2, '2', { ...attributes, span: 'c' }), ran], ['ack', ['1']]);
});

test('a live batch makes its number busy, and an expired lease does not', async () => {
  const { clock, deliver, erase, write, sweepAfter, ran } = world();
  for (const number of [2, 3]) await deliver(number);
  await write({ lease: { owner: 'crashed', lengthMs: 60_000, to: 3 }, readyAt: clock.now() + 60_000 });
  await assert.rejects(erase(2), { code: 'STREAM_BUSY' });
  assert.equal(await erase(4), 'erased');
  await clock.until(sleep(clock, 60_000));
  assert.deepEqual([await erase(2), await erase(1)], ['erased', 'erased']);
  await sweepAfter();
  await deliver(5);
  assert.deepEqual(ran, ['3', '5']);
});

test('a frozen process cannot record a batch after an erasure has removed one of its messages', async () => {
  const { clock, send, deliver, erase, sweepAfter, inspect, ran } = world();
  await deliver(2, 'slow');
  await deliver(3);
  const running = send(1);
  await clock.advance(1_000);
  clock.suspend(3_600_000);
  assert.equal(await erase(2, 'slow'), 'erased');
  await clock.until(running);
  await deliver(1);
  await sweepAfter(60_000);
  const { status, last, held, counted } = await inspect();
  assert.deepEqual([status, last, held, counted, ran.at(-1)], ['idle', 3, 0, undefined, '3']);
});

const COUNTER = { read: async () => ({ next: 500_000, epoch: 'e' }) };
const STARTS: readonly Readonly<[string, StreamOptions, erased: number[], sent: number[], waitMs: number]>[] =
  [
    ['at 1', {}, [1], [2], 0],
    ['at 0, without number 0', { start: 0 }, [0], [1], 0],
    ['at 0, without number 1', { start: 0 }, [1], [0, 2], 0],
    ['at 1,000', { start: 1_000 }, [1, 1_000], [1_001], 0],
    ['at the lowest number', { start: 'lowest' }, [500_000, 500_003], [500_002, 500_004], 600_000],
    ['at its counter', { start: COUNTER }, [499_998, 500_000], [499_999, 500_001], 600_000],
  ];
for (const [name, options, erased, sent, waitMs] of STARTS)
  test(`a stream that an erasure has created still starts ${name}`, async () => {
    const { deliver, erase, sweepAfter, inspect, ran } = world(options);
    for (const number of erased) assert.equal(await erase(number), 'erased');
    await sweepAfter();
    for (const number of [...sent, ...erased]) assert.equal(await deliver(number), 'ack');
    await sweepAfter(waitMs);
    assert.deepEqual([ran, (await inspect()).status], [sent.map(String), 'idle']);
  });

test('a gap ends before an erased number, so a repair never asks for it', async () => {
  const asked: unknown[] = [];
  const republish = async (_key: string, numbers: unknown) => (asked.push(numbers), []);
  const { deliver, erase, sweepAfter, inspect, ran } = world({
    onGap: 'skip',
    gap: { repair: { republish } },
  });
  for (const number of [1, 5]) await deliver(number);
  await erase(3);
  assert.deepEqual((await inspect()).gap, { from: 2, to: 2 });
  for (const waitMs of [600_000, 600_000]) await sweepAfter(waitMs);
  assert.deepEqual(asked, [
    { from: 2, to: 2 },
    { from: 4, to: 4 },
  ]);
  assert.deepEqual([ran, await deliver(3), await deliver(2)], [['1', '5'], 'ack', 'LATE_ARRIVAL']);
});

test('the sweep continues a stream that 0.16.0 has left at an erased number', async () => {
  const { deliver, erase, write, sweepAfter, ran } = world();
  for (const number of [1, 4]) await deliver(number);
  await erase(3);
  await write({ last: 2, gapAt: 2 });
  for (const waitMs of [86_400_000, 60_000]) await sweepAfter(waitMs);
  assert.deepEqual(ran, ['1', '4']);
});

test('a stream that 0.16.0 has left at an erased number continues with its next message, after any number of gaps', async () => {
  const { clock, deliver, erase, write, sweepAfter, ran } = world();
  for (const key of range(1, 30))
    await write(
      { held: 1, waitingSince: clock.now() - 1, gapAt: 0 },
      { create: [heldAs(2)] },
      { ...REF, key: `${key}` },
    );
  for (const number of [1, 4]) await deliver(number);
  await erase(3);
  await write({ last: 2, gapAt: 2 });
  await deliver(5);
  await sweepAfter(60_000);
  assert.deepEqual(ran, ['1', '4', '5']);
});

test('a copy that an older release has held does not run', async () => {
  const { deliver, erase, write, ran, store } = world();
  await erase(2);
  await write(
    { held: 1 },
    { create: [{ ...heldAs(2), ...numbered(2), message: encodeMessage(messageOf(2)) }] },
  );
  for (const number of [3, 1]) await deliver(number);
  assert.deepEqual([ran, store.heldNumbers(REF)], [['1', '3'], []]);
});

test('passed numbers leave the document, and their copies are still acknowledged', async () => {
  const { deliver, erase, store, ran } = world();
  const odd = range(0, 399).map((index) => 2 * index + 1);
  for (const number of odd) await erase(number + 1);
  for (const number of odd) await deliver(number);
  assert.deepEqual([store.stateOf(REF)?.erased, store.stateOf(REF)?.last], [[], 800]);
  for (const number of range(1, 800)) assert.equal(await deliver(number), 'ack');
  assert.deepEqual(
    [ran, await erase(2), await deliver(2, 'other')],
    [odd.map(String), 'erased', 'LATE_ARRIVAL'],
  );
});

test('a stream rejects more than 10,000 waiting erased numbers, until it has continued', async () => {
  const { deliver, erase, write } = world();
  await write({ erased: range(1, 9_999).map((index) => ({ number: 2 * index, hashes: ['receipt'] })) });
  assert.equal(await erase(30_000), 'erased');
  await assert.rejects(erase(30_002), { code: 'TOO_MANY_ERASED' });
  await deliver(1);
  assert.equal(await erase(30_002), 'erased');
});

const NUMBERS = range(1, 20);

/** Three processes get shuffled deliveries and copies, their handler is slow and fails, and erasures come at any time. */
async function runHistory(seed: number): Promise<Readonly<{ erased: number; busy: number; others: number }>> {
  let state = seed * 7_919;
  const random = (): number => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
  const clock = virtualClock();
  const store = memoryStreams({ clock });
  const processes = [1, 2, 3].map(() => orderedDelivery(store, { clock }));
  const anyProcess = () => processes[Math.floor(random() * processes.length)] ?? assert.fail();
  const erased = new Set<number>();
  const acknowledgedOthers = new Set<number>();
  const done: string[] = [];
  const faults: string[] = [];
  let busy = 0;
  const handler: Handler = async ({ data }) => {
    if (erased.has(Number(data))) faults.push(`${String(data)} started after its erasure`);
    await sleep(clock, random() * 1_500);
    if (random() < 0.15) return retry(new TransientError('DOWN', 'The target is down.'));
    done.push(String(data));
    return ack();
  };
  const deliver = async (number: number, data?: string): Promise<void> => {
    await sleep(clock, random() * 20_000);
    const outcome = await anyProcess().middleware(handler)(messageOf(number, data), aContext(clock));
    if (outcome.kind === 'retry') return deliver(number, data);
    if (outcome.kind === 'ack' && data !== undefined) acknowledgedOthers.add(number);
    if (outcome.kind === 'deadLetter' && data === undefined) faults.push(`${number} became a dead letter`);
  };
  const erase = async (number: number): Promise<void> => {
    await sleep(clock, random() * 25_000);
    const result = await eraseNumber(store, REF, numbered(number), { mayStart: true }).catch(codeOf);
    if (result === 'STREAM_BUSY') {
      busy += 1;
      return erase(number);
    }
    if (result === 'passed') return;
    assert.equal(result, 'erased', `seed ${seed}`);
    erased.add(number);
    if (random() < 0.3) await deliver(number, `other ${number}`);
  };
  const sweep = async (): Promise<void> => {
    for (let round = 0; round < 40; round += 1) {
      await sleep(clock, 10_000);
      await anyProcess().sweep(handler)(aContext(clock));
    }
  };
  const chosen = NUMBERS.filter(() => random() < 0.4);
  // Half of the chosen numbers never arrive, like an erased outbox row.
  const sent = NUMBERS.filter((number) => !chosen.includes(number) || random() < 0.5);
  const deliveries = [...sent, ...sent.filter(() => random() < 0.3)].map((number) => deliver(number));
  await clock.until(Promise.all([sweep(), ...deliveries, ...chosen.map(erase)]));

  const expected = NUMBERS.flatMap((number) => {
    if (acknowledgedOthers.has(number)) return `other ${number}`;
    return erased.has(number) ? [] : `${number}`;
  });
  assert.deepEqual([faults, done], [[], expected], `seed ${seed}`);
  const { status, last, held, counted } = (await anyProcess().inspect(REF)) ?? assert.fail();
  assert.deepEqual([status, last, held, counted], ['idle', NUMBERS.length, 0, undefined], `seed ${seed}`);
  return { erased: erased.size, busy, others: acknowledgedOthers.size };
}

test('an erased message never starts, and every other acknowledged message runs once and in order', async () => {
  const results = [];
  for (const seed of range(1, 200)) results.push(await runHistory(seed));
  for (const name of ['erased', 'busy', 'others'] as const)
    assert.ok(
      results.some((result) => result[name] > 0),
      `some history must count ${name}`,
    );
});
