import assert from 'node:assert/strict';
import { test } from 'node:test';
import { postgresBinaries } from '../../postgres/postgres-server.ts';
import { DEAD_PROXY } from '../../stack/cli-fixture.ts';
import { clientOf, outputReader, project, save } from './fixture.ts';

const skip = postgresBinaries().length === 0 && 'needs Postgres on this machine';
const configWith = (subscriber: string) => `
stores: { postgres: { migrate: node absent.mjs } }
subscribers:
  ${subscriber}: { topic: orders }
  search: { topic: pages, later: true }
services:
  worker: { command: node absent.mjs, subscribers: [${subscriber}], env: { KEY: { secret: absent } } }
  search-in: { url: "https://search.example/", subscribers: [search] }
`;

test('--no-services needs none of the project’s code or secrets, also after a reload', {
  skip,
}, async (t) => {
  const shop = project(t, configWith('billing'), {}, DEAD_PROXY);
  const run = shop.dev('--no-services');
  const next = outputReader(run);
  const client = clientOf(await shop.ready(run));
  const assertPulls = async (subscriber: string) => {
    await next(/--no-services skips "node absent.mjs"[^]*Set services\.search-in\.dev/);
    await client.publish('orders', 'paid');
    assert.deepEqual(await client.receive(subscriber, 1), ['paid']);
  };
  await assertPulls('billing');
  save(shop.path('pubsub-guarantees.yaml'), configWith('shipping'));
  await assertPulls('shipping');
  assert.doesNotMatch(run.out(), /KEY|error/i);
  assert.equal((await shop.ready(run))['no_grpc_proxy'], 'localhost,127.0.0.1');
});
