import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { codeOf } from '#shared/core/errors.ts';
import { compose } from '#shared/core/compose.ts';
import type { Handler } from '#shared/core/handler.ts';
import { ack, type Outcome, retry } from '#shared/core/outcome.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { type ClaimDocuments, documentClaims } from '#shared/dedup/document-claims.ts';
import { aContext, aMessage, memoryLog } from '#shared/fixtures/deliveries.ts';
import type { NetworkFault } from '#shared/testing/engine/faults.ts';
import { pausable } from '#shared/testing/engine/pausable.ts';
import { type Call, faultyDocuments, gate } from './fixture.ts';
import { memoryDocuments } from '#shared/dedup/memory.ts';
import type { DedupOptions } from '#shared/dedup/settings.ts';

/** Sets up simulated processes that share one store and one virtual clock. */
function world() {
  const clock = virtualClock();
  const documents = memoryDocuments({ clock });
  /** Starts a process with its own pausable clock and its own faults. */
  const start = (
    handler: Handler,
    options: Partial<DedupOptions> & {
      plan?: (call: Call) => NetworkFault | undefined;
      wrap?: (documents: ClaimDocuments) => ClaimDocuments;
    } = {},
  ) => {
    const { plan = () => undefined, wrap = (same) => same, ...rest } = options;
    const own = pausable(clock);
    const faulty = faultyDocuments(wrap(documents), own, plan);
    let runs = 0;
    const counted: Handler = (message, context) => {
      runs += 1;
      return handler(message, context);
    };
    const deliver = compose(counted, [dedup(documentClaims(faulty, own, 5_000), { clock: own, ...rest })]);
    return { ...own, deliver, calls: faulty.calls, runs: () => runs };
  };
  return { clock, start };
}

const done: Handler = async () => ack();
const codeIn = (outcome: Outcome): string =>
  outcome.kind === 'ack' ? outcome.reason : codeOf(outcome.error);

