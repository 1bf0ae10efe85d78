/** Runs `pubsub-guarantees dev` in a temporary project, as a user does. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { parseEnv } from 'node:util';
import { libraryCommand } from '../assets.ts';
import { folder, type Run } from '../stack/cli-fixture.ts';
import { until } from '../until.ts';

export type Project = Readonly<{
  path(name: string): string;
  /** Starts `dev` on free ports, unless `args` has another `--port-base`. */
  dev(...args: readonly string[]): Run;
  /** Waits until `dev` is ready, and returns the contents of dev.env. */
  ready(run: Run): Promise<NodeJS.Dict<string>>;
}>;

/** `environment` is added to the variables that `dev` inherits. */
export function project(
  t: TestContext,
  config: string,
  files: Readonly<Record<string, string>> = {},
  environment: Readonly<Record<string, string>> = {},
): Project {
  const path = folder(t);
  for (const [name, text] of Object.entries({ ...files, 'pubsub-guarantees.yaml': config }))
    writeFileSync(path(name), text);
  return {
    path,
    dev(...args) {
      const ports = args.includes('--port-base') ? [] : ['--port-base', '0'];
      const started = spawn(process.execPath, [libraryCommand(), 'dev', ...ports, ...args], {
        cwd: path('.'),
        env: { ...process.env, ...environment },
        stdio: ['ignore', 'pipe', 'pipe'],
      });
      t.after(() => started.kill('SIGKILL'));
      const written = { out: '', err: '' };
      started.stdout.setEncoding('utf8').on('data', (text: string) => (written.out += text));
      started.stderr.setEncoding('utf8').on('data', (text: string) => (written.err += text));
      const ended = once(started, 'close').then(([code]) => code as number | null);
      return { process: started, out: () => written.out, err: () => written.err, ended };
    },
    async ready(run) {
      await until(() => {
        assert.equal(run.process.exitCode, null, run.err());
        return `${run.out()}${run.err()}`.includes('Press Ctrl-C');
      }, 'dev is ready');
      return parseEnv(readFileSync(path('.pubsub-guarantees/dev.env'), 'utf8'));
    },
  };
}
