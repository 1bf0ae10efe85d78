/** Runs the code and the commands of docs/first-project.md in an empty CommonJS project. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { parseEnv, promisify } from 'node:util';
import { until } from 'pubsub-guarantees-emulator';

const ROOT = join(import.meta.dirname, '../..');
const PAGE = readFileSync(join(ROOT, 'docs/first-project.md'), 'utf8');

const blocksOf = (language: string): string[] =>
  [...PAGE.matchAll(/^```(\w+)\n(.*?)^```$/gms)]
    .filter((match) => match[1] === language)
    .map((match) => match[2]!);
const linesOf = (text: string): string[] => text.trimEnd().split('\n');

/** The page's commands that start with `words`, without `npx`, which could ask a registry. */
function commandsOf(words: string): string[] {
  const commands = blocksOf('sh')
    .flatMap(linesOf)
    .map((line) => line.replace(/^npx /, ''));
  const found = commands.filter((line) => line.startsWith(words));
  assert.notDeepEqual(found, [], `the page runs ${words}`);
  return found;
}

test('the first project is short, and prints what the page says', async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'first-project-'));
  writeFileSync(join(cwd, 'package.json'), '{ "type": "commonjs" }');
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'));
  const env = {
    PATH: [dirname(process.execPath), join(ROOT, 'node_modules/.bin'), process.env['PATH']].join(':'),
    NODE_OPTIONS: '--conditions=source',
    METADATA_SERVER_DETECTION: 'none',
  };
  const read = (file: string): string => readFileSync(join(cwd, file), 'utf8');
  const run = (line: string) => promisify(execFile)('sh', ['-c', line], { cwd, env, timeout: 120_000 });
  const stops: (() => Promise<unknown>)[] = [];
  t.after(async () => {
    for (const stop of stops.toReversed()) await stop();
    rmSync(cwd, { recursive: true });
  });
  function start(line: string) {
    const child = spawn('sh', ['-c', `exec ${line}`], { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
    const closed = once(child, 'close');
    stops.push(() => (child.kill('SIGTERM'), closed));
    const output = { lines: [] as string[], errors: '' };
    createInterface(child.stdout).on('line', (text) => output.lines.push(text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (output.errors += text));
    return (count: number, errors = /^/) =>
      until(
        () => {
          assert.equal(child.exitCode, null, output.errors);
          return output.lines.length >= count && errors.test(output.errors);
        },
        () => `${line} prints ${count} lines: ${JSON.stringify(output)}`,
      ).then(() => [...output.lines]);
  }

  const [devCommand] = commandsOf('pubsub-guarantees dev');
  const { stdout } = await run(commandsOf('pubsub-guarantees init')[0]!);
  assert.ok(stdout.includes(`npx ${devCommand}\n`), 'init prints the next command');
  const [subscriber, addition] = blocksOf('ts');
  assert.equal(read('subscriber.mts'), subscriber);
  assert.deepEqual([read('pubsub-guarantees.yaml').replaceAll(/^#.*\n/gm, '')], blocksOf('yaml'));
  appendFileSync(join(cwd, 'subscriber.mts'), addition!);

  // Blank lines and comments count too.
  assert.ok(linesOf(read('subscriber.mts')).length <= 15);
  assert.ok(linesOf(read('pubsub-guarantees.yaml')).length <= 10);
  assert.equal(read('subscriber.mts').match(/\bimport\b/g)?.length, 1);

  const printed = start(devCommand!.replace(' -- ', ' --port-base 0 -- '));
  const [first = [], afterMove = []] = blocksOf('text').map(linesOf);
  const lines = await printed(first.length);
  // Only the order within the stream is promised.
  assert.deepEqual(lines.toSorted(), first.toSorted());
  const isStep = (line: string): boolean => line.includes('step');
  assert.deepEqual(lines.filter(isStep), first.filter(isStep));

  const tailed = start(commandsOf('pubsub-guarantees tail')[0]!);
  for (const line of commandsOf('pubsub-guarantees publish')) await run(line);
  await tailed(0, /Printing/);

  const control = parseEnv(read('.pubsub-guarantees/dev.env'))['LOCAL_STACK_CONTROL'];
  await until(async () => {
    const { pubsub } = (await (await fetch(`${control}/state`)).json()) as {
      pubsub: { outstanding: number; backlog: number };
    };
    return pubsub.outstanding + pubsub.backlog === 0;
  }, 'every message is acknowledged');

  const messages = [{ data: btoa('invalid'), attributes: { delay: '1', sequence: '3', sequenceKey: 'k' } }];
  await fetch(`${control}/v1/projects/demo-project/topics/orders:publish`, {
    method: 'POST',
    body: JSON.stringify({ messages }),
  });
  assert.match((await tailed(1))[0]!, / {2}invalid {2}.*deadLetterReason=INVALID_ATTRIBUTE/);
  assert.deepEqual(await printed(0), lines, 'no duplicate or delayed message has arrived');

  const [, path, body = ''] = /:8703(\S+) -d '(.*)'$/.exec(commandsOf('curl')[0]!)!;
  assert.ok((await fetch(`${control}${path}`, { method: 'POST', body })).ok);
  assert.deepEqual(await printed(lines.length + 1), [...lines, ...afterMove]);
});
