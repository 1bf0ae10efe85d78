import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { childrensCpuMillisecondsDuring } from '../../cpu-time.ts';
import { until } from '../../until.ts';
import { isPortListening } from '../child.ts';
import { allFree, CLI, folder, freeBase, portsIn, ready, run } from '../cli-fixture.ts';
import type { ToolkitAddresses } from '../toolkit/toolkit.ts';

const REFUSED: readonly (readonly [args: readonly string[], says: RegExp])[] = [
  [['--port-base', 'x'], /^error: --port-base is "x"\. Expected: an integer from 1024 to \d+, or 0\.\n$/],
  [['--port-base', '80'], /^error: --port-base is "80"/],
  [['--port-base', '65535'], /^error: --port-base is "65535"/],
  [['--store', 'mysql'], /^error: --store is "mysql"\. Expected: one of firestore, redis, postgres\.\n$/],
  [['--store', 'redis'], /^error: --store redis needs --redis-url/],
  [['--store', 'redis', '--redis-url', 'nonsense'], /^error: --redis-url is "nonsense"/],
  [
    ['--store', 'redis', '--redis-url', 'redis://127.0.0.1:1'],
    /^error: Could not connect to Redis at 127.0.0.1:1/,
  ],
  [
    ['--store', 'postgres', '--postgres-url', 'secret@nowhere'],
    /^error: --postgres-url is not a Postgres URL\. Expected: postgresql:[^\n]*\.\n$/,
  ],
  [
    ['--store', 'postgres', '--postgres-url', 'postgresql://u:secret@127.0.0.1:1/d'],
    /^error: Could not create the claims tables: Postgres: (?!.*secret)[^\n]*\n$/,
  ],
  [['--redis-url', 'redis://127.0.0.1:1'], /^error: --redis-url requires --store redis\.\n$/],
  [['--nonsense'], /^error: Unknown option '--nonsense'/],
  [['more'], /^error: Unexpected argument 'more'/],
];

for (const [args, says] of REFUSED) {
  test(`"${args.join(' ')}" fails quickly with a one-line error and a non-zero exit code`, async (t) => {
    const stack = run(t, ['--toolkit', ...args]);
    const took = await childrensCpuMillisecondsDuring(async () => assert.notEqual(await stack.ended, 0));
    assert.match(stack.err(), says);
    assert.equal(stack.err().trimEnd().split('\n').length, 1);
    assert.ok(took === undefined || took < 5_000, `${took} ms of CPU time`);
  });
}

test("the CLI prints Desk's address, which serves the overview page", async (t) => {
  const stack = run(t, ['--toolkit', '--port-base', String(await freeBase())]);
  const printed = () => /Desk \(open in a browser\): (\S+)/.exec(stack.out())?.[1];
  await until(() => printed() !== undefined, 'the address is printed');
  const page = await (await fetch(printed()!)).text();
  for (const part of ['<h1>Overview</h1>', 'href="/desk/publish"', 'action="/desk/clock/advance"'])
    assert.ok(page.includes(part), part);
});

test("the CLI's error names a port that is already in use", async (t) => {
  const base = await freeBase();
  const holder = createServer().listen(base + 3, '127.0.0.1');
  await once(holder, 'listening');
  t.after(() => holder.close());
  const stack = run(t, ['--toolkit', '--quiet', '--port-base', String(base)]);
  assert.notEqual(await stack.ended, 0);
  assert.equal(
    stack.err(),
    `error: port ${base + 3} on 127.0.0.1 is taken by another process. Stop that process, or choose other ports with --port-base.\n`,
  );
});

for (const signal of ['SIGTERM', 'SIGINT', 'SIGKILL'] as const) {
  test(`no port stays open after the CLI receives ${signal}`, async (t) => {
    const stack = run(t, ['--toolkit', '--json', '--port-base', String(await freeBase())]);
    const addresses = await ready<ToolkitAddresses>(stack);
    const ports = portsIn(addresses);
    assert.deepEqual(
      await Promise.all(ports.map((port) => isPortListening(port))),
      ports.map(() => true),
    );
    stack.process.kill(signal);
    const code = await stack.ended;
    if (signal !== 'SIGKILL') assert.equal(code, 0);
    await allFree(ports);
  });
}

test('SIGTERM during startup stops the CLI and all its child processes', async (t) => {
  const [base, sagas] = [await freeBase(), folder(t)('sagas.mjs')];
  // This module never finishes loading, so the signal always arrives during startup.
  writeFileSync(sagas, 'await new Promise(() => setInterval(() => undefined, 1_000));');
  const stack = run(t, ['--toolkit', '--json', '--port-base', String(base), '--sagas', sagas]);
  const ports = Array.from({ length: 10 }, (_, index) => base + index);
  // Wait for the emulator servers. The functions start listening some seconds later, so the toolkit is still starting.
  await until(() => isPortListening(base), 'the servers listen');
  stack.process.kill('SIGTERM');
  assert.equal(await stack.ended, 130);
  assert.equal(stack.out(), '');
  // Check the processes too, because a child that has not opened its port yet could open it later.
  await until(() => programsAt(ports).length === 0, 'its programs have ended');
  await allFree(ports);
});

/**
 * Returns the PIDs of the processes whose command lines contain one of these ports. Returns none on systems other than
 * Linux.
 */
function programsAt(ports: readonly number[]): readonly string[] {
  if (!existsSync('/proc/self/cmdline')) return [];
  return readdirSync('/proc').filter((pid) => {
    try {
      const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
      return ports.some((port) => words.includes(`--port=${port}`));
    } catch {
      return false;
    }
  });
}

test("the CLI stops if npm's shell is terminated without forwarding the signal", async (t) => {
  const base = await freeBase();
  // The trailing `true` keeps the shell from replacing itself with the CLI. The shell stays the parent process, as it
  // does under npm.
  const shell = spawn(
    'sh',
    ['-c', `"$NODE" --conditions=source "$CLI" --toolkit --json --port-base ${base}; true`],
    {
      stdio: ['ignore', 'pipe', 'inherit'],
      env: { ...process.env, NODE: process.execPath, CLI, npm_lifecycle_event: 'start' },
    },
  );
  t.after(() => shell.kill('SIGKILL'));
  const [line] = (await once(shell.stdout.setEncoding('utf8'), 'data')) as [string];
  const ports = portsIn(JSON.parse(line) as ToolkitAddresses);
  shell.kill('SIGTERM');
  await allFree(ports);
});
