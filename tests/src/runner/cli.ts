/**
 * The test runner behind `npm test`. The last line of its output is `N passed, N failed, N skipped`.
 *
 * - No arguments: all test files, except those in a lane (`lanes.ts`), mutants and kill runs.
 * - `FILE…`: only these files.
 * - `--lane NAME`: one lane, or `all`. You can repeat the flag.
 * - `--long`: only mutants and kill runs.
 * - `--searches` (`npm test -- --lane deep`): mutants, kill runs and the files that search random schedules.
 * - `--full`: afterwards, 10,000 random programs against the local servers and Google's emulators.
 * - `--slowest`: print the slowest files, even after a failure.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { spec } from 'node:test/reporters';
import { parseArgs } from 'node:util';
import { fileURLToPath } from 'node:url';
import { COMMAND_LANES, runCommandLane } from './command-lanes.ts';
import { laneOf, LANES } from './lanes.ts';
import { apart, units } from './units.ts';
import { leaked } from './leaks.ts';
import { type Ran, runUnits } from './run.ts';
import { countsOf, type FileRow, rowsOf } from './tally.ts';
import { testFiles } from './test-files.ts';

/**
 * The timeout for one test. It exceeds the time that the `until` helper waits on a busy machine. The randomized tests
 * of `--lane deep` use the longer timeout below.
 */
const TEST_TIMEOUT_MS = 300_000;
const SEARCH_TIMEOUT_MS = 3_600_000;
const ROWS = 25;

const commandStatus = runCommandLane(process.argv.slice(2));
if (commandStatus !== undefined) process.exit(commandStatus);

const { values, positionals } = parseArgs({
  options: {
    slowest: { type: 'boolean' },
    lane: { type: 'string', multiple: true, default: [] },
    full: { type: 'boolean' },
    long: { type: 'boolean' },
    searches: { type: 'boolean' },
    root: { type: 'string', default: fileURLToPath(new URL('../../../', import.meta.url)) },
  },
  allowPositionals: true,
});
const { root } = values;
// Test processes share a compile cache. It is outside node_modules, which `npm ci` would empty.
process.env['NODE_COMPILE_CACHE'] ??= join(tmpdir(), 'node-compile-cache');
const known = testFiles(root);
const unknown = positionals.filter((file) => !known.includes(file));
if (unknown.length > 0) {
  console.error(`error: ${unknown.join(', ')} is not a test file. Use a path such as ${known[0] ?? ''}`);
  process.exit(2);
}
const laneNames = [...Object.keys(LANES), 'all'];
const unknownLane = values.lane.find((lane) => !laneNames.includes(lane));
if (unknownLane !== undefined) {
  console.error(`error: unknown lane "${unknownLane}". The lanes are: ${laneNames.join(', ')}.`);
  console.error(`These lanes run by themselves: ${Object.keys(COMMAND_LANES).join(', ')}.`);
  process.exit(2);
}
const isInChosenLane = (file: string): boolean => {
  const lane = laneOf(file);
  if (lane === undefined) return values.lane.length === 0;
  return values.lane.includes(lane) || values.lane.includes('all');
};
const isSearch = (file: string): boolean =>
  readFileSync(join(root, file), 'utf8').includes("env['TEST_SCHEDULES']");
const isLong = (file: string): boolean => /(?:mutants|kills|killer)\.test\.ts$/.test(file);
const isDeep = values.long === true || values.searches === true;
function isChosen(file: string): boolean {
  if (isLong(file)) return isDeep;
  return isDeep ? values.searches === true && isSearch(file) : isInChosenLane(file);
}
const chosen = positionals.length > 0 ? positionals : known.filter(isChosen);

const reporter = new spec();
reporter.pipe(process.stdout);
const started = performance.now();
const total = { passed: 0, failed: 0, skipped: 0 };
const rows: FileRow[] = [];
const silent: string[] = [];

function ended(ran: Ran): void {
  const counts = countsOf(ran);
  for (const key of ['passed', 'failed', 'skipped'] as const) total[key] += counts[key];
  const own = rowsOf(ran, root);
  rows.push(...own);
  // A file that failed before it ran any test is already counted as a failure.
  const empty = counts.failed > 0 ? [] : own.filter(({ tests }) => tests === 0);
  silent.push(...empty.map(({ file }) => `${file} ran no test`));
  for (const event of ran.events) {
    // Drops each test process's own summary, which could be mistaken for the totals of the whole run.
    if (event.type === 'test:summary' || (event.type === 'test:diagnostic' && event.data.file === undefined))
      continue;
    reporter.write(event);
  }
}

const cores = availableParallelism();
const mark = `${process.pid}.${Date.now()}:`;
const planned = units(root, chosen);
await runUnits(isDeep ? planned.flatMap(apart) : planned, {
  root,
  // Test files that start child processes spend most of their time waiting. They get their own concurrency slots, in
  // addition to the slots for CPU-bound files.
  slots: { waiting: cores, working: cores },
  testTimeoutMs: isDeep ? SEARCH_TIMEOUT_MS : TEST_TIMEOUT_MS,
  mark,
  ended,
});
const wrong = [...silent, ...(await leaked(mark))];
await new Promise((resolve) => reporter.on('end', resolve).end());

if (values.slowest || (positionals.length === 0 && total.failed === 0)) {
  console.log(`\n${'seconds'.padStart(8)}${'CPU s'.padStart(8)}${'tests'.padStart(7)}  file`);
  for (const row of rows.toSorted((left, right) => right.seconds - left.seconds).slice(0, ROWS)) {
    const numbers = [row.seconds.toFixed(1).padStart(8), row.cpuSeconds.toFixed(1).padStart(8)];
    console.log(`${numbers.join('')}${String(row.tests).padStart(7)}  ${row.file}`);
  }
  const cpu = rows.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0);
  console.log(
    `${((performance.now() - started) / 1_000).toFixed(1).padStart(8)}${cpu.toFixed(1).padStart(8)}  in all`,
  );
}
if (values.full) {
  const fuzzer = ['tests/src/emulator/differential/cli.ts', '--programs', '10000', '--seed', '4'];
  const { status } = spawnSync(process.execPath, fuzzer, { cwd: root, stdio: 'inherit' });
  if (status !== 0) wrong.push('the differential fuzzer failed');
}
for (const line of wrong) console.error(`error: ${line}`);
const failed = total.failed + wrong.length;
console.log(`\n${total.passed} passed, ${failed} failed, ${total.skipped} skipped`);
process.exitCode = failed > 0 ? 1 : 0;
