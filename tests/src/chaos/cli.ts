/** The command line of `npm run chaos`. */
import { parseArgs } from 'node:util';
import { orUsageError } from '../support/usage-error.ts';
import { judge } from './checks.ts';
import { runChaos } from './run.ts';

const HELP = `Usage: npm run chaos -- [--minutes N] [--seed N] [--verbose]

Runs jobs, ordered messages and sagas under random faults, by default for 10 minutes with seed 1.
It needs Postgres and mongod, and exits with 1 if a check fails.`;
const LEASE_MS = 10_000;
const RECOVERY_MS = 120_000;

const { values } = orUsageError('chaos', () =>
  parseArgs({
    options: {
      minutes: { type: 'string', default: '10' },
      seed: { type: 'string', default: '1' },
      verbose: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h' },
    },
  }),
);
if (values.help) {
  console.log(HELP);
  process.exit(0);
}
const [minutes, seed] = [Number(values.minutes), Number(values.seed)];
if (!(minutes > 0 && minutes <= 1_440) || !Number.isSafeInteger(seed)) {
  console.error('--minutes must be above 0 and at most 1440, and --seed must be an integer.');
  process.exit(2);
}

const interrupted = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupted.abort());
const seconds = (ms: number): string => `${Math.round(ms / 1_000)} s`;
console.log(
  `Chaos run: ${minutes} min, seed ${seed}, lease ${seconds(LEASE_MS)}, ${seconds(RECOVERY_MS)} to recover`,
);
const { faults, evidence, completedMs, elapsedMs, relaunched } = await runChaos(
  { durationMs: minutes * 60_000, seed, leaseMs: LEASE_MS, recoveryMs: RECOVERY_MS, verbose: values.verbose },
  interrupted.signal,
);

const { submitted, messages, sagas, baseline, postgres, mongodb } = evidence;
const distinct = new Set(messages.map(({ n }) => n)).size;
const completed = sagas.filter(({ state }) => state === 'completed').length;
console.log(`Faults: ${[...faults].map(([kind, count]) => `${kind} ${count}`).join(', ')}
Work: ${submitted} jobs in each database, ${distinct} ordered messages (${messages.length - distinct} copies), ${sagas.length} sagas (${completed} completed)
After the last fault: work ${completedMs === undefined ? 'not complete' : `complete in ${seconds(completedMs)}`}
Connections after ${seconds(elapsedMs)}: Postgres ${postgres.connections} (baseline ${baseline.postgres}), MongoDB ${mongodb.connections} (baseline ${baseline.mongodb})`);
console.log(`Jobs that died of three separate process faults and were relaunched: ${relaunched.length}`);
for (const description of relaunched) console.log(`        ${description}`);
for (const [check, violations] of Object.entries(judge(evidence))) {
  console.log(violations.length === 0 ? `ok    ${check}` : `FAIL  ${check} (${violations.length})`);
  for (const violation of violations.slice(0, 5)) console.log(`        ${violation}`);
  if (violations.length > 0) process.exitCode = 1;
}
