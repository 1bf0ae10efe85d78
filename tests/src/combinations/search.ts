/** Runs many random simulations of each case, and describes a failure so that you can reproduce it. */
import { stringify } from 'yaml';
import { asThread, type Runs, type Searched } from '../engine/search.ts';
import { type Case, generateCases } from './cases.ts';
import { type Played, player, SEED_STEP } from './play.ts';

/**
 * Derives the random seeds from the case's name, so that a few runs of every case add up to many different simulations.
 */
export function seedsOf({ name }: Case, { seed, numRuns }: Runs): readonly number[] {
  const first = Buffer.from(`${seed} ${name}`).reduce((hash, byte) => (hash * 31 + byte) % 999_999_937, 0);
  return Array.from({ length: numRuns }, (_, index) => first + index * SEED_STEP);
}

export function describeFailure(
  chosen: Case,
  seed: number,
  { traffic, facts, violations }: Played,
  property = 'safety',
): string {
  const key = violations[0]?.key;
  const changes = traffic.changes.filter((change) => key === undefined || change.key === key);
  const trace = facts.filter(
    ({ change }) => change === undefined || change === key || changes.some(({ id }) => id === change),
  );
  return [
    ...violations.map(({ invariant, text }) => `Broken: ${invariant}: ${text}`),
    `Repeat: node --conditions=source tests/src/combinations/cli.ts --property ${property} --case '${chosen.name}' --seed ${seed}`,
    stringify(chosen.file, { collectionStyle: 'flow', lineWidth: 0 }).trim(),
    ...changes.map((change) => {
      const { id, version, delayMs } = change;
      return `${id}: version ${version}, delay ${delayMs} ms, ${JSON.stringify(traffic.encode(change).attributes)}`;
    }),
    ...trace
      .slice(0, 80)
      .map(({ atMs, consumer, process = consumer, kind, change = '', detail = '' }) =>
        `${(atMs / 1_000).toFixed(3).padStart(9)} ${process.padEnd(14)} ${kind} ${change} ${detail}`.trimEnd(),
      ),
  ].join('\n');
}

/**
 * Simulates every second accepted case, by the parity of the thread's seed, and stops at the first failure. The result's `deaths` field counts the events of each
 * kind, so that a test can check their coverage.
 */
async function searchAllCases(runs: Runs): Promise<Searched> {
  const counts: Record<string, number> = {};
  let index = runs.seed;
  for (const chosen of generateCases(() => (index += 1) % 2 === 0).accepted) {
    const play = player(chosen);
    for (const seed of seedsOf(chosen, runs)) {
      const played = await play(seed);
      if (played.violations.length > 0)
        return { deaths: counts, failure: describeFailure(chosen, seed, played) };
      for (const { kind, detail } of played.facts) {
        const name = kind === 'published' || kind === 'delivered' || !detail ? kind : `${kind}: ${detail}`;
        counts[name] = (counts[name] ?? 0) + 1;
      }
    }
  }
  return { deaths: counts };
}

await asThread(searchAllCases);
