import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { readClocks, sleep } from '#shared/core/clock.ts';
import { codeOf, storeUnavailable } from '#shared/core/errors.ts';
import { compose } from '#shared/core/compose.ts';
import { silent } from '#shared/core/log.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { virtualClock } from '#shared/testing/index.ts';
import type { ClaimStore } from '#shared/dedup/claim-store.ts';
import { claimed, request } from '#shared/contracts/dedup/store.ts';
import { deadlineSignal } from '#shared/async/deadline-signal.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { documentClaims } from '#shared/dedup/document-claims.ts';
import { aContext, aMessage } from '#shared/fixtures/deliveries.ts';
import type { NetworkFault } from '#shared/testing/engine/faults.ts';
import { faultyDocuments } from './fixture.ts';
import { holdLease } from '#shared/dedup/lease.ts';
import { memoryClaims, memoryDocuments } from '#shared/dedup/memory.ts';

const LEASE_MS = 30_000;

/** Starts a lease at time 0, on a store whose renewal responses the test controls. */
async function lease(renewal?: (inner: ClaimStore) => ClaimStore['renew'], deliveryDeadline = 600_000) {
  const clock = virtualClock();
  const inner = memoryClaims({ clock });
  const sentAt: number[] = [];
  const renew = renewal?.(inner) ?? inner.renew;
  const store: ClaimStore = {
    ...inner,
    renew: (held, nonce) => {
      sentAt.push(clock.monotonic());
      return renew(held, nonce);
    },
  };
  const start = readClocks(clock);
  const { held } = await claimed(store, request({ leaseMs: LEASE_MS }));
  const parent = new AbortController();
  const options = { held, sentAt: start, deliveryDeadline, parent: parent.signal, log: silent };
  return { clock, store, sentAt, parent, ...holdLease(store, clock, options) };
}

