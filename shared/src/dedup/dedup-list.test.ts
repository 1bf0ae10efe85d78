import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { storeUnavailable } from '../core/errors.ts';
import { silent } from '../core/log.ts';
import { ack, retry } from '../core/outcome.ts';
import { withAdmission } from '../firestore/admission.ts';
import { aContext, aMessage } from '../fixtures/deliveries.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { dedupList } from './dedup-list.ts';
import { memoryClaims } from './memory.ts';

test('a list runs only while the store offers lists, which depends on its Redis connection', async () => {
  const clock = virtualClock();
  const { lists, ...singleClaims } = memoryClaims({ clock });
  const store = { ...singleClaims, lists: undefined };
  const handler = dedupList(store, { clock }, async (list) => list.map(() => ack()));
  const run = (...ids) =>
    handler(ids.map((id) => ({ message: aMessage(id), context: aContext(clock), within: (work) => work() })));
  assert.deepEqual(await run('1', '2'), []);
  store.lists = lists;
  assert.deepEqual(await run('1', '2'), [ack(), ack()]);
  store.lists = undefined;
  assert.deepEqual(await run('3', '4'), []);
});

test('no list runs if messages may run without the store, because a rerun could repeat a part of it', () => {
  assert.equal(
    dedupList(memoryClaims(), { onStoreUnavailable: 'process' }, async () => []),
    undefined,
  );
});

/** Runs the messages 1 to 3 as one list. `change` returns the list operations that replace those of the store. */
async function runList(change, { isSlow = false } = {}) {
  const clock = virtualClock();
  const claims = memoryClaims({ clock });
  const [renewals, warnings] = [[], []];
  const store = withAdmission(
    { admit: async () => undefined, isSlow: () => isSlow },
    {
      ...claims,
      renew(held, nonce) {
        renewals.push(held);
        return claims.renew(held, nonce);
      },
      lists: { ...claims.lists, ...change(claims, clock) },
    },
  );
  const log = { ...silent, warn: (_text, fields) => warnings.push(fields) };
  const list = ['1', '2', '3'].map((id) => ({
    message: aMessage(id),
    context: { ...aContext(clock), log },
    within: (work) => work(),
  }));
  const publish = (granted) => sleep(clock, 20).then(() => granted.map(() => ack()));
  const outcomes = await clock.until(dedupList(store, { clock }, publish)(list));
  const warningsOf = (name) => warnings.filter(({ event }) => event === name);
  return { outcomes, renewals, warningsOf };
}

const unavailable = storeUnavailable('The store did not reply.');

test('a list whose claims fail is retried, so that the ordinary handler does not wait for the store again', async () => {
  const { outcomes } = await runList(() => ({ claim: () => Promise.reject(unavailable) }));
  assert.deepEqual(outcomes, [retry(unavailable)]);
});

test('a quick list sends no renewals to a Firestore that was slow to claim it', async () => {
  const slowClaims = ({ lists }, clock) => ({
    claim: (requests) => sleep(clock, 11_000).then(() => lists.claim(requests)),
  });
  const { outcomes, renewals } = await runList(slowClaims, { isSlow: true });
  assert.deepEqual([outcomes, renewals], [[ack(), ack(), ack()], []]);
});

test('each message of a list that was not recorded is named in the log', async () => {
  const { outcomes, warningsOf } = await runList(() => ({ complete: () => Promise.reject(unavailable) }));
  assert.deepEqual(outcomes, [retry(unavailable)]);
  assert.deepEqual(
    warningsOf('dedup_unrecorded').map(({ messageId }) => messageId),
    ['1', '2', '3'],
  );
});

test('if a list loses one claim, each of its messages is reported as a possible duplicate', async () => {
  const { warningsOf } = await runList(({ lists, release }) => ({
    complete: (held) => release(held[1]).then(() => lists.complete(held)),
  }));
  assert.equal(new Set(warningsOf('dedup_stolen').map(({ key }) => key)).size, 3);
});
