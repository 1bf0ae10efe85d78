/**
 * Whole-system tests that `npm test` leaves out, so that it stays under four minutes on two cores. Run one lane with
 * `npm test -- --lane NAME`. CI runs them all with `--lane all`.
 */
import { matchesGlob } from 'node:path';

/** Glob patterns by lane. A file belongs to the first lane that matches it. */
export const LANES: Readonly<Record<string, readonly string[]>> = {
  browser: ['desk/src/browser/**'],
  packages: ['packaging/src/**'],
  deployment: ['terraform/checks/src/**'],
  compatibility: [
    'tests/src/compatibility/{api,stored/format-2}/**',
    'tests/src/compatibility/stored/format-1-stack.test.ts',
    'tests/src/compatibility/unmigrated.test.ts',
    'tests/src/upgrade/{command,upgrade}.test.ts',
  ],
  databases: [
    '{tests,emulator}/src/**/*{postgres,mongodb,redis}*.test.ts',
    '{tests,emulator,examples}/src/postgres/**',
    'tests/src/{cli/run-jobs,cli/run-claims,desk/databases}.test.ts',
    'examples/src/jobs/**',
    'examples/src/recipes/*-postgres.test.ts',
    'tests/src/{sagas/firestore,support/firestore-resilience}.test.ts',
    'tests/src/{order,outbox,payload,sequence}/firestore.test.ts',
    'tests/src/{dedup/firestore-inbox,dedup/outage,sequence/counters}.test.ts',
  ],
  simulations: [
    'tests/src/jobs/{interruptions,limits,recurring,schedules}.test.ts',
    'tests/src/{order/streams,order/killers,outbox/starving,sagas/programs}.test.ts',
    'tests/src/dedup/{inbox,row}-schedules.test.ts',
    'tests/src/{combinations,outbox,throttle}/schedules.test.ts',
    'tests/src/{order/simulation,order/with-dedup,outbox/fair,schedules/*programs}.test.ts',
    'shared/src/{desk/actions/*-plans,testing/explore/stages}.test.ts',
  ],
  conformance: [
    'tests/src/emulator/conformance/*/suite.test.ts',
    'emulator/src/firestore/{index-entry-limits,transactions}.test.ts',
  ],
  examples: [
    'examples/src/{examples,first-project,code-blocks,doc-comments,clone,python,demo/cli,sagas/demo/cli,sagas/approval,recipes/recipes,recipes/services/services,testing/on-stack}.test.ts',
    'examples/src/testing/{gallery,stages}.test.ts',
  ],
  processes: [
    'bench/src/**',
    'desk/src/local/stack.test.ts',
    'emulator/src/official/**',
    'emulator/src/commands/dev{,-reload,-services}.test.ts',
    'emulator/src/faults/same-seed.test.ts',
    'emulator/src/stack/{child,cli,clock,command,foreign*,isolate,later*,moved-*,real-time}.test.ts',
    'emulator/src/stack/{slow-store,toolkit,toolkit-state}.test.ts',
    '{appengine,functions}/src/main.test.ts',
    'functions/src/{streams,ledger-all,saga-rolling,trace}.test.ts',
    'tests/src/{app,cli}/**',
    'tests/src/order/batch-kills.test.ts',
    'tests/src/policies/**',
    'tests/src/desk/{overview,plans,hostile-text}.test.ts',
    'tests/src/{credentials,cli,runner/cli,testing/on-stack,testing/replay,receive/pubsub-process}.test.ts',
  ],
};

/**
 * Returns the lane (test group) that a file belongs to, or undefined if plain `npm test` runs the file. `file` is
 * relative to the repository.
 */
export const laneOf = (file: string): string | undefined =>
  Object.keys(LANES).find((lane) => LANES[lane]?.some((pattern) => matchesGlob(file, pattern)));
