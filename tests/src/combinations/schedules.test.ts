/**
 * Runs a random simulation of every combination of options that the config loader accepts without a warning.
 * Use cli.ts to list all failing cases of a longer run.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { searchInThreads } from '../engine/search.ts';
import { generateCases } from './cases.ts';
import { player, type Way } from './play.ts';

const SEARCH = new URL('./search.ts', import.meta.url).href;
/** The number of simulations for each case. */
const SCHEDULES = byDepth(1, 20);

/**
 * The simulations must produce each of these events at least once. A missing event means that a code path is no longer
 * tested.
 */
const EXPECTED_FACTS = [
  'acked: cancelled',
  'acked: duplicate',
  'acked: expired',
  'acked: held',
  'acked: scheduled',
  'acked: stale',
  'dead letter: EXPIRED',
  'dead letter: MAX_DELIVERY_ATTEMPTS',
  'dead letter: REJECTED',
  'dead letter: RETRIES_EXHAUSTED',
  'failed: asks for a later retry',
  'fault: change schedule: crash when after',
  'fault: confirm commit: reply lost',
  'fault: publish: reply lost',
  'fault: take slot: reply lost',
  'nacked: process is dead',
  'predicted: duplicate',
  'predicted: replaced',
  'resent: beyond-records',
  'resent: runs',
  'resent: unknown',
  'resent: unordered',
];

test('only option combinations that the config model rejects or warns about are left untested', () => {
  const { accepted, lossy, rejected } = generateCases();
  const counts = { accepted: accepted.length, lossy: lossy.length, rejected: rejected.length };
  assert.deepEqual(counts, { accepted: 1_249, lossy: 163, rejected: 234 });
  assert.deepEqual(
    rejected.filter((error) => !error.includes('cannot be combined with')),
    [],
  );
});

test('every accepted option pair and consumer chain keeps its guarantees in random schedules', async () => {
  // Each of the two threads gets half of `numRuns`, and half of the cases.
  const { failure, deaths: counts } = await searchInThreads(SEARCH, { seed: SEED, numRuns: 2 * SCHEDULES });
  if (failure !== undefined) assert.fail(failure);
  assert.deepEqual(
    EXPECTED_FACTS.filter((fact) => counts[fact] === undefined),
    [],
  );
});

const RARE_SCHEDULES = [
  [
    'Desk retries a failed schedule after Pub/Sub gives up its other delivery',
    'delay(select.dedupId) > subscriber(later select.scheduleKey)',
    863_382_689,
  ],
  [
    'Desk reports a tie with a forwarded schedule that is already delivered',
    'delay(expire) > subscriber(later select.scheduleKey)',
    420_871_548,
  ],
] as const;

for (const [title, name, seed] of RARE_SCHEDULES) {
  test(title, async () => {
    const [chosen] = generateCases((each) => each === name).accepted;
    assert.deepEqual((await player(chosen!)(seed, false)).violations, []);
  });
}

// A simulation is too short for a record to expire.
test('a subscriber asks its store to keep records for once.retention', async () => {
  const [chosen] = generateCases((name) => name === 'subscriber(once once.retention)').accepted;
  const retentionsMs = new Set<number>();
  const clients: Way['clients'] = ({ claims, ...instance }) => ({
    ...instance,
    claims: {
      ...claims,
      claim(request) {
        retentionsMs.add(request.retentionMs);
        return claims.claim(request);
      },
    },
  });
  await player(chosen!, { clients })(1);
  assert.deepEqual([...retentionsMs], [9 * 86_400_000]);
});
