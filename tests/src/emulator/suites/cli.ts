/**
 * `npm run suites -- [NAME…]` runs third-party test suites against Google's emulators and the local servers. `npm run
 * suites -- --in FOLDER -- COMMAND…` runs a suite from a local folder instead of a package registry. `--ours` skips
 * Google's emulators.
 *
 * Exits with 1 if a suite ran no tests, or if a test fails on the local servers without a reason in
 * suites/reasons.yaml.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { parse } from 'yaml';
import { findOfficial } from '../../../../emulator/src/official/index.ts';
import { environmentOf } from '../../../../emulator/src/stack/environment.ts';
import { resolveUserPath } from '../../../../emulator/src/stack/command-line/input-files.ts';
import { startStack } from '../../../../emulator/src/stack/stack.ts';
import { CACHE, type Command, FOLDER, type Suite, SUITES } from './fetch.ts';
import { type Outcome, outcomesIn } from './outcomes.ts';

/**
 * Reasons for known test failures. The keys are the suite, then the server (Google's, the local one or both), then a
 * pattern of test names.
 */
type Reasons = Record<string, Partial<Record<Side | 'both', Record<string, string>>> | undefined>;
type Side = 'google' | 'ours';

const LIMIT_MS = 1_800_000;
/**
 * The suites require credentials before they read the emulator variables. These dummy credentials cannot access any
 * project.
 */
const NO_LOGIN = { type: 'authorized_user', client_id: 'none', client_secret: 'none', refresh_token: 'none' };

const { values, positionals } = parseArgs({
  options: { in: { type: 'string' }, ours: { type: 'boolean' } },
  allowPositionals: true,
});
const reasons = parse(readFileSync(join(FOLDER, 'reasons.yaml'), 'utf8')) as Reasons;

function chosenSuites(): readonly (readonly [string, Suite])[] {
  const [needs] = positionals;
  if (values.in !== undefined && needs !== undefined) {
    const command = { cwd: resolveUserPath(values.in), words: positionals };
    return [['command', { needs, services: ['pubsub', 'firestore'], fetch: () => command }]];
  }
  if (values.in === undefined && positionals.every((name) => Object.hasOwn(SUITES, name))) {
    return Object.entries(SUITES).filter(([name]) => needs === undefined || positionals.includes(name));
  }
  console.error(
    `error: There is no such suite. Expected: ${Object.keys(SUITES).join(', ')}, --in FOLDER -- COMMAND…`,
  );
  process.exit(2);
}

async function runOn(
  side: Side,
  { services }: Suite,
  { cwd, words }: Command,
  log: string,
): Promise<ReadonlyMap<string, Outcome>> {
  const login = join(CACHE, 'no-login.json');
  writeFileSync(login, JSON.stringify(NO_LOGIN));
  const stack = await startStack({ services, official: side === 'google' });
  const output = openSync(log, 'w');
  try {
    const { project } = stack.addresses;
    const env = {
      ...process.env,
      ...environmentOf(stack.addresses),
      GOOGLE_APPLICATION_CREDENTIALS: login,
      GCLOUD_PROJECT: project,
      GCLOUD_TESTS_GOLANG_PROJECT_ID: project,
      GCLOUD_TESTS_GOLANG_FIRESTORE_PROJECT_ID: project,
      PYTHONPATH: FOLDER,
    };
    const [program = '', ...args] = words;
    await once(
      spawn(program, args, { cwd, env, stdio: ['ignore', output, output], timeout: LIMIT_MS }),
      'close',
    );
  } finally {
    closeSync(output);
    await stack.close();
  }
  return outcomesIn(readFileSync(log, 'utf8'));
}

function explainFailures(name: string, side: Side, outcomes: ReadonlyMap<string, Outcome>): void {
  const known = Object.entries({ ...reasons[name]?.[side], ...reasons[name]?.both });
  const failed = [...outcomes.keys()].filter((test) => outcomes.get(test) === 'failed');
  const byReason = Map.groupBy(failed, (test) => known.find(([form]) => new RegExp(form).test(test))?.[1]);
  for (const [reason, tests] of byReason) {
    console.log(
      `${name}, ${side}: ${tests.length} failed: ${reason ?? `no reason is known: ${tests.join(', ')}`}`,
    );
  }
  if (outcomes.size === 0) console.log(`${name}, ${side}: no test ran`);
  if (outcomes.size === 0 || (side === 'ours' && byReason.has(undefined))) process.exitCode = 1;
}

const suites = chosenSuites();
const found = values.ours ? undefined : findOfficial();
if (found?.ok === false) console.log(`skipped: Google's emulators: ${found.missing}`);
mkdirSync(CACHE, { recursive: true });
const rows = ["| suite | tests | Google's | ours |", '| --- | --- | --- | --- |'];
for (const [name, suite] of suites) {
  if (values.in === undefined && spawnSync(suite.needs, ['--help']).error) {
    console.log(`skipped: ${name}: ${suite.needs} is not installed`);
    continue;
  }
  const command = suite.fetch();
  const tests = new Set<string>();
  const passed: Partial<Record<Side, number>> = {};
  for (const side of found?.ok ? (['ours', 'google'] as const) : (['ours'] as const)) {
    const outcomes = await runOn(side, suite, command, join(CACHE, `${name}.${side}.log`));
    explainFailures(name, side, outcomes);
    for (const [test, outcome] of outcomes) if (outcome !== 'skipped') tests.add(test);
    passed[side] = [...outcomes.values()].filter((outcome) => outcome === 'passed').length;
  }
  rows.push(`| ${name} | ${tests.size} | ${passed.google ?? '–'} | ${passed.ours} |`);
}
console.log(`\n${rows.join('\n')}\n\nwhat the suites printed is in ${CACHE}`);
