import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { test } from 'node:test';
import { libraryCommand } from '../../../../deploy/src/assets.ts';
import { allFree, freeBase } from '../../stack/cli-fixture.ts';
import { until } from '../../until.ts';
import { APP_PRELUDE, clientOf, outputReader, project, save } from './fixture.ts';

const WORKER = `subscribers:
  billing: { topic: orders, inOrder: true, later: true }
services:
  worker:
    command: node --conditions=source worker.mjs
    subscribers: [billing]
    env: { MODE: live, STRIPE_KEY: { secret: stripe-key } }
`;
const WORKER_FILES = {
  'worker.mjs': `${APP_PRELUDE}
    import { handle } from './handle.mjs';
    console.log('{"mode":"%s","key":"%s"}', process.env.MODE, process.env.STRIPE_KEY);
    app.subscribe('billing', handle);`,
  'handle.mjs': handler('first'),
};

function handler(version: string): string {
  return `export const handle = async (message) => console.log('${version} got', message.text());`;
}

test('plain dev runs a service and pushes to it', async (t) => {
  const shop = project(t, WORKER, WORKER_FILES, { STRIPE_KEY: 'from-shell' });
  const base = await freeBase();
  const dev = shop.dev('--port-base', String(base));
  const { request, publish } = clientOf(await shop.ready(dev));
  const next = outputReader(dev);
  const cli = (...args: string[]): string =>
    execFileSync(process.execPath, [libraryCommand(), ...args], { cwd: shop.path('.'), encoding: 'utf8' });

  await t.test(
    'a message waits until the service listens, which gets its variables and secrets',
    async () => {
      cli('publish', 'orders', 'early');
      await next(new RegExp(`^ {2}worker +http://127.0.0.1:${base + 5}$`, 'm'));
      await next(/Z {2}worker +\{"mode":"live","key":"from-shell"\}$/m);
      await next(/worker +first got early/);
    },
  );

  await t.test('a clock move delivers a delayed message and sweeps the service', async () => {
    await publish('orders', 'reminder', { delay: '3600' });
    await until(async () => (await request('desk/waiting')).includes('reminder'), 'the message waits');
    await request('clock/advance', { by: '61m' });
    assert.match(await request('deployment/job?name=worker'), /"status":\{"code":0\}/);
    await next(/first got reminder/);
  });

  await t.test("Desk's retry of a dead letter reaches the service", async () => {
    await publish('billing-dead-letters', 'revived');
    await next(/Stored a dead letter/);
    cli('desk', 'dead-letters', 'relaunch', '--consumer=billing', '--reason=test', '--yes');
    await next(/first got revived/);
  });

  await t.test(
    'a syntax error in an imported file is shown, and the next save delivers the backlog',
    async () => {
      // On a frozen clock, a message that had failed once would stay in its backoff.
      await request('clock/freeze', {});
      save(shop.path('handle.mjs'), 'export const = 1;');
      await next(/Restarting, because handle.mjs changed/);
      await publish('orders', 'held');
      await next(/SyntaxError[^]*exited with code 1/);
      save(shop.path('handle.mjs'), handler('second'));
      await next(/second got held/);
      assert.doesNotMatch(dev.out(), /push of .* failed|could not be reached/);
    },
  );

  await t.test('Ctrl-C stops the service and deletes its files', async () => {
    dev.process.kill('SIGINT');
    assert.equal(await dev.ended, 0, dev.err());
    await allFree([base + 5]);
    assert.deepEqual(readdirSync(shop.path('.pubsub-guarantees')), ['.gitignore']);
  });
});

test('dev names a secret that has no value, and its line', async (t) => {
  const dev = project(t, WORKER, WORKER_FILES).dev();
  assert.equal(await dev.ended, 1);
  assert.match(dev.err(), /yaml:7: STRIPE_KEY of worker is a secret.*"STRIPE_KEY=VALUE" to the file .env/);
});

test('dev takes a secret, and no other variable, from the file .env', async (t) => {
  const dev = project(t, WORKER.replace('MODE: live, ', ''), {
    ...WORKER_FILES,
    '.env': 'STRIPE_KEY=from-file\nMODE=live\n',
  }).dev('--port-base', '0');
  await outputReader(dev)(/"mode":"undefined","key":"from-file"/);
});

