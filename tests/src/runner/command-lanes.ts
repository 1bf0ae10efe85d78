/**
 * Test groups ("lanes") that run one command instead of test files, because they need a registry, another toolchain or
 * a long time. `--lane all` excludes them. Arguments after the lane's name are passed to the command.
 */
import { spawnSync } from 'node:child_process';

const NODE = 'node --conditions=source';
const NODE_TEST = `${NODE} --test --test-timeout=900000`;

const KILL_TESTS = [
  ...['dedup', 'outbox', 'order', 'jobs', 'sagas'].map((area) => `tests/src/${area}/kills.test.ts`),
  'tests/src/order/batch-kills.test.ts',
  'tests/src/order/killer.test.ts',
  'tests/src/jobs/end-to-end-kills.test.ts',
  'examples/src/testing/on-stack.test.ts',
];

export const COMMAND_LANES: Readonly<Record<string, string>> = {
  deep: `TEST_SCHEDULES=3000 ${NODE} tests/src/runner/cli.ts --searches`,
  kills: `TEST_KILLS=50 ${NODE} --test --test-concurrency=1 --test-timeout=3600000 ${KILL_TESTS.join(' ')}`,
  'push-kills': `TEST_PUSH_UNITS=40 ${NODE} --test --test-timeout=3600000 tests/src/app/push-kills.test.ts`,
  'throttle-rate': `${NODE_TEST} tests/src/throttle/rate.check.ts`,
  releases: `tsc -b shared emulator && ${NODE_TEST} packaging/src/npm/releases.check.ts`,
  install: `${NODE} packaging/src/npm/install.check.ts`,
  projects: `${NODE} packaging/src/projects/cli.ts`,
  oldest: `${NODE} packaging/src/clients/oldest.check.ts`,
  polyglot: `${NODE_TEST} tests/src/emulator/polyglot/clients.ts`,
  languages: `${NODE_TEST} examples/src/recipes/languages.ts`,
  firebase: `${NODE_TEST} emulator/src/official/firebase.ts`,
  docs: 'npm ci --prefix site && tsc -p site && node --test --test-timeout=900000 site/src/site.check.ts',
  terraform: 'npm run checks -w terraform/checks --',
};

/** Runs the lane if `args` starts with `--lane NAME`, and returns its exit code. Returns undefined for other arguments. */
export function runCommandLane([flag, name = '', ...rest]: readonly string[]): number | undefined {
  if (flag !== '--lane' || !Object.hasOwn(COMMAND_LANES, name)) return undefined;
  const script = `${COMMAND_LANES[name]} "$@"`;
  return spawnSync('sh', ['-c', script, name, ...rest], { stdio: 'inherit' }).status ?? 1;
}
