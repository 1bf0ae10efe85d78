/** The NestJS recipe, compiled to CommonJS and run under `pubsub-guarantees dev`. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { postDuringShutdown } from '../in-flight.ts';
import { startProgram } from '../npm/program.ts';
import { CLI, outputOf, whileRunning } from './dev.ts';
import { env, installProject, run } from './project.ts';

async function startNest(t: TestContext, folder: string) {
  const dev = startProgram(t, [CLI, 'dev', '--port-base', '0', '--', 'node', 'dist/main.js'], {
    cwd: folder,
    env: { ...env, PORT: '0' },
  });
  const output = (): string => outputOf(dev);
  const waitFor = (text: string): Promise<unknown> => whileRunning(dev, () => output().includes(text));
  await waitFor('listens on');
  const [, pid, url] = /process (\d+) listens on (\S+)/.exec(output()) ?? [];
  return {
    dev,
    url,
    waitFor,
    sendSigterm: () => process.kill(Number(pid), 'SIGTERM'),
    waitForExit: () => until(() => dev.hasEnded(), output),
  };
}

for (const version of ['11.2.14', '12.6.3']) {
  test(`NestJS ${version}: a duplicate is charged once, and SIGTERM waits for handlers and requests`, async (t) => {
    const packages = ['common', 'core', 'platform-express'].map((name) => `@nestjs/${name}@${version}`);
    const folder = await installProject(t, 'nestjs', { packages, emulator: true });
    if (folder === undefined) return;
    await run(folder, 'npm', ['run', 'build']);
    const { dev, url, waitFor, sendSigterm, waitForExit } = await startNest(t, folder);
    const place = async (id: string): Promise<void> => {
      const body = JSON.stringify({ id, cents: 100 });
      const headers = { 'content-type': 'application/json', connection: 'close' };
      assert.equal((await fetch(`${url}/orders`, { method: 'POST', headers, body })).status, 201);
    };
    await place('order-1');
    await waitFor('charged order-1');
    await place('order-1');
    await place('order-2');
    await waitFor('charging order-2');
    sendSigterm();
    await waitForExit();

    assert.deepEqual(
      dev.lines.filter((line) => /^(?:charg|payments)/.test(line)),
      [
        'charging order-1',
        'charged order-1: 100',
        'charging order-2',
        'charged order-2: 100',
        'payments closed',
      ],
    );

    // This needs a second process, because an open request delays the hook until the handler has ended.
    const second = await startNest(t, folder);
    const order = { id: 'order-3', cents: 100 };
    const { status } = await postDuringShutdown(`${second.url}/orders`, order, second.sendSigterm);
    assert.equal(status, 201, outputOf(second.dev));
    await second.waitForExit();
  });
}
