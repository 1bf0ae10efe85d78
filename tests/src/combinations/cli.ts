/**
 * Simulates each combination of config options with random messages and faults, and lists every case that fails. One
 * simulation is called a schedule.
 * - `--schedules N`: the number of schedules for each case (default 30).
 * - `--property NAME`: `safety` (default), `steady`, `failing`, `copies` or `wrappers`.
 * - `--base-seed N`: selects other schedules (default 0).
 * - `--match REGEXP`: only the cases whose names match.
 * - `--lossy`: the cases that the config model rejects or warns about as lossy, instead of the accepted cases.
 * - `--case NAME --seed N`: one schedule, with its trace.
 */
import { parseArgs } from 'node:util';
import { generateCases } from './cases.ts';
import { describeFailure, PROPERTIES, seedsOf } from './properties.ts';

const { values } = parseArgs({
  options: {
    schedules: { type: 'string', default: '30' },
    property: { type: 'string', default: 'safety' },
    'base-seed': { type: 'string', default: '0' },
    match: { type: 'string', default: '' },
    lossy: { type: 'boolean' },
    case: { type: 'string' },
    seed: { type: 'string' },
  },
});
// Disables stack traces, because capturing them for injected faults would take much of the run time.
Error.stackTraceLimit = 0;

const { accepted, lossy, rejected } = generateCases((name) =>
  values.case === undefined ? new RegExp(values.match).test(name) : name === values.case,
);
const property = PROPERTIES.find(({ name }) => name === values.property);
if (property === undefined) throw new Error(`There is no property ${values.property}.`);
const named = values.case === undefined ? (values.lossy ? lossy : accepted) : [...accepted, ...lossy];
const cases = named.filter(property.appliesTo);
const numRuns = Number(values.schedules);
if (cases.length === 0) throw new Error('No case has such a name.');
if (!Number.isInteger(numRuns) || numRuns < 1) throw new Error('--schedules must be a positive integer.');

let [played, failed] = [0, 0];
for (const chosen of cases) {
  const play = property.player(chosen);
  for (const seed of values.seed === undefined
    ? seedsOf(chosen, { seed: Number(values['base-seed']), numRuns })
    : [Number(values.seed)]) {
    const result = await play(seed);
    const [violation] = result.violations;
    played += 1;
    if (values.case !== undefined && (violation ?? values.seed))
      console.log(describeFailure(chosen, seed, result, property.name));
    if (violation === undefined) continue;
    console.log(`--case '${chosen.name}' --seed ${seed}: ${violation.invariant}: ${violation.text}`);
    failed += 1;
    break;
  }
}
console.log(
  `${played} schedules of ${cases.length} cases, of which ${failed} failed. ` +
    `The config model accepts ${accepted.length} cases, finds ${lossy.length} lossy and rejects ${rejected.length}.`,
);
process.exitCode = failed > 0 ? 1 : 0;
