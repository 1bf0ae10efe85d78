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

for (const [behavior, script, output] of [
  ['ends synchronous work before the first publish', 'interrupt(); work();', ''],
  ['ends synchronous work that follows a publish', 'await publish(); interrupt(); work();', 'settled\n'],
  ['waits for a pending publish and then ends the script', 'await publish(interrupt);', 'settled\n'],
]) {
  test(`SIGINT ${behavior}`, () => {
    const { signal, stdout, stderr } = spawnSync(
      process.execPath,
      ['--conditions=source', '--input-type=module', '--eval', PRELUDE + script],
      { cwd: import.meta.dirname, encoding: 'utf8', timeout: 60_000, killSignal: 'SIGKILL' },
    );
    assert.deepEqual([signal, stdout], ['SIGINT', output], stderr);
  });
}
