import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { freePort } from '../free-ports.ts';
import { turnsDuring } from '../cpu-time.ts';
import { launch, type LaunchOptions, PortInUseError } from './launch.ts';
import { LISTENS, standIn, untilGone } from './testing.ts';

/** Returns the error that `launch` rejects with. The child process has exited by then. */
async function failure(options: LaunchOptions): Promise<Error> {
  let error: unknown;
  const turns = await turnsDuring(async () => {
    error = await launch(options).then(
      () => assert.fail('it started'),
      (reason: unknown) => reason,
    );
  });
  assert.ok(error instanceof Error);
  assert.ok(!error.message.includes('\n'), 'one line');
  // The launch must fail long before the three-minute startup timeout. The limit on event loop turns still allows for a
  // slow child process.
  assert.ok(turns < 60_000, `${turns} turns`);
  return error;
}

test('launch resolves once the emulator is ready, and close() leaves no process or open port', async () => {
  const port = await freePort();
  const { pid = 0, guardPid = 0, close } = await launch(standIn(port, LISTENS));
  await Promise.all([close(), close()]);
  await untilGone([pid, guardPid], [port]);
  await close();
});

test("launch detects the emulator's readiness log line even if it is split and follows a lot of output", async () => {
  const port = await freePort();
  const program = `
    for (let line = 0; line < 50_000; line++) console.error('a line of log output, and another one');
    process.stdout.write('listen');
    require('node:net').createServer().listen(port, '127.0.0.1', () => console.log('ing on ' + port));`;
  const { close } = await launch(standIn(port, program));
  await close();
});

test("launch fails if another process is listening on the emulator's port", async () => {
  const other = createServer();
  const port = await freePort();
  await new Promise<void>((resolve) => other.listen(port, '127.0.0.1', resolve));
  try {
    const stuck = `console.error('Exception in thread "main" java.net.BindException: Address already in use');
      setInterval(() => undefined, 1_000);`;
    const error = await failure(standIn(port, stuck));
    assert.ok(error instanceof PortInUseError);
    assert.equal(
      error.message,
      `the stand-in cannot listen on 127.0.0.1:${port}: the port is in use by another process`,
    );
    const options = { ...standIn(port, 'setInterval(() => undefined, 1_000);'), limitMs: 400 };
    const silent = await failure(options);
    assert.equal(silent.message, 'the stand-in was not ready within 0.4 s: no output');
  } finally {
    other.close();
  }
});

test('the launch error includes the last output lines of an emulator that exits early', async () => {
  const error = await failure(
    standIn(await freePort(), `console.error('no main\\nmanifest'); process.exit(1);`),
  );
  assert.equal(error.message, 'the stand-in exited before it was ready (exit code 1): no main | manifest');
});

test('launch reports that a jar needs a newer Java', async () => {
  const program = `console.error('java.lang.UnsupportedClassVersionError: compiled by a more recent version');`;
  const error = await failure(standIn(await freePort(), program));
  assert.match(error.message, /^the stand-in needs a newer Java: .*UnsupportedClassVersionError/);
});

test('launch times out if the emulator logs that it is ready but never responds', async () => {
  const options = standIn(await freePort(), LISTENS);
  let over = (): void => undefined;
  const error = await failure({
    ...options,
    answers: () => Promise.resolve(false),
    limitMs: 600,
    // Fires the timeout as soon as the child logs its line, instead of after a fixed time, because the startup time
    // depends on the machine's load.
    log: () => over(),
    timer(_milliseconds, reached) {
      over = reached;
      return () => undefined;
    },
  });
  assert.match(error.message, /^the stand-in was not ready within 0.6 s: listening on/);
});

test('launch fails if the emulator logs that it is ready but exits before it responds', async () => {
  const options = standIn(await freePort(), `${LISTENS} setTimeout(() => process.exit(3), 200);`);
  const error = await failure({ ...options, answers: () => Promise.resolve(false) });
  assert.match(error.message, /^the stand-in exited before it was ready \(exit code 3\): listening on/);
});

test('launch rejects with an error that names the command if the command does not exist', async () => {
  for (const kernel of [true, false]) {
    const error = await failure({ ...standIn(await freePort(), ''), command: '/nowhere/java', kernel });
    assert.match(error.message, /\/nowhere\/java/);
  }
});

test('close() kills an emulator that ignores SIGTERM', async () => {
  const port = await freePort();
  const { pid = 0, close } = await launch(
    standIn(port, `process.on('SIGTERM', () => undefined); ${LISTENS}`),
  );
  await close();
  await untilGone([pid], [port]);
});

test("an emulator's unexpected exit is logged", async () => {
  const port = await freePort();
  const logged = Promise.withResolvers<string>();
  const log = (line: string): void => {
    if (line.startsWith('the stand-in')) logged.resolve(line);
  };
  const { pid = 0, close } = await launch({ ...standIn(port, LISTENS), log });
  process.kill(pid, 'SIGKILL');
  assert.equal(await logged.promise, 'the stand-in exited unexpectedly (SIGKILL)');
  await close();
});
