import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jsonLog, silent } from '../core/log.ts';
import { orderedDelivery } from '../order/index.ts';
import { memoryStreams } from '../order/memory.ts';
import { ack } from '../core/outcome.ts';
import { memoryPayloads } from '../payload/memory.ts';
import { aContext, aMessage } from '../fixtures/deliveries.ts';
import { virtualClock } from '../testing/index.ts';
import { bytesInFlight, payloadsThatFit } from './bytes-in-flight.ts';
import { bytesFor } from '../core/memory-limit.ts';

const room = (limit: number, lines?: string[]) =>
  bytesInFlight({
    limit,
    clock: virtualClock(),
    log: lines === undefined ? silent : jsonLog((line) => lines.push(line)),
    capability: 'delivery',
  });

/**
 * Starts a request that tries to reserve each of the sizes in `bytes`. The request keeps its reservations until the
 * test calls `end`.
 */
function request(of: ReturnType<typeof room>, ...bytes: number[]) {
  let end = (): void => undefined;
  const held = new Promise<void>((resolve) => (end = resolve));
  const took: boolean[] = [];
  const done = of.during(async () => {
    for (const each of bytes) took.push(of.take(each));
    await held;
  });
  return {
    took,
    async end() {
      end();
      await done;
    },
  };
}

test('bytesInFlight rejects a reservation above its limit, and accepts it after another request ends', async () => {
  const of = room(100);
  const [first, second] = [request(of, 60), request(of, 40)];
  assert.deepEqual([first.took, second.took, request(of, 1).took], [[true], [true], [false]]);
  await first.end();
  assert.deepEqual([request(of, 60).took, request(of, 1).took], [[true], [false]]);
});

test('bytesInFlight lets a lone request exceed the byte limit, and rejects others until it ends', async () => {
  const of = room(100);
  const large = request(of, 90, 90);
  assert.deepEqual([large.took, request(of, 1).took], [[true, true], [false]]);
  await large.end();
  assert.deepEqual(request(of, 1).took, [true]);
});

test("bytesInFlight frees a request's bytes when it ends, even if one of its reservations was rejected", async () => {
  const of = room(100);
  const other = request(of, 50);
  const parts = request(of, 40, 40);
  assert.deepEqual(parts.took, [true, false]);
  await parts.end();
  assert.deepEqual(request(of, 50).took, [true]);
  await other.end();
});

test('a request that throws releases its reserved bytes', async () => {
  const of = room(100);
  const failing = of.during(async () => {
    of.take(100);
    throw new Error('no');
  });
  await assert.rejects(failing, /no/);
  const [whole, more] = [request(of, 100), request(of, 1)];
  assert.deepEqual([whole.took, more.took], [[true], [false]]);
});

test('a burst of rejected requests logs a single memory_full line', () => {
  const lines: string[] = [];
  const of = room(10, lines);
  request(of, 10);
  for (let left = 5; left > 0; left -= 1) request(of, 10);
  assert.equal(lines.length, 1);
  assert.match(lines[0] ?? '', /"event":"memory_full","bytes":10,"inFlightBytes":10,"acceptedBytes":10/);
});

test('payloadsThatFit rejects with MEMORY_FULL until the payload fits in the byte limit', async () => {
  const payloads = memoryPayloads({ clock: virtualClock() });
  const ref = await payloads.put('owner', Buffer.alloc(50), 0);
  const of = room(100);
  const fits = payloadsThatFit(payloads, of);
  const other = request(of, 60);
  await assert.rejects(
    of.during(() => fits.get(ref)),
    { code: 'MEMORY_FULL' },
  );
  await other.end();
  assert.equal((await of.during(() => fits.get(ref))).length, 50);
});

test('bytesFor allows 70 MiB in flight with 512 MiB of memory, and 14 MiB with 128 MiB', () => {
  const mebibyte = 1_048_576;
  assert.equal(Math.floor(bytesFor(512 * mebibyte) / mebibyte), 70);
  assert.equal(bytesFor(128 * mebibyte), 14 * mebibyte);
});

/**
 * Delivers the messages 2, 3 and 4 of a stream, of 2 MiB each, and then message 1, which releases them. For each
 * handler run, returns whether a concurrent one-byte request fit within `limit`.
 */
async function fitsBesideHeld(limit: number): Promise<boolean[]> {
  const clock = virtualClock();
  const of = room(limit);
  const payloads = payloadsThatFit(memoryPayloads({ clock }), of);
  const fitted: boolean[] = [];
  const handle = orderedDelivery(memoryStreams({ clock }), { clock, payloads }).middleware(async () => {
    fitted.push(await of.during(async () => of.take(1)));
    return ack();
  });
  for (const sequence of ['2', '3', '4', '1']) {
    const message = {
      ...aMessage(sequence),
      attributes: { sequenceKey: 'k', sequence },
      data: Buffer.alloc(2 << 20),
    };
    await clock.until(of.during(async () => of.take(1) && handle(message, aContext(clock))));
  }
  assert.deepEqual([request(of, 1).took, request(of, limit - 1, 1).took], [[true], [true, false]]);
  return fitted;
}

test('bytesInFlight frees the payload bytes of a stored out-of-order message after its handler has run', async () => {
  assert.deepEqual(await fitsBesideHeld(3 << 20), [true, true, true, true]);
});

test('a stored out-of-order message above the byte limit runs alone, and blocks new requests meanwhile', async () => {
  assert.deepEqual(await fitsBesideHeld(100), [true, false, false, false]);
});

test('bytesInFlight.take reserves no bytes if it is called after its request has ended', async () => {
  const of = room(100);
  const ended = Promise.withResolvers<void>();
  const { late } = await of.during(async () => ({ late: ended.promise.then(() => of.take(100)) }));
  ended.resolve();
  await late;
  assert.deepEqual(request(of, 1).took, [true]);
});
