import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { freePort, PROGRAM_PRELOAD, startStack, until } from 'pubsub-guarantees-emulator';

test('POST /CONSUMER stores a dead letter for that consumer, or returns 503 if the store fails', async (t) => {
  const stack = await startStack({ services: ['firestore'] });
  const port = await freePort();
  const framework = fileURLToPath(
    new URL('main.js', import.meta.resolve('@google-cloud/functions-framework')),
  );
  const child = spawn(process.execPath, ['--conditions=source', `--import=${PROGRAM_PRELOAD}`, framework], {
    cwd: fileURLToPath(new URL('..', import.meta.url)),
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    env: {
      NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
      PORT: String(port),
      FUNCTION_TARGET: 'dead-letters',
      DESK_DESCRIPTION: JSON.stringify({ version: 1, project: 'shop', functions: [] }),
      FIRESTORE_EMULATOR_HOST: stack.addresses.firestore,
    },
  });
  const gone = once(child, 'exit');
  t.after(async () => {
    child.kill('SIGKILL');
    await Promise.all([gone, stack.close()]);
  });
  const message = { data: btoa('x'), messageId: '1', publishTime: new Date().toISOString() };
  const body = JSON.stringify({ message, subscription: 'projects/shop/subscriptions/dead' });
  const post = (path: string) =>
    fetch(`http://127.0.0.1:${port}${path}`, {
      method: 'POST',
      body,
      headers: { 'content-type': 'application/json' },
    });
  await until(
    () => (assert.equal(child.exitCode, null), post('/sweep').then(Boolean, () => false)),
    'it listens',
  );
  assert.deepEqual(await (await post('/sweep')).json(), { due: 0, done: 0, failed: 0, isWhole: true });

  stack.faults.set({
    rules: [{ service: 'firestore', method: 'Commit', action: { type: 'fail', code: 'PERMISSION_DENIED' } }],
  });
  assert.equal((await post('/billing')).status, 503);
  stack.faults.clear();
  assert.equal((await post('/billing')).status, 204);
  assert.match(JSON.stringify(stack.save()), /consumer\\":\\"billing/);
});
