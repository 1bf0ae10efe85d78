import assert from 'node:assert/strict';
import { ack } from 'pubsub-guarantees';
import { type ClaimStore, dedup, type InboxStore, inbox } from 'pubsub-guarantees/dedup';
import { collectInto, event, message, type Scenario, textOf } from '../scenario.ts';

/** A numeric ID, a UUID and a text ID. The Redis claim store encodes each form differently. */
const HANDLED_IDS = ['12345678901234567', '0b0e4f0e-6c1d-4f6b-9a53-7d2f3c1a8e90', 'handled'];

/** Redis stores a record as text if its fingerprint is not a hash. */
const PLAIN_CLAIM = {
  key: 'plain',
  owner: 'owner',
  fingerprint: 'plain',
  messageId: '1',
  leaseMs: 30_000,
  retentionMs: 86_400_000,
  mayTakeOver: true,
};

export const claimsScenario: Scenario<Readonly<{ claims: ClaimStore }>> = {
  name: 'claims',
  outcome: 'duplicates are dropped, an expired claim is taken over, and a live claim is respected',

  async write({ claims }, run) {
    const options = { clock: run.clock, newId: () => 'owner' };
    const handle = dedup(claims, options)(async () => ack());
    for (const id of HANDLED_IDS) await handle(message(run, id), run.context());
    await handle(message(run, 'order', { dedupId: 'order-1' }), run.context());
    const plain = await claims.claim(PLAIN_CLAIM);
    assert(plain.kind === 'claimed');
    await claims.complete(plain.held);
    await run.interrupt((hang) => dedup(claims, options)(hang)(message(run, 'expired'), run.context()));
    const slow = dedup(claims, { ...options, lease: '1h' });
    await run.interrupt((hang) => slow(hang)(message(run, 'live'), run.context()));
  },

  async resume({ claims }, run) {
    const handled: string[] = [];
    const handle = dedup(claims, { clock: run.clock, waitBudget: '0s' })(collectInto(handled));
    for (const id of HANDLED_IDS) {
      assert.deepEqual(await handle(message(run, id), run.context()), ack('duplicate'));
    }
    const republished = { ...message(run, 'order', { dedupId: 'order-1' }), id: 'republished' };
    assert.deepEqual(await handle(republished, run.context()), ack('duplicate'));
    const conflicting = { ...republished, data: Buffer.from('other data') };
    assert.equal((await handle(conflicting, run.context())).kind, 'deadLetter');
    assert.equal((await claims.claim({ ...PLAIN_CLAIM, owner: 'another' })).kind, 'duplicate');
    assert.equal((await handle(message(run, 'live'), run.context())).kind, 'retry');
    assert.deepEqual(await handle(message(run, 'expired'), run.context()), ack());
    assert.deepEqual(await handle(message(run, 'expired'), run.context()), ack('duplicate'));
    assert.deepEqual(handled, ['expired']);
  },
};

export function inboxScenario<Tx>(): Scenario<Readonly<{ inbox: InboxStore<Tx> }>> {
  return {
    name: 'inbox',
    outcome: 'committed messages are published once, and an uncommitted handler runs again',

    async write(stores, run) {
      const { clock, publisher } = run;
      const handle = inbox(stores.inbox, { clock, publisher });
      await handle(async () => ack('handled', [event('sent')]))(message(run, 'done'), run.context());
      await run.interrupt((hang) =>
        inbox(stores.inbox, { clock, publisher: { publish: hang } })(async () =>
          ack('handled', [event('first'), event('second')]),
        )(message(run, 'committed'), run.context()),
      );
      await run.interrupt((hang) => handle(hang)(message(run, 'uncommitted'), run.context()));
    },

    async resume(stores, run) {
      const { clock, publisher } = run;
      const handled: string[] = [];
      const handle = inbox(stores.inbox, { clock, publisher })(collectInto(handled));
      for (const id of ['done', 'committed', 'committed']) {
        assert.deepEqual(await handle(message(run, id), run.context()), ack('duplicate'));
      }
      assert.deepEqual(await handle(message(run, 'uncommitted'), run.context()), ack());
      assert.deepEqual(handled, ['uncommitted']);
      assert.deepEqual(publisher.published.map(textOf), ['first', 'second']);
    },
  };
}