describe('dedup keeps its guarantees when claim requests are delayed or their replies are lost', () => {
  test('O1: a delayed claim request with different data does not cause a conflict for the original message', async () => {
    const { clock, start } = world();
    const first = start(async () => {
      await sleep(clock, 10_000);
      return retry(new Error('failed'));
    });
    const m0 = aMessage('0', { dedupId: 'd', text: 'A' });
    const failing = first.deliver(m0, aContext(clock));
    const late: NetworkFault = { kind: 'late copy', byMs: 20_000 };
    const other = start(done, { waitBudget: '1s', plan: (call) => (call.number === 1 ? late : undefined) });
    const m1 = await clock.until(other.deliver(aMessage('1', { dedupId: 'd', text: 'B' }), aContext(clock)));
    assert.equal(codeIn(m1), 'IN_PROGRESS_ELSEWHERE');
    await clock.until(failing);
    await clock.advance(11_000);
    const again = start(done);
    assert.equal(codeIn(await clock.until(again.deliver(m0, aContext(clock)))), 'IN_PROGRESS_ELSEWHERE');
    assert.equal(codeIn(await clock.until(again.deliver(m0, aContext(clock)))), 'handled');
    assert.equal(again.runs(), 1);
  });

  test('O2: a renewal whose reply was lost extends the lease from when it was sent, not when it was found', async () => {
    const { clock, start } = world();
    let abortedAt = 0;
    let renewals = 0;
    const { deliver } = start(
      async (_message, { signal }) => {
        signal.addEventListener('abort', () => (abortedAt = clock.monotonic()));
        await sleep(clock, 55_000, signal);
        return retry(new Error('aborted'));
      },
      {
        plan: ({ detail }) => {
          if (detail !== 'renewal') return undefined;
          renewals += 1;
          if (renewals === 1) return { kind: 'reply lost' };
          const isOneThrough = clock.monotonic() >= 23_000 && clock.monotonic() < 24_000;
          return isOneThrough ? undefined : { kind: 'refused' };
        },
      },
    );
    const outcome = await clock.until(deliver(aMessage('1'), aContext(clock)));
    // The lease ends 30 s after the renewal that was sent at 10 s, although the worker learned only at 23 s that this
    // renewal had succeeded.
    assert.equal(abortedAt, 40_000);
    assert.equal(codeIn(outcome), 'LEASE_LOST');
  });

  test("O3: the handler does not start if the claim's response arrives after the lease expired", async () => {
    const { clock, start } = world();
    const { opened, open } = gate();
    const stalled = start(done, {
      wrap: (inner) => ({
        ...inner,
        create: async (key, write) => {
          const written = await inner.create(key, write);
          await opened;
          return written;
        },
      }),
    });
    const outcome = stalled.deliver(aMessage('1'), aContext(clock, { deadline: 600_000 }));
    await clock.advance(0);
    stalled.pause();
    await clock.advance(70_000);
    const other = start(done);
    assert.deepEqual(await other.deliver(aMessage('1'), aContext(clock)), ack());
    await clock.advance(70_000);
    // Delivers the reply before the paused process's overdue timers fire.
    open();
    await clock.advance(0);
    stalled.resume();
    assert.equal(codeIn(await outcome), 'LEASE_LOST');
    assert.equal(stalled.runs(), 0);
    assert.deepEqual(await other.deliver(aMessage('1'), aContext(clock)), ack('duplicate'));
  });

  test('a delivery with too little time left for the handler does not take over an expired claim', async () => {
    for (const [leaseLeftMs, deliveryMs] of [
      [0, 4_999],
      [6_000, 9_000],
    ] as const) {
      const { clock, start } = world();
      const dead = start(() => new Promise(() => {}));
      void dead.deliver(aMessage('1'), aContext(clock));
      await clock.advance(500);
      dead.pause();
      await clock.advance(29_500 - leaseLeftMs);
      const { deliver, calls, runs } = start(done);
      const deadline = clock.monotonic() + deliveryMs;
      const outcome = await clock.until(deliver(aMessage('1'), aContext(clock, { deadline })));
      assert.equal(codeIn(outcome), 'IN_PROGRESS_ELSEWHERE');
      assert.ok(!calls.includes('update claim'), calls.join(', '));
      await clock.advance(leaseLeftMs);
      assert.deepEqual([await deliver(aMessage('1'), aContext(clock)), runs()], [ack(), 1]);
    }
  });

  test('O4: a delivery acks normally if its completion is applied twice after a lost reply', async () => {
    const { clock, start } = world();
    const log = memoryLog();
    const { deliver, runs } = start(done, {
      plan: ({ detail }) => (detail === 'done' ? { kind: 'repeated' } : undefined),
    });
    assert.deepEqual(await deliver(aMessage('1'), aContext(clock, { log })), ack());
    assert.deepEqual(log.events(), [], 'it was not taken for stolen');
    assert.deepEqual(await deliver(aMessage('1'), aContext(clock)), ack('duplicate'));
    assert.equal(runs(), 1);
  });

  test("O6: dedup keeps the claim if the completion's reply is lost, so the handler does not run again", async () => {
    const { clock, start } = world();
    let isDown = false;
    const { deliver, runs, calls } = start(done, {
      plan: ({ detail }) => {
        if (isDown) return { kind: 'refused' };
        isDown = detail === 'done';
        return isDown ? { kind: 'reply lost' } : undefined;
      },
    });
    assert.equal(codeIn(await clock.until(deliver(aMessage('1'), aContext(clock)))), 'STORE_UNAVAILABLE');
    assert.ok(!calls.includes('remove'));
    const other = start(done);
    assert.deepEqual(await other.deliver(aMessage('1'), aContext(clock)), ack('duplicate'));
    assert.deepEqual([runs(), other.runs()], [1, 0]);
  });

  test('a handler that finishes after losing its claim acks and does not overwrite the new claim', async () => {
    const { clock, start } = world();
    const log = memoryLog();
    // This handler ignores its abort signal, and all of its renewals fail.
    const deaf = start(
      async () => {
        await sleep(clock, 40_000);
        return ack();
      },
      { plan: ({ detail }) => (detail === 'renewal' ? { kind: 'refused' } : undefined) },
    );
    const first = deaf.deliver(aMessage('1'), aContext(clock, { log }));
    await clock.advance(30_000);
    const other = start(async () => {
      await sleep(clock, 20_000);
      return retry(new Error('failed'));
    });
    const second = other.deliver(aMessage('1'), aContext(clock));
    assert.deepEqual(await clock.until(first), ack());
    assert.ok(log.events().includes('dedup_stolen'));
    const next = start(done, { waitBudget: '1s' });
    assert.equal(
      codeIn(await clock.until(next.deliver(aMessage('1'), aContext(clock)))),
      'IN_PROGRESS_ELSEWHERE',
    );
    assert.equal((await clock.until(second)).kind, 'retry');
  });

  test('dedup waits for a lease renewal in flight before it marks the message as done', async () => {
    const { clock, start } = world();
    const slow: NetworkFault = { kind: 'none', beforeMs: 4_000 };
    const { deliver, calls } = start(
      async () => {
        await sleep(clock, 11_000);
        return ack();
      },
      { plan: ({ detail }) => (detail === 'renewal' ? slow : undefined) },
    );
    assert.deepEqual(await clock.until(deliver(aMessage('1'), aContext(clock))), ack());
    assert.equal(clock.monotonic(), 14_000);
    assert.deepEqual(calls, ['create claim', 'update renewal', 'update done']);
  });

  test('a claim request that is in flight when the wait budget ends is still awaited and used', async () => {
    const { clock, start } = world();
    const holder = start(async () => {
      await sleep(clock, 1_000);
      return retry(new Error('failed'));
    });
    const first = holder.deliver(aMessage('1'), aContext(clock));
    const slow: NetworkFault = { kind: 'none', beforeMs: 1_000 };
    // This delivery polls the store at 250 ms, 750 ms and 1,750 ms. Its wait budget ends at 2 s, during the last poll.
    const { deliver } = start(done, {
      waitBudget: '2s',
      plan: ({ method }) => (method === 'create' && clock.monotonic() > 1_500 ? slow : undefined),
    });
    const outcomes = await clock.until(Promise.all([first, deliver(aMessage('1'), aContext(clock))]));
    assert.deepEqual(outcomes.map(codeIn), ['Error', 'handled']);
    assert.equal(clock.monotonic(), 2_750);
  });

  test('O9: signal.aborted is true after the lease expires, even before the timer fires', async () => {
    const { clock, start } = world();
    const { opened, open } = gate();
    const seen: boolean[] = [];
    const stalled = start(async (_message, { signal }) => {
      seen.push(signal.aborted);
      await opened;
      seen.push(signal.aborted);
      assert.throws(() => signal.throwIfAborted(), { code: 'LEASE_LOST' });
      return retry(signal.reason);
    });
    const outcome = stalled.deliver(aMessage('1'), aContext(clock, { deadline: 600_000 }));
    await clock.advance(0);
    stalled.pause();
    await clock.advance(30_000);
    open();
    await clock.advance(0);
    assert.deepEqual(seen, [false, true]);
    stalled.resume();
    assert.equal(codeIn(await outcome), 'LEASE_LOST');
  });
});

