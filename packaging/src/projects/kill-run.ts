/**
 * Places and invoices orders through `guarantees()`, and kills both processes with SIGKILL at random points. The
 * programs are in examples/projects/orms/verify/kills, and `audit.ts` checks the result.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { randomFrom } from '../../../shared/src/testing/engine/random.ts';
import { type Program, startProgram } from '../npm/program.ts';
import { CLI, devEnvironment, whileRunning } from './dev.ts';
import { env, run } from './project.ts';

export type KillRun = Readonly<{
  /** `firestore`, `pg` or an ORM. */
  database: string;
  orders: number;
  /** A process is killed after it has started between one order and this many. */
  maxOrdersPerProcess: number;
  /** Moves the stack's clock past the killed processes' leases. Leases in Postgres follow real time. */
  skipsLeases?: boolean;
}>;

const MAX_KILL_DELAY_MS = 20;
const POLL_INTERVAL_MS = 5;
const MAX_POLLS = 600_000 / POLL_INTERVAL_MS;
const POLLS_PER_CLOCK_MOVE = 1_000 / POLL_INTERVAL_MS;

const configFor = (store: string): string => `
${store === 'postgres' ? 'stores: { postgres: { secret: database-url } }' : ''}
subscribers:
  billing: { topic: orders, inbox: true, store: ${store} }
  ledger: { topic: invoices, inOrder: true }
  copies: { topic: invoices }
`;

/** `cwd` is the installed `orms` project. */
export async function runWithKills(t: TestContext, cwd: string, options: KillRun): Promise<void> {
  const { database, orders, maxOrdersPerProcess, skipsLeases = false } = options;
  writeFileSync(join(cwd, 'kills.yaml'), configFor(database === 'firestore' ? 'firestore' : 'postgres'));
  const dev = startProgram(t, [CLI, 'dev', '--config', 'kills.yaml', '--port-base', '0'], {
    cwd,
    env: { ...env, TEST_COUNT_ALL_ATTEMPTS: '1' },
  });
  const programs: Program[] = [];
  try {
    await whileRunning(dev, () => dev.lines.some((line) => line.startsWith('Ready.')));
    const variables = { ...env, ...devEnvironment(cwd), NODE_COMPILE_CACHE: join(cwd, 'compile-cache') };
    const start = (file: string): Program => {
      const program = startProgram(t, [`verify/kills/${file}`, database, `${orders}`], {
        cwd,
        env: variables,
      });
      programs.push(program);
      return program;
    };

    const audit = start('audit.ts');
    const findResult = () => audit.lines.find((line) => line.startsWith('passed'));
    const needsRetry = (): boolean => audit.lines.includes('dead letters');
    let hasPlacedAll = false;
    /** Waits longer than `whileRunning`: for a killed process's leases, the next sweep and Pub/Sub's backoff. */
    async function waitFor(program: Program, check: () => unknown): Promise<void> {
      for (let polls = 1; !check(); polls += 1) {
        if (program.hasEnded() || (audit.hasEnded() && !findResult()) || polls > MAX_POLLS)
          assert.fail([program.lines.at(-1), ...programs.map(({ errors }) => errors())].join('\n'));
        if (skipsLeases && hasPlacedAll && polls % POLLS_PER_CLOCK_MOVE === 0) await advanceClock(variables);
        await sleep(POLL_INTERVAL_MS);
      }
    }

    /** Restarts and kills the program until it has started every order. Returns the number of kills. */
    async function killRepeatedly(file: string, seed: number): Promise<number> {
      const random = randomFrom(seed);
      const started = new Set<string>();
      for (let kills = 0; ; kills += 1) {
        const program = start(file);
        const hasStartedAll = (): boolean => {
          for (const line of program.lines) started.add(line);
          return started.size >= orders || needsRetry();
        };
        const limit = 1 + random.upTo(maxOrdersPerProcess);
        await waitFor(program, () => hasStartedAll() || program.lines.length >= limit);
        await sleep(random.upTo(MAX_KILL_DELAY_MS));
        if (hasStartedAll()) return kills;
        assert.ok(!program.hasEnded(), program.errors());
        await program.kill();
      }
    }

    await whileRunning(audit, () => audit.lines.length);
    const [placerKills, billerKills] = await Promise.all([
      killRepeatedly('place.ts', 1).finally(() => (hasPlacedAll = true)),
      killRepeatedly('bill.ts', 2),
    ]);
    await waitFor(audit, () => findResult() ?? needsRetry());
    if (needsRetry())
      await run(
        cwd,
        process.execPath,
        [CLI, ...'desk dead-letters relaunch --consumer billing --yes --reason kills'.split(' ')],
        variables,
      );
    await waitFor(audit, findResult);
    assert.ok(placerKills > 0 && billerKills > 0, 'both programs were killed');
    t.diagnostic(
      `${database} ${findResult()}, after ${placerKills} + ${billerKills} kills (placer + subscriber)`,
    );
  } finally {
    await Promise.all(programs.map((program) => program.kill()));
    await dev.stop();
  }
}

async function advanceClock({ LOCAL_STACK_CONTROL: control }: NodeJS.ProcessEnv): Promise<void> {
  const response = await fetch(`${control}/clock/advance`, { method: 'POST', body: '{"by":"30s"}' });
  assert.ok(response.ok, await response.text());
}