test('dev with a command starts no service, needs no secret and lets every subscriber pull', async (t) => {
  const script = `
    const { LOCAL_STACK_CONTROL, PUBSUB_GUARANTEES } = process.env;
    const response = await fetch(LOCAL_STACK_CONTROL + '/v1/projects/demo-project/subscriptions/billing');
    console.log(JSON.stringify([JSON.parse(PUBSUB_GUARANTEES), await response.json()]));`;
  const config = WORKER.replace(', later: true', '');
  const dev = project(t, config, { ...WORKER_FILES, 'show.mjs': script }).dev(
    '--',
    process.execPath,
    'show.mjs',
  );
  assert.equal(await dev.ended, 0, dev.err());
  assert.match(dev.out(), /^\[\{"version":2,.*"ackDeadlineSeconds":90/);
  assert.doesNotMatch(dev.out() + dev.err(), /worker|runBy|pushEndpoint":"h|warning/);
});

test('dev supervises a server that another command starts', async (t) => {
  const config = `subscribers:
  search: { topic: orders }
services:
  api: { command: sh start.sh, subscribers: [search], mount: /pubsub }
  typo: { command: no-such-program, alwaysOn: true }
`;
  const server = `
    import { createServer } from 'node:http';
    import './routes.mjs';
    createServer((request, response) => response.end(console.log('catch-all', request.url))).listen(process.env.PORT, '127.0.0.1');`;
  const files = { 'start.sh': `"${process.execPath}" server.mjs; echo done`, 'server.mjs': server };
  const shop = project(t, config, files);
  const dev = shop.dev();
  const { request, publish } = clientOf(await shop.ready(dev));
  const next = outputReader(dev);

  await t.test('a command that cannot be run is reported', () =>
    until(() => /typo +ERROR {2}The command cannot be run.*no-such-program/.test(dev.out())).then(
      () => undefined,
    ),
  );

  await t.test(
    'creating a missing module starts the server, whose catch-all route gets no message',
    async () => {
      await publish('orders', 'kept');
      await next(/ERR_MODULE_NOT_FOUND[^]*api +ERROR/);
      save(shop.path('routes.mjs'), '');
      await next(/catch-all \/pubsub\?probe[^]*catch-all \/pubsub\?probe/);
      assert.doesNotMatch(dev.out(), /\?subscription/);
      assert.match(await request('desk/subscriptions/demo-project/search'), /kept/);
    },
  );

  await t.test('the server ends if dev is killed', async () => {
    const [, port] = /api +http:\/\/127.0.0.1:(\d+)/.exec(dev.out()) ?? [];
    assert.equal((await fetch(`http://127.0.0.1:${port}`)).status, 200);
    dev.process.kill('SIGKILL');
    await allFree([Number(port)]);
  });
});

test('dev runs the dev command of a workspace package', async (t) => {
  const shop = project(t, '');
  for (const name of ['api', 'lib', 'node_modules/.bin']) mkdirSync(shop.path(name), { recursive: true });
  symlinkSync(process.execPath, shop.path('node_modules/.bin/runner'));
  symlinkSync('../lib', shop.path('node_modules/lib'));
  const server = (version: number): string => `import 'lib/index.mjs';
    import { createServer } from 'node:http';
    createServer((request, response) => response.end(console.log('version ${version}', request.url, request.headers['content-length']))).listen(process.env.PORT, '127.0.0.1');`;
  save(shop.path('lib/index.mjs'), '');
  save(shop.path('api/main.mjs'), server(1));
  save(shop.path('api/package.json'), '{"scripts":{"build":"tsc"}}');
  save(
    shop.path('api/pubsub-guarantees.yaml'),
    `subscribers:
  search: { topic: orders }
services:
  api: { command: node dist/main.js, dev: runner --watch-path=main.mjs main.mjs, subscribers: [search] }
  stale: { command: node dist/main.js, alwaysOn: true }
`,
  );
  const dev = shop.dev('--config', 'api/pubsub-guarantees.yaml', '--inspect');
  const next = outputReader(dev);
  const cli = (...args: string[]): string =>
    spawnSync(process.execPath, [libraryCommand(), ...args], { cwd: shop.path('api'), encoding: 'utf8' })
      .stdout;

  await t.test('only the service without the key gets a hint', async () => {
    await next(/Set services.stale.dev/);
    assert.doesNotMatch(dev.out(), /services.api.dev/);
  });

  await t.test('the debugger port belongs to the program, not to its watcher', async () => {
    const [, address] = await next(/api +Debugger listening on ws:\/\/([\d.:]+)/);
    assert.match(await (await fetch(`http://${address}/json`)).text(), /main\.mjs/);
  });

  await t.test('a server without the library causes warnings, but gets its messages', async () => {
    await next(/WARNING {2}guarantees\(\) did not answer/);
    assert.match(cli('desk', 'doctor', '--json'), /does not seem to answer/);
    cli('publish', 'orders', 'raw');
    await next(/version 1 \S*\?subscription/);
  });

  await t.test('the probe has no body that a plain push endpoint could take for a message', () => {
    assert.deepEqual(new Set(dev.out().match(/\?probe \S+/g)), new Set(['?probe 0']));
  });

  await t.test('dev restarts the command only for a save that its watcher ignores', async () => {
    save(shop.path('api/main.mjs'), `${server(2)} console.log('edited');`);
    await next(/edited/);
    save(shop.path('lib/index.mjs'), 'console.log("new library");');
    await next(/new library/);
    assert.deepEqual(dev.out().match(/Restarting, because \S+/g), ['Restarting, because ../lib/index.mjs']);
  });
});

test('dev lets a require hook compile the entry file, as ts-node does', async (t) => {
  const shop = project(t, 'services:\n  api: { command: node -r ./ts-node.cjs main.ts, alwaysOn: true }\n');
  save(shop.path('ts-node.cjs'), `require.extensions['.ts'] = () => console.log('compiled by the hook');`);
  save(shop.path('package.json'), '{}');
  save(shop.path('main.ts'), `import 'node:os'; console.log('compiled by Node');`);
  const [, compiler] = await outputReader(shop.dev())(/compiled by (.*)/);
  assert.equal(compiler, 'the hook');
});

test('dev restarts a program that only imports another module after the save', async (t) => {
  const shop = project(t, 'services:\n  api: { command: node main.mjs watch, alwaysOn: true }\n');
  const program = (version: number) =>
    `console.log('version ${version}'); let count = 0; setInterval(() => import('./lazy.mjs?' + count++), 200);`;
  save(shop.path('lazy.mjs'), '');
  save(shop.path('main.mjs'), program(1));
  const next = outputReader(shop.dev());
  await next(/version 1/);
  save(shop.path('main.mjs'), program(2));
  assert.equal((await next(/version (?!1)(\d)/))[1], '2');
});
