/** The NestJS recipe, compiled to CommonJS and run under `pubsub-guarantees dev`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { startProgram } from '../npm/program.ts';
import { env, installProject, run } from './project.ts';

const COMMAND = 'node_modules/.bin/pubsub-guarantees';

for (const version of ['11.2.14', '12.6.3']) {
  test(`NestJS ${version}: a duplicate is charged once, and SIGTERM waits for the handler`, async (t) => {
    const packages = ['common', 'core', 'platform-express'].map((name) => `@nestjs/${name}@${version}`);
    const folder = await installProject(t, 'nestjs', { packages, emulator: true });
    if (folder === undefined) return;
    await run(folder, 'npm', ['run', 'build']);
    const dev = startProgram(t, [COMMAND, 'dev', '--port-base', '0', '--', 'node', 'dist/main.js'], {
      cwd: folder,
      env: { ...env, PORT: '0' },
    });
    const output = (): string => `${dev.lines.join('\n')}\n${dev.errors()}`;
    const waitFor = (text: string): Promise<unknown> =>
      until(() => output().includes(text) || (dev.hasEnded() && assert.fail(output())), output);

    await waitFor('listens on');
    const [, pid, url] = /process (\d+) listens on (\S+)/.exec(output()) ?? [];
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
    process.kill(Number(pid), 'SIGTERM');
    await until(() => dev.hasEnded(), output);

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
  });
}
