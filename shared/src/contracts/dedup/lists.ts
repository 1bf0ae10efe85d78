/** The part of the claim store contract that applies to a store with `lists`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClaimLists, ClaimRequest, HeldClaim } from '../../dedup/claim-store.ts';
import { type ClaimStoreUnderTest, claimed, request, SHORT_MS } from './requests.ts';

const MAX_LIST_LENGTH = 50;

const requestList = (length: number, fields: Partial<ClaimRequest> = {}): ClaimRequest[] =>
  Array.from({ length }, () => request(fields));

/** Call it inside the suite. `subject` returns the store once it has started. */
export function claimListTests(subject: () => ClaimStoreUnderTest): void {
  const lists = (): ClaimLists => subject().store.lists ?? assert.fail('the store must offer lists');
  const claimAll = async (requests: readonly ClaimRequest[]): Promise<HeldClaim[]> =>
    (await lists().claim(requests)).map((answer) =>
      answer.kind === 'claimed'
        ? answer.held
        : assert.fail(`expected a claim, not ${JSON.stringify(answer)}`),
    );
  /** Claims each key as another owner, and returns the kinds of the results. */
  const probe = (requests: readonly ClaimRequest[]): Promise<string[]> =>
    Promise.all(requests.map(async ({ key }) => (await subject().store.claim(request({ key }))).kind));

  test('a list of 50 keys is claimed, and completed with the record of each message', async () => {
    const requests = requestList(MAX_LIST_LENGTH).reverse();
    const held = await claimAll(requests);
    assert.deepEqual(new Set(await probe(requests)), new Set(['inProgress']));
    assert.equal(await lists().complete(held), 'completed');
    assert.deepEqual(
      await lists().claim(requests.map(({ key }) => request({ key }))),
      requests.map(({ messageId }) => ({ kind: 'duplicate', fingerprint: 'A', messageId })),
    );
  });

  test('an empty list is claimed and completed', async () => {
    assert.deepEqual(await lists().claim([]), []);
    assert.equal(await lists().complete([]), 'completed');
  });

  test('each key of a list gets the result of a single claim, in the order of the list', async () => {
    const { store, pass } = subject();
    const [done, other, busy, fresh] = [request(), request({ fingerprint: 'B' }), request(), request()];
    const [expired, guarded] = [request({ leaseMs: SHORT_MS }), request({ leaseMs: SHORT_MS })];
    await lists().complete(await claimAll([done, other]));
    await claimed(store, busy);
    await claimAll([expired, guarded]);
    await pass(SHORT_MS * 2);
    const answers = await lists().claim([
      ...[fresh, expired, busy, other, done].map(({ key }) => request({ key })),
      request({ key: guarded.key, mayTakeOver: false }),
    ]);
    assert.deepEqual(
      answers.map((answer) => (answer.kind === 'claimed' && answer.recovered ? 'recovered' : answer.kind)),
      ['claimed', 'recovered', 'inProgress', 'conflict', 'duplicate', 'inProgress'],
    );
  });

  test('a list that is claimed again after a lost reply is adopted with the same fencing tokens', async () => {
    const requests = requestList(3);
    const first = await lists().claim(requests);
    assert.deepEqual(
      await lists().claim(requests),
      first.map((answer) => ({ ...answer, adopted: true })),
    );
  });

  test('each claim of a list can be renewed, completed or released separately', async () => {
    const { store } = subject();
    const requests = requestList(3);
    const [first, second, third] = await claimAll(requests);
    assert.ok(first && second && third);
    assert.equal((await store.renew(first, 1)).kind, 'renewed');
    assert.equal(await store.complete(second), 'completed');
    await store.release(third);
    assert.deepEqual(await probe(requests), ['inProgress', 'duplicate', 'claimed']);
  });

  test('completing a list twice succeeds both times', async () => {
    const held = await claimAll(requestList(3));
    assert.deepEqual(
      [await lists().complete(held), await lists().complete(held)],
      ['completed', 'completed'],
    );
  });

  test('a list is completed after a renewal whose reply was lost', async () => {
    const requests = requestList(3);
    const held = await claimAll(requests);
    for (const claim of held.slice(1)) await subject().store.renew(claim, 1);
    assert.equal(await lists().complete(held), 'completed');
    assert.deepEqual(await probe(requests), ['duplicate', 'duplicate', 'duplicate']);
  });

  test('a list is completed after its claims expired, if no other owner took one', async () => {
    const requests = requestList(2, { leaseMs: SHORT_MS });
    const held = await claimAll(requests);
    await subject().pass(SHORT_MS * 2);
    assert.equal(await lists().complete(held), 'completed');
    assert.deepEqual(await probe(requests), ['duplicate', 'duplicate']);
  });

  for (const action of ['claimed', 'completed', 'released'] as const) {
    test(`no key of a list is completed if another owner has ${action} its last key`, async () => {
      const { store, pass } = subject();
      const [others, last] = [requestList(MAX_LIST_LENGTH - 1), request({ leaseMs: SHORT_MS })];
      const held = await claimAll([...others, last]);
      await pass(SHORT_MS * 2);
      const taken = await claimed(store, request({ key: last.key, fingerprint: 'B' }));
      if (action === 'completed') await store.complete(taken.held);
      if (action === 'released') await store.release(taken.held);
      assert.equal(await lists().complete(held), 'stolen');
      assert.deepEqual(new Set(await probe(others)), new Set(['inProgress']));
      const expected = { claimed: 'inProgress', completed: 'conflict', released: 'claimed' }[action];
      assert.deepEqual(await probe([last]), [expected]);
    });
  }

  test('a completion that arrives after its owner released one key changes nothing', async () => {
    const requests = requestList(3);
    const held = await claimAll(requests);
    for (const claim of held.slice(1, 2)) await subject().store.release(claim);
    assert.equal(await lists().complete(held), 'stolen');
    assert.deepEqual(await probe(requests), ['inProgress', 'claimed', 'inProgress']);
  });

  test('each key has one owner after two lists claim the same keys in opposite order', async () => {
    const requests = requestList(20);
    const [forward, backward] = await Promise.all([
      lists().claim(requests),
      lists().claim(requests.toReversed().map(({ key }) => request({ key }))),
    ]);
    for (const [index, { kind }] of forward.entries())
      assert.deepEqual(new Set([kind, backward.at(-1 - index)?.kind]), new Set(['claimed', 'inProgress']));
  });

  test('a record in an unknown format is not claimed in a list, and prevents its completion', async () => {
    for (const { what, plant } of subject().plantUnrecognised ?? []) {
      const [fresh, planted] = [request(), request()];
      await plant(planted.key);
      const [first, second] = await lists().claim([fresh, planted]);
      assert.ok(first?.kind === 'claimed' && second?.kind === 'unrecognised', what);
      assert.equal(await lists().complete([first.held, { ...first.held, request: planted }]), 'stolen', what);
      assert.deepEqual(await probe([fresh, planted]), ['inProgress', 'unrecognised'], what);
    }
  });
}
