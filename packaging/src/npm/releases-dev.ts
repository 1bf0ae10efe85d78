/**
 * Runs a program from an earlier release, with its config file, under the currently installed `pubsub-guarantees dev`
 * command.
 */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, existsSync, mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';
import { parseEnv, promisify } from 'node:util';
import { until } from 'pubsub-guarantees-emulator';

type Step = Readonly<{
  /** The arguments of `pubsub-guarantees` commands to run first. */
  commands?: readonly (readonly string[])[];
  /** Moves the stack's clock by this duration as soon as a task is waiting. */
  advance?: string;
  /**
   * The lines that the program must print during the step, in groups. Lines within a group must be in order, but groups
   * may interleave.
   */
  prints: readonly (readonly string[])[];
  /** The program ends in this step, with exit code 0. */
  exits?: true;
}>;

/** The paths are relative to the release's `programs` folder, or listed in its examples.txt. */
type DevRun = Readonly<{
  config: string;
  program: string;
  /** The file that the config's service starts. If it is set, the program runs as that service. */
  serviceFile?: string;
  steps: readonly Step[];
}>;

type StackState = Readonly<{ pubsub: { outstanding: number; backlog: number }; tasks: { pending: number } }>;

export function readDevRuns(folder: string): [name: string, run: DevRun][] {
  const file = join(folder, 'dev-runs.json');
  return existsSync(file)
    ? Object.entries(JSON.parse(readFileSync(file, 'utf8')) as Record<string, DevRun>)
    : [];
}

async function callControl(cwd: string, path: string, body?: object): Promise<unknown> {
  const { LOCAL_STACK_CONTROL } = parseEnv(readFileSync(join(cwd, '.pubsub-guarantees/dev.env'), 'utf8'));
  const response = await fetch(`${LOCAL_STACK_CONTROL}${path}`, {
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
    signal: AbortSignal.timeout(60_000),
  });
  assert.ok(response.ok, `${path} returned ${response.status}`);
  return response.json();
}

/** `project` has the packages in its node_modules, and `folder` has the release's programs. */
export async function runUnderDev(
  t: TestContext,
  project: string,
  folder: string,
  run: DevRun,
): Promise<void> {
  const cwd = mkdtempSync(join(project, 'dev-'));
  copyFileSync(join(folder, run.config), join(cwd, 'pubsub-guarantees.yaml'));
  const cli = join(project, 'node_modules/pubsub-guarantees/bin/pubsub-guarantees.js');
  const options = { cwd, env: { PATH: process.env['PATH'], METADATA_SERVER_DETECTION: 'none' } };
  const args = [cli, 'dev', '--port-base', '0'];
  if (run.serviceFile === undefined) args.push('--', process.execPath, join(folder, run.program));
  else copyFileSync(join(folder, run.program), join(cwd, run.serviceFile));
  const dev = spawn(process.execPath, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
  let isClosed = false;
  const closed = once(dev, 'close').then(() => (isClosed = true));
  t.after(() => {
    dev.kill('SIGTERM');
    return closed;
  });
  const lines: string[] = [];
  let devOutput = '';
  // If `dev` runs a service, it prints its own lines first, and then the service's lines after a time and a name.
  let isServiceListening = false;
  createInterface(dev.stdout).on('line', (line) => {
    if (run.serviceFile === undefined) lines.push(line);
    else if (isServiceListening) lines.push(line.replace(/^\S+Z +\S+ +/, ''));
    else {
      devOutput += `${line}\n`;
      isServiceListening = line.includes('Listening on');
    }
  });
  dev.stderr.setEncoding('utf8').on('data', (text: string) => (devOutput += text));

  const waitFor = (goal: string, isReached: () => boolean | Promise<boolean>) =>
    until(
      async () => (await isReached()) || (isClosed && assert.fail(`dev ended too early:\n${devOutput}`)),
      () => `${goal}. The output so far:\n${lines.join('\n')}\n${devOutput}`,
      50,
    );
  const state = async () => (await callControl(cwd, '/state')) as StackState;

  await waitFor('dev is ready', () =>
    devOutput.includes(run.serviceFile === undefined ? 'Press Ctrl-C' : 'Listening on'),
  );
  for (const { commands = [], advance, prints, exits } of run.steps) {
    for (const command of commands) {
      await promisify(execFile)(process.execPath, [cli, ...command], { ...options, timeout: 120_000 });
    }
    if (advance !== undefined) {
      await waitFor('a task is waiting', async () => (await state()).tasks.pending > 0);
      await callControl(cwd, '/clock/advance', { by: advance });
    }
    if (exits) {
      await waitFor('the program ends', () => isClosed);
      assert.equal(dev.exitCode, 0, devOutput);
    } else {
      await waitFor('the program prints its lines', () => lines.length >= prints.flat().length);
      await waitFor('every message is acknowledged, and none is a dead letter', async () => {
        const { outstanding, backlog } = (await state()).pubsub;
        return outstanding + backlog === 0;
      });
    }
    const printed = lines.splice(0);
    assert.deepEqual(printed.toSorted(), prints.flat().toSorted());
    for (const ordered of prints)
      assert.deepEqual(
        printed.filter((line) => ordered.includes(line)),
        ordered,
      );
  }
}
