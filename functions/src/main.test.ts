import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const PACKAGE = fileURLToPath(new URL('..', import.meta.url));
const framework = createRequire(import.meta.url).resolve('@google-cloud/functions-framework');

/** Starts a function as the platform does, with only these environment variables. */
async function start(
  target: string,
  env: Record<string, string>,
): Promise<{ code: number | null; err: string }> {
  const args = [join(dirname(framework), 'main.js'), `--target=${target}`, `--source=${PACKAGE}`, '--port=0'];
  const child = spawn(process.execPath, ['--conditions=source', ...args], {
    env: { NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'], ...env },
    stdio: ['ignore', 'ignore', 'pipe'],
    // Kills a function that starts unexpectedly.
    timeout: 240_000,
  });
  let err = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => (err += text));
  const [code] = (await once(child, 'close')) as [number | null];
  return { code, err };
}

test('a function without environment variables exits and names the first missing variable', async () => {
  const { code, err } = await start('dedup', {});
  assert.equal(code, 1);
  assert.equal(err, 'cannot start: GOOGLE_CLOUD_PROJECT is not set. Expected: the project ID.\n');
});

test('a function without a dead-letter topic does not start', async () => {
  const { code, err } = await start('fifo', { GOOGLE_CLOUD_PROJECT: 'p', TARGET_TOPIC: 'out' });
  assert.equal(code, 1);
  assert.match(err, /^cannot start: DEAD_LETTER_TOPIC is not set\. Expected: [^\n]+\n$/);
});

test('a function with a malformed PUBSUB_EMULATOR_HOST does not start', async () => {
  const env = { GOOGLE_CLOUD_PROJECT: 'p', TARGET_TOPIC: 'out', DEAD_LETTER_TOPIC: 'dead' };
  const { code, err } = await start('dedup', { ...env, PUBSUB_EMULATOR_HOST: '::1:21000' });
  assert.equal(code, 1);
  assert.match(err, /^cannot start: PUBSUB_EMULATOR_HOST is "::1:21000"\. Expected: host:port[^\n]+\n$/);
});

test('a function with CHECK_WINDOWS=enforce does not start if its time limits conflict', async () => {
  const env = { GOOGLE_CLOUD_PROJECT: 'p', TARGET_TOPIC: 'out', DEAD_LETTER_TOPIC: 'dead' };
  const broken = { CHECK_WINDOWS: 'enforce', PUBLISHER_REPEATS_WITHIN: '9d' };
  const { code, err } = await start('dedup', { ...env, ...broken, METADATA_SERVER_DETECTION: 'none' });
  assert.equal(code, 1);
  assert.match(err, /^cannot start: CHECK_WINDOWS is "enforce".*REPEAT_OUTLIVES_RECORDS/);
});

test('an unknown FUNCTION_TARGET fails at startup with a list of the valid targets', async () => {
  const { code, err } = await start('nonsense', { GOOGLE_CLOUD_PROJECT: 'p' });
  assert.equal(code, 1);
  assert.match(err, /FUNCTION_TARGET is "nonsense"\. Expected: one of dedup, delay, fifo, pipeline, saga/);
});

test("invalid JSON is rejected by the function, not by the framework's body parser", async (context) => {
  const port = await freePort();
  const child = spawn(
    process.execPath,
    [
      '--conditions=source',
      join(dirname(framework), 'main.js'),
      '--target=dedup',
      `--source=${PACKAGE}`,
      `--port=${port}`,
      '--signature-type=http',
    ],
    {
      env: {
        NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
        GOOGLE_CLOUD_PROJECT: 'p',
        TARGET_TOPIC: 'out',
        DEAD_LETTER_TOPIC: 'dead',
        METADATA_SERVER_DETECTION: 'none',
        PUBSUB_EMULATOR_HOST: '127.0.0.1:1',
        FIRESTORE_EMULATOR_HOST: '127.0.0.1:1',
      },
      stdio: 'ignore',
    },
  );
  context.after(async () => {
    const gone = once(child, 'exit');
    child.kill('SIGKILL');
    await gone;
  });
  const post = async (body: string, headers: Record<string, string>): Promise<[number, string]> => {
    const response = await fetch(`http://127.0.0.1:${port}/`, { method: 'POST', body, headers });
    return [response.status, await response.text()];
  };
  await until(() => {
    assert.equal(child.exitCode, null);
    return fetch(`http://127.0.0.1:${port}/`, { headers: { connection: 'close' } }).then(
      () => true,
      () => false,
    );
  }, 'it listens');
  const [status, text] = await post('{', { 'content-type': 'application/json' });
  assert.equal(status, 400);
  assert.match(text, /^\{"error":"The body is not a JSON object\. Expected: a Pub\/Sub push/);
});