describe("the heartbeat renews a claim's lease, and aborts its signal if the lease is lost", () => {
  test('the heartbeat renews a lease at every third of its duration, until it is stopped', async () => {
    const { clock, sentAt, signal, isLost, stop } = await lease();
    await clock.advance(95_000);
    assert.deepEqual(sentAt, [10_000, 20_000, 30_000, 40_000, 50_000, 60_000, 70_000, 80_000, 90_000]);
    assert.deepEqual([signal.aborted, isLost()], [false, false]);
    await stop();
    assert.equal(clock.pending(), 0);
  });

  test('the heartbeat stops at the delivery deadline, and aborts the signal with DELIVERY_TIMED_OUT', async () => {
    const { clock, sentAt, signal, isLost, stop } = await lease(undefined, 25_000);
    await clock.advance(60_000);
    assert.deepEqual(sentAt, [10_000, 20_000]);
    assert.equal(codeOf(signal.reason), 'DELIVERY_TIMED_OUT');
    await stop();
    assert.equal(isLost(), true, 'by now the lease is over too');
  });

  test('a lease is lost without a renewal if the machine was suspended until its expiry', async () => {
    const { clock, sentAt, signal, isLost, stop } = await lease();
    await clock.advance(12_000);
    clock.suspend(LEASE_MS - 2_001);
    assert.equal(isLost(), false, 'a second and a little is left of the renewal at 10 s');
    clock.suspend(1);
    assert.deepEqual([isLost(), signal.aborted, codeOf(signal.reason)], [true, true, 'LEASE_LOST']);
    await clock.advance(60_000);
    assert.deepEqual(sentAt, [10_000]);
    await stop();
  });

  test('if a lease expires while the machine is suspended, abort listeners run at the next heartbeat', async () => {
    const { clock, signal, stop } = await lease();
    let toldAt: number | undefined;
    signal.addEventListener('abort', () => (toldAt = clock.monotonic()));
    await clock.advance(1_000);
    clock.suspend(3_600_000);
    await clock.advance(60_000);
    assert.equal(toldAt, 10_000);
    await stop();
  });

  test('a lease is kept if the wall clock jumps back, or forward by less than the lease duration', async () => {
    const { clock, sentAt, signal, isLost, stop } = await lease();
    for (const jumpMs of [-3_600_000, LEASE_MS - 10_001, -1]) {
      clock.suspend(jumpMs);
      await clock.advance(10_000);
      assert.deepEqual([isLost(), signal.aborted], [false, false], String(jumpMs));
    }
    assert.equal(sentAt.length, 3);
    await stop();
  });

  test('the heartbeat sends one renewal at a time, and stop() waits for a renewal in flight', async () => {
    let inFlight = 0;
    let most = 0;
    const { clock, stop } = await lease((inner) => async (held, nonce) => {
      inFlight += 1;
      most = Math.max(most, inFlight);
      await sleep(clock, 4_000);
      inFlight -= 1;
      return inner.renew(held, nonce);
    });
    await clock.advance(31_000);
    assert.deepEqual([most, inFlight], [1, 1]);
    const stopped = stop();
    let isStopped = false;
    void stopped.then(() => (isStopped = true));
    await clock.advance(2_000);
    assert.equal(isStopped, false);
    await clock.advance(2_000);
    assert.equal(isStopped, true);
    assert.deepEqual([most, inFlight], [1, 0]);
  });

  test('if a renewal hangs, the lease is lost when the last confirmed renewal expires', async () => {
    let renewals = 0;
    const { clock, signal, isLost } = await lease((inner) => (held, nonce) => {
      renewals += 1;
      return renewals === 1 ? inner.renew(held, nonce) : new Promise(() => {});
    });
    await clock.advance(39_999);
    assert.equal(signal.aborted, false);
    await clock.advance(1);
    assert.deepEqual([signal.aborted, isLost(), codeOf(signal.reason)], [true, true, 'LEASE_LOST']);
  });

  test('the heartbeat retries a renewal with an unknown outcome after one second', async () => {
    let renewals = 0;
    const { clock, sentAt, signal, stop } = await lease((inner) => (held, nonce) => {
      renewals += 1;
      return renewals <= 3 ? Promise.reject(storeUnavailable('lost')) : inner.renew(held, nonce);
    });
    await clock.advance(24_000);
    assert.deepEqual(sentAt, [10_000, 11_000, 12_000, 13_000, 23_000]);
    assert.equal(signal.aborted, false);
    await stop();
  });

  test('a lease is lost as soon as a renewal finds that another delivery took the claim', async () => {
    const { clock, signal, isLost } = await lease(() => async () => ({ kind: 'lost' }));
    await clock.advance(10_000);
    assert.deepEqual([signal.aborted, isLost()], [true, true]);
    assert.equal(clock.pending(), 0);
  });

  test("the heartbeat stops when the delivery's signal aborts, and passes on the abort reason", async () => {
    const { clock, sentAt, parent, signal, isLost } = await lease();
    parent.abort(new Error('closing'));
    assert.deepEqual([signal.aborted, signal.reason.message, isLost()], [true, 'closing', false]);
    await clock.advance(60_000);
    assert.deepEqual(sentAt, []);
  });

  test('if a delivery finds its own late claim while polling, the lease counts from its first attempt', async () => {
    const clock = virtualClock();
    const documents = memoryDocuments({ clock });
    const other = documentClaims(documents, clock, 5_000);
    const message = aMessage('1');
    const failing = compose(async () => {
      await sleep(clock, 3_800);
      return retry(new Error('failed'));
    }, [dedup(other, { clock })]);
    const first = failing(message, aContext(clock));
    // The second delivery's first claim request reaches the store late, at 4 s, just after the first delivery releases
    // the key. When the second delivery polls at 5.75 s, it finds its own claim.
    const late: NetworkFault = { kind: 'late copy', byMs: 4_000 };
    const faulty = faultyDocuments(documents, clock, ({ number, detail }) => {
      if (number === 1) return late;
      return detail === 'renewal' ? { kind: 'refused' } : undefined;
    });
    let [startedAt, abortedAt] = [0, 0];
    const waiting = compose(
      async (_message, { signal }) => {
        startedAt = clock.monotonic();
        await sleep(clock, 50_000, signal);
        abortedAt = clock.monotonic();
        return ack();
      },
      [dedup(documentClaims(faulty, clock, 5_000), { clock })],
    );
    await clock.until(Promise.all([first, waiting(message, aContext(clock))]));
    assert.deepEqual([startedAt, abortedAt], [5_750, 30_000]);
  });
});

