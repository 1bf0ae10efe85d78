/** Runs example programs on the stack that `dev` starts for the README's config file. */
import assert from 'node:assert/strict';
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';
import { type DevStack, startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { folder } from '../../../emulator/src/stack/cli-fixture.ts';
import { blocksRunBy, codeBlocks } from '../code-blocks.ts';
import type { Command } from './language-tests.ts';

export type Program = Readonly<{
  child: ChildProcessWithoutNullStreams;
  lines: string[];
  /** Resolves to the exit code, or to null after a signal. */
  ended: Promise<number | null>;
}>;
export type Shop = Readonly<{
  stack: DevStack;
  path: (name: string) => string;
  /** The standard error of all programs. */
  errors: string[];
  start: (command: Command) => Program;
}>;

const [EXPORT = ''] = blocksRunBy('docs/recipes/other-languages.md', import.meta.url);

/** `additions` extends the README's file. The programs share an empty folder, and get the page's variables. */
export async function startShop(t: TestContext, additions = ''): Promise<Shop> {
  const path = folder(t);
  writeFileSync(
    path('readme.yaml'),
    codeBlocks('README.md').find(({ language }) => language === 'yaml')?.code ?? '',
  );
  writeFileSync(path('shop.yaml'), `extends: ./readme.yaml\n${additions}`);
  const stack = await startDevStack(loadConfig(path('shop.yaml')), { portBase: 0, log: () => {} });
  t.after(() => stack.close());
  const { pubsub, firestore } = stack.addresses;
  const variables = EXPORT.replace('127.0.0.1:8700', pubsub).replace('127.0.0.1:8701', firestore);
  // Without either variable, a client would call Google Cloud.
  assert.ok(variables.includes(`PUBSUB_EMULATOR_HOST=${pubsub}`), variables);
  assert.ok(variables.includes(`FIRESTORE_EMULATOR_HOST=${firestore}`), variables);
  const env = { ...process.env, METADATA_SERVER_DETECTION: 'none', NO_GCE_CHECK: 'true' };
  const errors: string[] = [];
  function start(command: Command): Program {
    const child = spawn('sh', ['-c', `${variables}exec "$@"`, 'sh', ...command], { cwd: path('.'), env });
    const ended = once(child, 'close').then(() => child.exitCode);
    t.after(() => child.kill('SIGKILL') && ended);
    const lines: string[] = [];
    createInterface(child.stdout).on('line', (line) => lines.push(line));
    createInterface(child.stderr).on('line', (line) => errors.push(line));
    return { child, lines, ended };
  }
  return { stack, path, errors, start };
}
