/** Runs the servers of docs/recipes/push-endpoints.md as services under plain `dev`. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { parseEnv } from 'node:util';
import { until } from 'pubsub-guarantees-emulator';
import { ROOT } from '../../quotes.ts';

const CLI = fileURLToPath(new URL('shared/bin/pubsub-guarantees.js', ROOT));
const sourceOf = (name: string): string => readFileSync(new URL(`${name}.ts`, import.meta.url), 'utf8');

/** Starts `dev` in a new project whose service runs `source`. */
function startDev(t: TestContext, source: string) {
  const folder = mkdtempSync(join(tmpdir(), 'recipe-'));
  cpSync(new URL('pubsub-guarantees.yaml', import.meta.url), join(folder, 'pubsub-guarantees.yaml'));
  writeFileSync(join(folder, 'server.mts'), source);
  symlinkSync(fileURLToPath(new URL('node_modules', ROOT)), join(folder, 'node_modules'));
  const child = spawn(process.execPath, [CLI, 'dev', '--port-base', '0'], {
    cwd: folder,
    env: { ...process.env, NODE_OPTIONS: '--conditions=source', METADATA_SERVER_DETECTION: 'none' },
  });
  const closed = once(child, 'close');
  t.after(async () => {
    child.kill('SIGTERM');
    await closed;
    rmSync(folder, { recursive: true });
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += String(text)));
  return {
    output: () => output,
    waitFor: (pattern: RegExp) =>
      until(
        () => pattern.test(output) || (child.exitCode !== null && assert.fail(output)),
        () => `${pattern} in:\n${output}`,
      ),
    variables: () => parseEnv(readFileSync(join(folder, '.pubsub-guarantees/dev.env'), 'utf8')),
  };
}

/** Adds a route that sends SIGTERM to its own process, and publishes after the app has drained. */
const withPublishingRoute = (source: string, route: string): string => `
async function publishAfterSigterm() {
  process.kill(process.pid, 'SIGTERM');
  await new Promise((resolve) => setTimeout(resolve, 1_000));
  return await app.publish('orders', 'late');
}
process.on('exit', (code) => console.log('exit code', code));
${source.replace(/^const server = .*$/m, `$&\nserver.post('/orders', ${route});`)}`;

const PUBLISHING_ROUTES = {
  hono: 'async (c) => c.text(await publishAfterSigterm())',
  express: 'async (_request, response) => response.send(await publishAfterSigterm())',
};

const API_LISTENING = /api +Listening on \S*?(127\.0\.0\.1:\d+)/;

for (const [name, route] of Object.entries(PUBLISHING_ROUTES)) {
  test(`the ${name} recipe receives pushes from dev, and handles a duplicate once`, async (t) => {
    const dev = startDev(t, withPublishingRoute(sourceOf(name), route));
    await dev.waitFor(API_LISTENING);
    await dev.waitFor(/worker +Listening on/);
    const { LOCAL_STACK_CONTROL: control, GOOGLE_CLOUD_PROJECT: project } = dev.variables();
    const publish = async (id: string): Promise<void> => {
      const messages = [{ data: btoa(JSON.stringify(id)), attributes: { dedupId: id } }];
      const url = `${control}/v1/projects/${project}/topics/orders:publish`;
      assert.equal((await fetch(url, { method: 'POST', body: JSON.stringify({ messages }) })).status, 200);
    };
    const read = async <T>(path: string): Promise<T> => (await fetch(`${control}/${path}`)).json() as T;

    await publish('a');
    await dev.waitFor(/worker +charging a/);
    await publish('a');
    await publish('b');
    await dev.waitFor(/charging b/);
    await until(async () => {
      const { pubsub } = await read<{ pubsub: { backlog: number; outstanding: number } }>('state');
      return pubsub.backlog + pubsub.outstanding === 0;
    }, 'every message is acknowledged');

    assert.deepEqual(dev.output().match(/charging \w/g), ['charging a', 'charging b']);
    const subscription = await read<object>(`v1/projects/${project}/subscriptions/billing`);
    assert.match(JSON.stringify(subscription), /\/pubsub\?subscription=billing"/);

    await t.test('finishes a publishing request after SIGTERM, and then exits', async () => {
      const url = `http://${API_LISTENING.exec(dev.output())?.[1]}/orders`;
      const response = await fetch(url, { method: 'POST', headers: { connection: 'close' } });
      assert.equal(response.status, 200, dev.output());
      await dev.waitFor(/api +exit code 0/);
      await dev.waitFor(/worker +charging late/);
    });
  });
}

const MISTAKES = {
  'a catch-all route': ['server.use((_request, response) => void response.send("home"));', /catch-all/],
  'express.json()': ['server.use(express.json());', /express\.json\(\)/],
} as const;

for (const [mistake, [line, advice]] of Object.entries(MISTAKES)) {
  test(`an Express server fails at startup if ${mistake} comes before app.fetch`, async (t) => {
    const source = sourceOf('express').replace('server.post(', `${line}\nserver.post(`);
    const dev = startDev(t, `${source}process.on('exit', (code) => console.log('exit code', code));`);
    await dev.waitFor(/exit code 1/);
    await dev.waitFor(/\/pubsub/);
    await dev.waitFor(advice);
  });
}