describe('deadlineSignal aborts at a deadline that can be moved until it has passed', () => {
  const start = (deadline: number) => {
    const clock = virtualClock();
    const parent = new AbortController();
    return { clock, ...deadlineSignal(clock, parent.signal, deadline, () => new Error('late')) };
  };

  test('deadlineSignal calls abort listeners at the deadline that moveTo last set', async () => {
    const { clock, signal, moveTo } = start(1_000);
    let toldAt = 0;
    signal.addEventListener('abort', () => (toldAt = clock.monotonic()));
    moveTo(3_000);
    await clock.advance(5_000);
    assert.equal(toldAt, 3_000);
  });

  test('deadlineSignal stays aborted if its deadline is moved after it has passed', async () => {
    const { clock, signal, moveTo } = start(1_000);
    await clock.advance(1_000);
    moveTo(9_000);
    assert.equal(signal.aborted, true);
  });

  test('deadlineSignal creates its AbortSignal and timer only on first use', async () => {
    const clock = virtualClock();
    const parent = new AbortController();
    const make = (deadline: number) =>
      deadlineSignal(clock, parent.signal, deadline, () => new Error('late'));
    const [asked, late, aborted, stale] = [make(5_000), make(1_000), make(9_000), make(1_000)];
    aborted.abort(new Error('lost'));
    assert.equal(clock.pending(), 0, 'no timer for a signal that was not asked for');
    assert.equal(asked.signal, asked.signal);
    assert.equal(clock.pending(), 1);
    await clock.advance(2_000);
    stale.moveTo(9_000);
    assert.deepEqual([asked.isAborted(), late.isAborted(), stale.isAborted()], [false, true, true]);
    assert.deepEqual([late.signal.reason.message, aborted.signal.reason.message], ['late', 'lost']);
    const after = make(9_000);
    parent.abort(new Error('closing'));
    assert.equal(after.signal.reason.message, 'closing');
  });

  test('deadlineSignal returns a real AbortSignal that still aborts at the deadline after close()', async () => {
    const { clock, signal, close } = start(1_000);
    assert.ok(signal instanceof AbortSignal);
    assert.equal(signal.reason, undefined);
    signal.throwIfAborted();
    close();
    assert.equal(clock.pending(), 0);
    await clock.advance(1_000);
    assert.throws(() => signal.throwIfAborted(), { message: 'late' });
    assert.equal(AbortSignal.any([signal]).aborted, true);
  });
});

test('a renewal does not extend the lease if the store confirms a nonce that was never sent', async () => {
  const { clock, isLost, stop } = await lease(() => async (held) => ({ kind: 'renewed', held, nonce: 999 }));
  await clock.advance(LEASE_MS);
  assert.equal(isLost(), true);
  await stop();
});

test('resuming a lease that is not paused starts no second heartbeat', async () => {
  const { clock, sentAt, resume, stop } = await lease();
  resume();
  await clock.advance(25_000);
  assert.deepEqual(sentAt, [10_000, 20_000]);
  await stop();
});

test('no handler runs under a lease whose owner is empty, too long or contains a space', async (t) => {
  const clock = virtualClock();
  const handler = t.mock.fn(async () => ack());
  for (const owner of ['', 'x'.repeat(65), 'a b']) {
    const deliver = compose(handler, [dedup(memoryClaims({ clock }), { clock, newId: () => owner })]);
    const outcome = await deliver(aMessage('a'), aContext(clock));
    assert.equal(outcome.kind === 'retry' && codeOf(outcome.error), 'INVALID_OPTION');
  }
  assert.equal(handler.mock.callCount(), 0);
});
