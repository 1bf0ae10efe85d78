import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { TransientError } from '#shared/core/errors.ts';
import { hashOf } from '#shared/core/hash.ts';
import type { HeldClaim } from '#shared/dedup/claim-store.ts';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { findCatches, RECORDED_SEED, reportCatches } from '../engine/catch-mutants.ts';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { deathSites } from './inbox-process.ts';
import { type Mutation, playInbox } from './inbox-play.ts';
import { proveInbox } from './inbox-proof.ts';
import { schedules } from './inbox-schedule.ts';

const SCHEDULES = byDepth(300, 3_000);

/**
 * A deliberately broken inbox that reproduces bug B32. It commits the handler's writes and messages first, and marks
 * the message as done in a second commit.
 */
const twoCommits: Mutation = (documents) => ({
  ...documents,
  async transact(attempt) {
    let held: HeldClaim | undefined;
    await documents.transact(async (transaction) => {
      const completion = await attempt(transaction);
      held = completion.held;
      const key = hashOf(held.request.owner, String(performance.now()));
      const request = { ...held.request, key };
      const created = await documents.create(key, { kind: 'claim', request });
      const revision = created.kind === 'written' ? created.revision : '';
      return { held: { request, revision }, rows: completion.rows };
    });
    if (held === undefined) return;
    const { request, revision } = held;
    const done = await documents.update(request.key, revision, { kind: 'done', request });
    if (done.kind === 'refused') throw new TransientError('TRANSACTION_REFUSED', 'another revision');
  },
});
/**
 * A deliberately broken inbox without fencing. It commits under the claim's current revision, even if another delivery
 * has taken the claim.
 */
const noFence: Mutation = (documents) => ({
  ...documents,
  transact: (attempt) =>
    documents.transact(async (transaction) => {
      const { held, rows } = await attempt(transaction);
      const found = await documents.read(held.request.key);
      return { held: found.kind === 'found' ? { ...held, revision: found.revision } : held, rows };
    }),
});
/** A deliberately broken inbox that acks a duplicate without checking for unpublished messages. */
const noLook: Mutation = (documents) => ({
  ...documents,
  outbox: { ...documents.outbox, first: async () => undefined },
});

const mutants = [
  { name: 'two commits', mutation: twoCommits, symptom: /with [2-9] effects|has [2-9] effects/ },
  { name: 'no fence', mutation: noFence, symptom: /with [2-9] effects|has [2-9] effects/ },
  { name: 'no look at messages left behind', mutation: noLook, symptom: /before its message was published/ },
];
const runs = { numRuns: 2_000, caughtBy: [1, 171, 1] };
const recorded = fc.sample(schedules, { seed: RECORDED_SEED, numRuns: runs.numRuns });
const found = await findCatches(mutants, runs, async ({ mutation, symptom }, number) => {
  const broken = await playInbox(recorded[number - 1]!, () => {}, mutation);
  return broken.some((text) => symptom.test(text));
});
reportCatches(mutants, runs, found);

test('the inbox applies each effect exactly once and loses no message in random schedules', async (t) => {
  const { failure, deaths } = await proveInbox({ seed: SEED, numRuns: SCHEDULES });
  assert.equal(failure, undefined, failure);
  const counts = deathSites.map((site) => [site, deaths[site] ?? 0] as const);
  diedEverywhere(t, counts);
});