describe('dedup withstands reported production failures, such as crashes, races and reused message IDs', () => {
  const crashed = async (lease: '30s' | '60s') => {
    const { clock, start } = world();
    const dead = start(() => new Promise(() => {}), { lease, retention: '1d' });
    void dead.deliver(aMessage('1'), aContext(clock));
    await clock.advance(500);
    dead.pause();
    return { clock, start };
  };

  test('B04: after a crash in the handler, a redelivery is retried until the lease expires and then runs', async () => {
    const { clock, start } = await crashed('30s');
    const next = start(done);
    await clock.advance(1_000);
    const early = await clock.until(next.deliver(aMessage('1'), aContext(clock)));
    assert.equal(codeIn(early), 'IN_PROGRESS_ELSEWHERE');
    assert.equal(next.runs(), 0);
    await clock.advance(4_500);
    assert.deepEqual(await next.deliver(aMessage('1'), aContext(clock)), ack());
  });

  test('B04: two deliveries 5 ms apart run the handler once, and the second waits for the first', async () => {
    const { clock, start } = world();
    const slow: Handler = async () => {
      await sleep(clock, 1_000);
      return ack();
    };
    const [one, two] = [start(slow), start(slow)];
    const first = one.deliver(aMessage('1'), aContext(clock));
    await clock.advance(5);
    const second = two.deliver(aMessage('1'), aContext(clock));
    assert.deepEqual(await clock.until(Promise.all([first, second])), [ack(), ack('duplicate')]);
    assert.ok(clock.monotonic() >= 1_000);
    assert.deepEqual([one.runs(), two.runs()], [1, 0]);
  });

  test('B04: a failed completion causes a second run instead of a lost message', async () => {
    const { clock, start } = world();
    const failing = start(done, {
      plan: ({ detail }) => (detail === 'done' ? { kind: 'refused' } : undefined),
    });
    const outcome = await clock.until(failing.deliver(aMessage('1'), aContext(clock)));
    assert.equal(codeIn(outcome), 'STORE_UNAVAILABLE');
    await clock.advance(30_000);
    assert.deepEqual(await start(done).deliver(aMessage('1'), aContext(clock)), ack());
  });

  test('B05: a crash blocks a key only for the lease, not for the retention period', async () => {
    const { clock, start } = await crashed('60s');
    await clock.advance(60_500);
    assert.deepEqual(await start(done).deliver(aMessage('1'), aContext(clock)), ack());
  });

  test('B05, B53: a slow handler renews its lease, so a redelivery does not run concurrently', async () => {
    const { clock, start } = world();
    let aborted = false;
    const slow = start(
      async (_message, { signal }) => {
        await sleep(clock, 90_000, signal);
        aborted = signal.aborted;
        return ack();
      },
      { lease: '60s' },
    );
    const first = slow.deliver(aMessage('1'), aContext(clock, { deadline: 600_000 }));
    await clock.advance(65_000);
    const next = start(done, { waitBudget: '10s' });
    assert.equal(
      codeIn(await clock.until(next.deliver(aMessage('1'), aContext(clock)))),
      'IN_PROGRESS_ELSEWHERE',
    );
    assert.deepEqual(await clock.until(first), ack());
    assert.deepEqual([aborted, next.runs()], [false, 0]);
  });

  test('B08: message IDs never collide across consumers or sources, even if the names contain colons', async () => {
    const { clock, start } = world();
    const { deliver, runs } = start(done);
    const scopes: [string, string, string][] = [
      ['bill', 's', '42'],
      ['ship', 's', '42'],
      ['bill', 't', '42'],
      ['a:b', 's', 'c'],
      ['a', 's', 'b:c'],
      ['a', 'b:s', 'c'],
    ];
    for (const [consumer, source, id] of scopes) {
      const outcome = await deliver(aMessage(id), aContext(clock, { consumer, source }));
      assert.deepEqual(outcome, ack());
    }
    await deliver(aMessage('x', { dedupId: '42' }), aContext(clock, { consumer: 'bill', source: 's' }));
    assert.equal(runs(), scopes.length + 1);
  });

  test('B09: reused message IDs are handled again under a different consumer name', async () => {
    const { clock, start } = world();
    const { deliver, runs } = start(done);
    for (const consumer of ['run-1', 'run-2'])
      for (const id of ['1', '2', '3']) await deliver(aMessage(id), aContext(clock, { consumer }));
    assert.equal(runs(), 6);
  });

  test('B12: a delivery runs the handler once if its claim request is applied twice after a lost reply', async () => {
    const { clock, start } = world();
    const { deliver, runs } = start(done, {
      plan: ({ number }) => (number === 1 ? { kind: 'repeated' } : undefined),
    });
    assert.deepEqual(await deliver(aMessage('1'), aContext(clock)), ack());
    assert.equal(runs(), 1);
  });

  test('B35: the default retention covers a week, and a 10-minute retention logs a warning', async () => {
    const { clock, start } = world();
    const byDefault = start(done);
    const log = memoryLog();
    await byDefault.deliver(aMessage('1'), aContext(clock, { log }));
    assert.deepEqual(log.events(), []);
    await clock.advance(7 * 86_400_000);
    assert.deepEqual(await byDefault.deliver(aMessage('1'), aContext(clock)), ack('duplicate'));
    const short = start(done, { retention: '10m' });
    await short.deliver(aMessage('2'), aContext(clock, { log }));
    assert.deepEqual(log.events(), ['dedup_short_retention']);
    await clock.advance(11 * 60_000);
    assert.deepEqual(await short.deliver(aMessage('2'), aContext(clock)), ack());
    assert.equal(short.runs(), 2);
  });
});
