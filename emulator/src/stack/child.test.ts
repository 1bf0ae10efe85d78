import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { Agent, get, type IncomingMessage } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import { test, type TestContext } from 'node:test';
import { setTimeout as wait } from 'node:timers/promises';
import { freePort } from '../free-ports.ts';
import { until } from '../until.ts';
import { type Child, createChild, type ChildOptions, isPortListening } from './child.ts';
import { folder, freeBase } from './cli-fixture.ts';

type Clock = Required<ChildOptions>['clock'];

/**
 * Creates a supervised child with this source, which is killed when the test ends. `clock` builds a clock from the
 * child's output so far.
 */
async function program(
  t: TestContext,
  source: (port: number, file: (name: string) => string) => string,
  limits: Required<ChildOptions>['limits'],
  clock?: (lines: readonly string[], file: (name: string) => string) => Clock,
): Promise<Readonly<{ started: Child; port: number; lines: string[] }>> {
  const [file, port] = [folder(t), await freePort()];
  writeFileSync(file('main.mjs'), source(port, file));
  const lines: string[] = [];
  const log = (line: string): void => void lines.push(line);
  const options: ChildOptions = { name: 'slow', args: [file('main.mjs')], env: {}, port, log, limits };
  const started = createChild({ ...options, ...(clock && { clock: clock(lines, file) }) });
  t.after(() => started.kill());
  return { started, port, lines };
}

/**
 * A fake clock that advances by `passes()` milliseconds each time the supervisor checks whether the child is listening.
 * It keeps the test independent of machine load.
 */
function clockOf(passes: () => number): Clock {
  let now = 0;
  return {
    now: () => now,
    async pause(milliseconds) {
      await wait(milliseconds);
      now += passes();
    },
  };
}

/** The most time that one check of the child's port can count toward the startup timeout. */
const LOOK_MS = 250;
/** A clock that starts running once the child has written output. */
const onceHeard = (lines: readonly string[]): Clock => clockOf(() => (lines.length > 0 ? LOOK_MS : 0));

const listen = (port: number): string =>
  `(await import('node:net')).createServer().listen(${port}, '127.0.0.1');`;

test("a child process starts with V8's young generation limited to 16 MB", async (t) => {
  const source = (port: number): string => `console.log(process.execArgv.join(' ')); ${listen(port)}`;
  const { started, lines } = await program(t, source, { silenceMs: 60_000, totalMs: 600_000 });
  await started.start();
  await until(() => lines.length > 0, 'the program has written its flags');
  assert.match(lines.join('\n'), /--max-semi-space-size=16\b/);
});

test('start keeps waiting for a child that is still loading modules', async (t) => {
  const modules = 24;
  let loaded = 0;
  const { started } = await program(
    t,
    (port, file) => {
      // Each module simulates slow loading. It blocks the child process until the fake clock creates the module's `.go`
      // file.
      const block = `const { existsSync, writeFileSync } = require('node:fs');
        do Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
        while (!existsSync(__filename + '.go'));
        writeFileSync(__filename + '.done', '');`;
      for (let n = 0; n < modules; n += 1) writeFileSync(file(`m${n}.cjs`), block);
      const required = Array.from({ length: modules }, (_, n) => `require('./m${n}.cjs');`).join('\n');
      writeFileSync(file('all.cjs'), required);
      return `import './all.cjs';\n${listen(port)}`;
    },
    { silenceMs: 4_000, totalMs: 600_000 },
    (_lines, file) => {
      writeFileSync(file('m0.cjs.go'), '');
      // Time only advances after a module has loaded, so a child that gets no CPU does not appear stalled.
      return clockOf(() => {
        if (!existsSync(file(`m${loaded}.cjs.done`))) return 0;
        loaded += 1;
        writeFileSync(file(`m${loaded}.cjs.go`), '');
        return LOOK_MS;
      });
    },
  );
  await started.start();
  assert.ok(loaded * LOOK_MS > 4_000, `it was to take longer than it may be silent: ${loaded} modules`);
});

