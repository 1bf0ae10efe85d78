/** The contract of a store for `throttle`. Its rates are so slow that the time between two calls does not matter. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { ThrottleStore } from '../../policies/throttle/store.ts';

const HOUR_MS = 3_600_000;
const HOURLY = { intervalMs: HOUR_MS, burst: 1 };

/** `connect` returns a client of the same records each time, as another process would have. */
export function throttleStoreContract(name: string, connect: () => ThrottleStore): void {
  /** Returns each grant's kind and its wait in whole hours. */
  const take = async (...args: Parameters<ThrottleStore['take']>): Promise<string[]> => {
    const { grants, nowMs } = await connect().take(...args);
    return grants.map(({ kind, atMs }) => `${kind} ${Math.abs(Math.round((atMs - nowMs) / HOUR_MS))}`);
  };

  void describe(`${name} satisfies the store contract of the throttle() middleware`, () => {
    void test('concurrent calls never get the same slot', async () => {
      const id = crypto.randomUUID();
      const grants = await Promise.all([1, 2, 3].map(() => take(id, HOURLY, [{}, {}])));
      assert.deepEqual(grants.flat().toSorted(), [
        'start 0',
        'wait 1',
        'wait 2',
        'wait 3',
        'wait 4',
        'wait 5',
      ]);
    });

    void test('an idle key starts a burst, whatever other keys wait for', async () => {
      await take(crypto.randomUUID(), HOURLY, [{}, {}, {}]);
      const grants = await take(crypto.randomUUID(), { ...HOURLY, burst: 2 }, [{}, {}, {}]);
      assert.deepEqual(grants, ['start 0', 'start 0', 'wait 1']);
    });

    void test('an early message keeps its slot, and an overdue message at a closed gate joins the line', async () => {
      const id = crypto.randomUUID();
      const { grants, nowMs } = await connect().take(id, HOURLY, [{}, {}]);
      const requests = [{ slotMs: grants[1]?.atMs }, { slotMs: nowMs - HOUR_MS }];
      assert.deepEqual(await take(id, HOURLY, requests), ['wait 1', 'wait 2']);
    });

    void test('a message that would expire before its slot takes none', async () => {
      const grants = await take(crypto.randomUUID(), HOURLY, [{}, { timeLeftMs: 60_000 }, {}]);
      assert.deepEqual(grants, ['start 0', 'expired 1', 'wait 1']);
    });

    void test('a new rate clears the line', async () => {
      const id = crypto.randomUUID();
      await take(id, { intervalMs: 24 * HOUR_MS, burst: 1 }, [{}, {}, {}]);
      assert.deepEqual(await take(id, HOURLY, [{}, {}]), ['wait 1', 'wait 2']);
    });

    void test('read returns the record and changes nothing', async () => {
      const id = crypto.randomUUID();
      assert.equal((await connect().read(id)).record, undefined);
      const intervalMs = HOUR_MS / 7;
      const { grants } = await connect().take(id, { intervalMs, burst: 1 }, [{}, {}]);
      const gateMs = grants[1]?.atMs ?? NaN;
      for (const _read of [1, 2])
        assert.deepEqual((await connect().read(id)).record, {
          gateMs,
          lineMs: gateMs + intervalMs,
          intervalMs,
        });
    });
  });
}
