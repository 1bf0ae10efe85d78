/**
 * The contract suite for claim stores. To simulate a client's retries, it repeats calls and sends some of them after
 * later calls.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { ClaimStore, HeldClaim } from '../../dedup/claim-store.ts';
import { claimListTests } from './lists.ts';
import { type ClaimStoreUnderTest, claimed, LONG_MS, newKey, request, SHORT_MS } from './requests.ts';

export { claimed, request };

export function claimStoreContract(
  name: string,
  start: () => Promise<ClaimStoreUnderTest>,
  { hasLists = true } = {},
): void {
  describe(`${name} satisfies the claim store contract`, () => {
    let subject: ClaimStoreUnderTest;
    let store: ClaimStore;
    before(async () => {
      subject = await start();
      store = subject.store;
    });
    after(() => subject.close());

    if (hasLists) claimListTests(() => subject);
    else test('offers no lists', () => assert.equal(store.lists, undefined));

    test('claiming a new key succeeds and returns a fencing token', async () => {
      const answer = await store.claim(request());
      assert.equal(answer.kind, 'claimed');
      assert.ok(answer.kind === 'claimed' && !answer.adopted && BigInt(answer.fencingToken) > 0n);
    });

    test('exactly one of sixteen concurrent owners gets the key', async () => {
      const key = newKey();
      const answers = await Promise.all(Array.from({ length: 16 }, () => store.claim(request({ key }))));
      const kinds = answers.map((answer) => answer.kind).sort();
      assert.deepEqual(kinds, ['claimed', ...Array<string>(15).fill('inProgress')]);
    });

    test('claim returns inProgress while another owner holds the key, even for different message data', async () => {
      const key = newKey();
      await claimed(store, request({ key }));
      for (const fingerprint of ['A', 'B']) {
        const answer = await store.claim(request({ key, fingerprint }));
        assert.ok(answer.kind === 'inProgress' && answer.remainingMs > 0 && answer.remainingMs <= LONG_MS);
      }
    });

    test('claiming a completed key returns duplicate for the same message data and conflict for other data', async () => {
      const key = newKey();
      const { held } = await claimed(store, request({ key, fingerprint: 'A', messageId: '17' }));
      assert.equal(await store.complete(held), 'completed');
      const same = await store.claim(request({ key, fingerprint: 'A', messageId: '18' }));
      assert.deepEqual(same, { kind: 'duplicate', fingerprint: 'A', messageId: '17' });
      const other = await store.claim(request({ key, fingerprint: 'B', messageId: '19' }));
      assert.deepEqual(other, { kind: 'conflict', fingerprint: 'A', messageId: '17' });
    });

    test('a released key can be claimed immediately, with a greater fencing token', async () => {
      const key = newKey();
      const first = await claimed(store, request({ key }));
      await store.release(first.held);
      const second = await claimed(store, request({ key }));
      assert.deepEqual([second.adopted, second.recovered], [false, undefined]);
      assert.ok(BigInt(second.fencingToken) > BigInt(first.fencingToken));
    });

    test('a claim of one millisecond leaves a new key free, and finds a completed key', async () => {
      const probe = { key: newKey(), leaseMs: 1, mayTakeOver: false };
      await store.release((await claimed(store, request(probe))).held);
      await store.complete((await claimed(store, request({ key: probe.key }))).held);
      assert.equal((await store.claim(request(probe))).kind, 'duplicate');
    });

    test('after an expired claim is taken over, its old owner cannot renew, release or complete it', async () => {
      const key = newKey();
      const first = await claimed(store, request({ key, leaseMs: SHORT_MS }));
      await subject.pass(SHORT_MS * 2);
      const second = await claimed(store, request({ key }));
      assert.ok(BigInt(second.fencingToken) > BigInt(first.fencingToken));
      assert.deepEqual([first.recovered, second.recovered], [undefined, true]);
      assert.deepEqual(await store.renew(first.held, 1), { kind: 'lost' });
      await store.release(first.held);
      assert.equal((await store.claim(request({ key }))).kind, 'inProgress');
      assert.equal(await store.complete(first.held), 'stolen');
      assert.equal((await store.claim(request({ key }))).kind, 'inProgress');
      assert.equal(await store.complete(second.held), 'completed');
    });

    test('an expired claim is taken over only if mayTakeOver is true', async () => {
      const key = newKey();
      await claimed(store, request({ key, leaseMs: SHORT_MS }));
      await subject.pass(SHORT_MS * 2);
      const answer = await store.claim(request({ key, mayTakeOver: false }));
      assert.deepEqual(answer, { kind: 'inProgress', remainingMs: 0 });
      assert.equal((await claimed(store, request({ key }))).recovered, true);
    });

    test('claim does not set the recovered flag if an owner reclaims its own expired key', async () => {
      const asked = request({ leaseMs: SHORT_MS });
      await claimed(store, asked);
      await subject.pass(SHORT_MS * 2);
      assert.equal((await claimed(store, asked)).recovered, undefined);
    });

    test('a renewed claim outlives its first lease', async () => {
      // Repeat the test with a doubled lease until every renewal is on time. On a slow machine the lease can expire
      // first, and that run proves nothing.
      for (let isTimely = false, leaseMs = SHORT_MS * 4; !isTimely; leaseMs *= 2) {
        const key = newKey();
        let [asked, longestMs] = [performance.now(), 0];
        const inTurn = async <Answer>(call: () => Promise<Answer>): Promise<Answer> => {
          const before = asked;
          asked = performance.now();
          const answer = await call();
          longestMs = Math.max(longestMs, performance.now() - before);
          return answer;
        };
        let { held } = await inTurn(() => claimed(store, request({ key, leaseMs })));
        const answers: unknown[] = [];
        for (const nonce of [1, 2, 3]) {
          await subject.pass(leaseMs / 2);
          const answer = await inTurn(() => store.renew(held, nonce));
          answers.push(answer.kind === 'renewed' && answer.nonce === nonce);
          if (answer.kind === 'renewed') held = answer.held;
        }
        answers.push((await inTurn(() => store.claim(request({ key })))).kind);
        isTimely = longestMs < leaseMs;
        if (!isTimely) continue;
        assert.deepEqual(answers, [true, true, true, 'inProgress']);
        assert.equal(await store.complete(held), 'completed');
      }
    });

    test('an owner can complete its expired claim if no other owner took it', async () => {
      const key = newKey();
      const { held } = await claimed(store, request({ key, leaseMs: SHORT_MS }));
      await subject.pass(SHORT_MS * 2);
      assert.equal(await store.complete(held), 'completed');
      assert.equal((await store.claim(request({ key }))).kind, 'duplicate');
    });

    test('an owner can complete its expired claim after another owner took and released it', async () => {
      const key = newKey();
      const first = await claimed(store, request({ key, leaseMs: SHORT_MS }));
      await subject.pass(SHORT_MS * 2);
      await store.release((await claimed(store, request({ key }))).held);
      assert.equal(await store.complete(first.held), 'completed');
      assert.equal((await store.claim(request({ key }))).kind, 'duplicate');
    });

    test('a completed record is ignored after its retention, even if it is not deleted yet', async () => {
      const key = newKey();
      const first = await claimed(store, request({ key, retentionMs: SHORT_MS }));
      await store.complete(first.held);
      await subject.pass(SHORT_MS * 2);
      const again = await claimed(store, request({ key, fingerprint: 'B', retentionMs: SHORT_MS }));
      assert.ok(BigInt(again.fencingToken) > BigInt(first.fencingToken));
      assert.equal(again.recovered, undefined);
      assert.equal(await store.complete(again.held), 'completed');
    });

    test('an owner that repeats a claim after a lost reply gets the same fencing token', async () => {
      const asked = request();
      const first = await claimed(store, asked);
      const again = await claimed(store, asked);
      assert.deepEqual([again.adopted, again.fencingToken], [true, first.fencingToken]);
      assert.equal(await store.complete(again.held), 'completed');
    });

    test('repeating a claim does not extend its lease', async () => {
      // Repeat the test with a doubled lease if the claim expires before the second `claim` call, because that run
      // proves nothing.
      for (let halfMs = SHORT_MS; halfMs < LONG_MS / 2; halfMs *= 2) {
        const asked = request({ leaseMs: halfMs * 2 });
        await claimed(store, asked);
        await subject.pass(halfMs);
        if (!(await claimed(store, asked)).adopted) continue;
        await subject.pass(halfMs * 1.5);
        return assert.equal((await claimed(store, request({ key: asked.key }))).adopted, false);
      }
      assert.fail('no claim was adopted');
    });

    test('an owner can renew its claim again after the reply to an earlier renewal was lost', async () => {
      const { held } = await claimed(store, request());
      await store.renew(held, 1);
      const second = await store.renew(held, 2);
      assert.ok(second.kind === 'renewed' && (second.nonce === 1 || second.nonce === 2));
      const third = await store.renew(second.held, 3);
      assert.ok(third.kind === 'renewed' && third.nonce === 3);
    });

    test('an owner can complete or release its claim after a renewal whose reply was lost', async () => {
      const one = await claimed(store, request());
      await store.renew(one.held, 1);
      assert.equal(await store.complete(one.held), 'completed');
      const other = await claimed(store, request());
      await store.renew(other.held, 1);
      await store.release(other.held);
      assert.equal((await store.claim(request({ key: other.held.request.key }))).kind, 'claimed');
    });

    test('completing a claim twice succeeds both times', async () => {
      const { held } = await claimed(store, request());
      assert.equal(await store.complete(held), 'completed');
      assert.equal(await store.complete(held), 'completed');
    });

    test('O6: a release after a completion keeps the completed record', async () => {
      const { held } = await claimed(store, request());
      await store.complete(held);
      await store.release(held);
      assert.equal((await store.claim(request({ key: held.request.key }))).kind, 'duplicate');
    });

    test("O7: a late renewal does not shorten a completed record's retention", async () => {
      const { held } = await claimed(store, request({ leaseMs: SHORT_MS }));
      await store.complete(held);
      assert.deepEqual(await store.renew(held, 1), { kind: 'lost' });
      await subject.pass(SHORT_MS * 2);
      assert.equal((await store.claim(request({ key: held.request.key }))).kind, 'duplicate');
    });

    test('a late claim request does not change a completed record', async () => {
      const asked = request({ fingerprint: 'A' });
      const { held } = await claimed(store, asked);
      await store.complete(held);
      assert.equal((await store.claim(asked)).kind, 'duplicate');
      assert.equal((await store.claim(request({ key: asked.key, fingerprint: 'B' }))).kind, 'conflict');
    });

    test('O1: claim returns no conflict for an unfinished claim with other data, and succeeds once it expires', async () => {
      for (const [leaseMs, kind] of [
        [LONG_MS, 'inProgress'],
        [SHORT_MS, 'claimed'],
      ] as const) {
        const key = newKey();
        const first = await claimed(store, request({ key, fingerprint: 'A' }));
        await store.release(first.held);
        await claimed(store, request({ key, fingerprint: 'B', leaseMs }));
        await subject.pass(SHORT_MS * 2);
        assert.equal((await store.claim(request({ key, fingerprint: 'A' }))).kind, kind);
      }
    });

    test('a stored record in an unknown format cannot be claimed, renewed, completed or released', async () => {
      const { held } = await claimed(store, request({ mayTakeOver: false }));
      await store.release(held);
      for (const { what, plant } of subject.plantUnrecognised ?? []) {
        const key = newKey();
        await plant(key);
        for (let time = 0; time < 2; time += 1) {
          assert.equal((await store.claim(request({ key }))).kind, 'unrecognised', what);
        }
        const own: HeldClaim = { request: request({ key }), revision: held.revision };
        assert.deepEqual(await store.renew(own, 1), { kind: 'lost' }, what);
        assert.equal(await store.complete(own), 'stolen', what);
        await store.release(own);
        assert.equal((await store.claim(request({ key }))).kind, 'unrecognised', what);
      }
    });
  });
}
