/** Applies a config file with each kind of service, and runs the services with the resulting variables and roles. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { needsProvider } from '../../../deploy/checks/src/google/server.ts';
import { outputOf } from '../../../deploy/checks/src/plans.ts';
import { initRoot, planStack } from '../../../deploy/checks/src/stack/root.ts';
import { terraform } from '../../../deploy/checks/src/terraform.ts';
import { needsOpenssl } from '../../../tests/src/deployed/certificates.ts';
import { ENDPOINT_ORIGIN } from '../../../tests/src/deployed/front.ts';
import { KEEP_ALIVE, listenOnLoopback } from '../../../tests/src/deployed/loopback-server.ts';
import { readClaims, startDeployment } from './deployment.ts';
import { writePackages } from './packages.ts';

const DELAY_MS = 3_000;
const CONFIG = `project: demo-project
region: europe-west1
subscribers:
  pushed: { topic: orders, once: true, inOrder: true, later: true }
  pulled: { topic: orders, once: true, inOrder: true, later: true }
  proxied: { topic: orders, once: true, inOrder: true, later: true }
services:
  web: { command: node index.js, subscribers: [pushed], env: { SUBSCRIBER: pushed, NODE_OPTIONS: --conditions=source } }
  worker:
    command: node index.js
    subscribers: [pulled]
    alwaysOn: true
    env: { SUBSCRIBER: pulled, NODE_OPTIONS: --conditions=source }
  proxy: { url: "${ENDPOINT_ORIGIN}/push", subscribers: [proxied] }
republisher: { image: registry.example/republisher }
`;

const skip = needsProvider.skip || needsOpenssl.skip;

test('a push service, a pulling worker and the proxy keep the guarantees over TLS', { skip }, async () => {
  await using resources = new AsyncDisposableStack();
  const there = resources.adopt((await terraform({ newProject: true }))!, (each) => each.close());
  outputOf(await initRoot(there));
  const plan = await planStack(there, CONFIG, 'apply');
  const packages = resources.adopt(await writePackages(), (each) => each.remove());

  let endpointOutput = '';
  const callers = new Set<string | undefined>();
  const endpoint = createServer(KEEP_ALIVE, (request, response) => {
    callers.add(readClaims(request.headers.authorization).email);
    void json(request).then((body) => {
      const text = atob((body as { message: { data: string } }).message.data);
      endpointOutput += `handled ${text.trim()} ${text.length} ${Date.now()}\n`;
      response.writeHead(204).end();
    });
  });
  const endpointUrl = `http://127.0.0.1:${await listenOnLoopback(endpoint, resources)}`;
  const deployment = resources.use(await startDeployment(plan.resources, { endpointUrl }));
  for (const name of ['republisher', 'proxy']) await deployment.start(name, join(packages.path, name));
  const web = await deployment.start('web', join(packages.path, 'service'));
  const worker = await deployment.start('worker', join(packages.path, 'service'));
  const listHandled = () =>
    [web.output(), worker.output(), endpointOutput].map((output) => [
      ...output.matchAll(/^handled (\w+ \d+) (\d+)$/gm),
    ]);
  const untilHandled = (count: number) =>
    deployment.until(() => listHandled().every(({ length }) => length >= count) && deployment.isDrained());

  for (const sequence of '3231') {
    const text = sequence.padEnd(sequence === '3' ? 2_000_000 : 1);
    await deployment.publish('orders', text, { sequenceKey: 'key', sequence, dedupId: sequence });
    await deployment.until(deployment.isDrained);
  }
  await untilHandled(3);
  await deployment.tokens.expire();
  for (const id of 'aa') await deployment.publish('orders', id, { dedupId: id });
  await untilHandled(4);
  const dueMs = Date.now() + DELAY_MS;
  await deployment.publish('orders', 'late', { delay: `${DELAY_MS}ms` });
  await untilHandled(5);

  for (const handled of listHandled()) {
    assert.deepEqual(
      handled.map(([, message]) => message),
      ['1 1', '2 1', '3 2000000', 'a 1', 'late 4'],
    );
    assert.ok(Number(handled.at(-1)?.[2]) >= dueMs, 'the delayed message ran early');
  }
  assert.deepEqual([...callers], ['proxy-run@demo-project.iam.gserviceaccount.com']);
});
