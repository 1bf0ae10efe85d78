/**
 * Makes each mistake in a process of its own, and times it from the start of that process to the line that says what to
 * do. Rejects, after the last one, if such a line did not come.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { seedFrom, type StackAddresses, startStack } from 'pubsub-guarantees-emulator';
import { cases, type Mistake } from './cases.ts';

const ROOT = new URL('../../../', import.meta.url);
const GIVE_UP_MS = 60_000;
const SEED = { topics: { 'dedup-out': { subscriptions: ['dedup-out-sub'] }, 'dead-letters': {} } };

export async function mistakes(print: (line: string) => void): Promise<object> {
  const stack = await startStack({ seed: seedFrom(SEED) });
  const seconds: Record<string, number> = {};
  const unexplained: string[] = [];
  try {
    for (const mistake of cases(new URL(stack.addresses.control).port)) {
      const node = mistake.onOldNode === true ? oldNode() : process.execPath;
      if (node === undefined) {
        print(`${mistake.name}: skipped, no Node before 22 is on the PATH`);
        continue;
      }
      await stack.reset();
      await publish(mistake, stack.addresses);
      const begun = performance.now();
      const written = await run(node, mistake, stack.addresses);
      seconds[mistake.name] = Math.round((performance.now() - begun) / 100) / 10;
      const line = written.find((each) => mistake.says.test(each));
      if (line === undefined) unexplained.push(mistake.name);
      const place = line === undefined ? '' : `, line ${written.indexOf(line) + 1} of ${written.length}`;
      print(`${mistake.name}: ${seconds[mistake.name]} s${place}\n  ${line ?? written.join('\n  ')}`);
    }
  } finally {
    await stack.close();
  }
  if (unexplained.length > 0) throw new Error(`no line says what to do about: ${unexplained.join(', ')}`);
  return { seconds, slowest: Math.max(...Object.values(seconds)) };
}

async function publish({ attributes = {} }: Mistake, { control, project }: StackAddresses): Promise<void> {
  const body = JSON.stringify({ messages: [{ data: btoa('{"order":'), attributes }] });
  await fetch(`${control}/v1/projects/${project}/topics/dedup-out:publish`, { method: 'POST', body });
}

/** The lines of standard error. The process is killed when it has written the one that is looked for. */
async function run(node: string, mistake: Mistake, addresses: StackAddresses): Promise<readonly string[]> {
  const { args = ['--input-type=module-typescript', '-e', firstHandler(mistake)], env, says } = mistake;
  const child = spawn(node, ['--conditions=source', ...args], {
    cwd: ROOT,
    // No HOME and no PATH: the client must find no credentials of a real project.
    env: {
      PUBSUB_EMULATOR_HOST: addresses.pubsub,
      FIRESTORE_EMULATOR_HOST: addresses.firestore,
      GOOGLE_CLOUD_PROJECT: addresses.project,
      METADATA_SERVER_DETECTION: 'none',
      PATH: '',
      ...env,
    },
    stdio: ['ignore', 'ignore', 'pipe'],
    timeout: GIVE_UP_MS,
    killSignal: 'SIGKILL',
  });
  const exited = once(child, 'exit');
  const written: string[] = [];
  for await (const line of createInterface(child.stderr)) {
    if (line !== '') written.push(line);
    if (says.test(line)) child.kill('SIGKILL');
  }
  await exited;
  return written;
}

function firstHandler({ edit }: Mistake): string {
  const page = readFileSync(new URL('docs/library.md', ROOT), 'utf8');
  const [, code = ''] = /## First handler.*?```ts\n(.*?)```/s.exec(page) ?? [];
  return edit === undefined ? code : code.replace(...edit);
}

function oldNode(): string | undefined {
  const candidates = (process.env['PATH'] ?? '').split(delimiter).map((folder) => join(folder, 'node'));
  return candidates.find((node) => /^v(?:1\d|2[01])\./.test(String(spawnSync(node, ['--version']).stdout)));
}