test('start kills a child that makes no progress and reports its last output', async (t) => {
  const { started } = await program(
    t,
    () => `console.log('looking for the database'); setInterval(() => {}, 1000);`,
    { silenceMs: 1_000, totalMs: 600_000 },
    onceHeard,
  );
  await assert.rejects(
    started.start(),
    /^Error: slow did not listen on port \d+: it reported nothing for 1 s: looking for the database$/,
  );
});

test('start kills a child that keeps writing output but never listens', async (t) => {
  const { started } = await program(
    t,
    () => `setInterval(() => console.log('not yet'), 20);`,
    { silenceMs: 60_000, totalMs: 1_000 },
    onceHeard,
  );
  await assert.rejects(started.start(), /^Error: slow did not listen on port \d+ within 1 s: not yet/);
});

test('isPortListening detects an open port even if the calling process stalls past the timeout', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  const answer = isPortListening((server.address() as AddressInfo).port, '127.0.0.1', 50);
  // Block this process while the OS completes the connection.
  process.nextTick(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300));
  assert.equal(await answer, true);
});

test('start reports the exit code or signal of a child that exits during startup', async (t) => {
  const limits = { silenceMs: 60_000, totalMs: 600_000 };
  const cases = [
    [
      `console.error('no such topic'); process.exitCode = 3;`,
      'slow did not start (exit code 3): no such topic',
    ],
    [`process.kill(process.pid, 'SIGKILL');`, 'slow did not start (ended by SIGKILL): no output'],
    [`process.kill(process.pid, 'SIGINT');`, 'slow did not start (ended by SIGINT): no output'],
  ] as const;
  for (const [source, message] of cases) {
    const { started } = await program(t, () => source, limits);
    await assert.rejects(started.start(), { message });
  }
});

test('Ctrl-C reaches the program that starts the toolkit but does not kill its child processes', async (t) => {
  const base = await freeBase();
  // Like `npm run demo`, this program handles SIGINT itself. It exits after the test has sent all signals.
  const source = `
    const { startToolkit } = await import(${JSON.stringify(new URL('./toolkit/toolkit.ts', import.meta.url).href)});
    process.on('SIGINT', () => console.log('interrupted'));
    try {
      const toolkit = await startToolkit({ portBase: ${base} });
      for await (const _ of process.stdin);
      await toolkit.close();
      console.log('started');
    } catch (error) {
      console.log(error.message);
      process.exit(1);
    }`;
  const starter = spawn(process.execPath, ['--conditions=source', '--input-type=module', '-e', source], {
    stdio: ['pipe', 'pipe', 'inherit'],
    // Use a separate process group, because a terminal sends Ctrl-C to the whole group.
    detached: true,
  });
  t.after(() => starter.kill('SIGKILL'));
  let said = '';
  starter.stdout.setEncoding('utf8').on('data', (text: string) => (said += text));
  const ended = once(starter, 'close');
  // Wait for the emulator servers. The functions start listening some seconds later, so the toolkit is still starting.
  await until(() => isPortListening(base), 'the servers listen');
  const isUp = (): boolean => starter.exitCode === null && starter.signalCode === null;
  for (let times = 0; times < 3 && isUp(); times += 1) {
    try {
      process.kill(-(starter.pid ?? 0), 'SIGINT');
    } catch (error) {
      assert.equal((error as NodeJS.ErrnoException).code, 'ESRCH');
      break;
    }
    await wait(100);
  }
  await until(() => said.includes('interrupted') || !isUp(), 'it was interrupted');
  starter.stdin.end();
  await ended;
  assert.match(said, /^(interrupted\n)+started\n$/);
});

test("a child's HTTP server keeps idle connections open without a keep-alive timeout", async (t) => {
  const { started, port } = await program(
    t,
    (own) =>
      `(await import('node:http')).createServer((_, response) => response.end('ok')).listen(${own}, '127.0.0.1');`,
    { silenceMs: 60_000, totalMs: 600_000 },
  );
  await started.start();
  const agent = new Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  const answered = once(get({ agent, port, host: '127.0.0.1' }), 'response');
  const [response] = (await answered) as [IncomingMessage];
  response.resume();
  assert.deepEqual([response.headers.connection, response.headers['keep-alive']], ['keep-alive', undefined]);
});
