/** Ctrl-C in a script that only publishes. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';

/** The schema runs during a publish and then fails it, so the script needs no server. */
const PRELUDE = `
  import { setImmediate } from 'node:timers/promises';
  import { guarantees } from 'pubsub-guarantees/app';
  const app = guarantees({ projectId: 'demo-project' });
  const interrupt = () => process.kill(process.pid, 'SIGINT');
  const work = () => (Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000), console.log('worked'));
  const publish = (during) => {
    const validate = async () => (await setImmediate(), await during?.(), { issues: [{ message: 'no' }] });
    const schema = { '~standard': { version: 1, vendor: 'test', validate } };
    return app.publish('orders', {}, { schema }).catch(() => console.log('settled'));
  };`;

function runScript(script: string, wrapper: readonly string[] = []) {
  const [command, ...args] = [...wrapper, process.execPath, '--conditions=source', '--input-type=module'];
  return spawnSync(command!, [...args, '--eval', PRELUDE + script], {
    cwd: import.meta.dirname,
    encoding: 'utf8',
    timeout: 60_000,
    killSignal: 'SIGKILL',
  });
}

for (const [behavior, script, output] of [
  ['ends synchronous work before the first publish', 'interrupt(); work();', ''],
  ['ends synchronous work that follows a publish', 'await publish(); interrupt(); work();', 'settled\n'],
  ['waits for a pending publish and then ends the script', 'await publish(interrupt);', 'settled\n'],
]) {
  test(`SIGINT ${behavior}`, () => {
    const { signal, stdout, stderr } = runScript(script!);
    assert.deepEqual([signal, stdout], ['SIGINT', output], stderr);
  });
}

test('a publish does not restore a SIGTERM listener that the program has removed', () => {
  const { stdout, stderr } = runScript(
    `process.removeAllListeners('SIGTERM'); await publish(); console.log(process.listeners('SIGTERM').join());`,
  );
  assert.equal(stdout, 'settled\n\n', stderr);
});

const UNSHARE = ['--pid', '--fork', '--mount-proc', '--kill-child'];
const skip =
  spawnSync('unshare', [...UNSHARE, 'true']).status !== 0 && 'unshare cannot create a PID namespace';

test("SIGINT ends an idle app that is a container's first process", { skip }, () => {
  const { status, stderr } = runScript('setTimeout(() => {}, 30_000); interrupt();', ['unshare', ...UNSHARE]);
  assert.equal(status, 130, stderr);
});
