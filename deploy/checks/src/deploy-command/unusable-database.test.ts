/** Tests the preflight check of a database that nothing uses. Every deployment still writes its index settings. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { runPreflight } from '../../../src/deploy/preflight/preflight.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { googleApis } from '../google/server.ts';
import type { JsonObject } from '../module.ts';

const PLACE = { project: 'demo-project', region: 'europe-west1' };
const CONFIG = load('database: { name: mine, existing: true }\ntopics: { orders: {} }\ndesk: false');

async function check(t: TestContext, database?: JsonObject): Promise<string> {
  const apis = await googleApis();
  t.after(async () => apis.close());
  if (database) apis.resources.set('firestore/projects/demo-project/databases/mine', database);
  const { origin } = new URL(apis.environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT']!);
  const google = new GoogleProject(PLACE.project, {
    getToken: async () => 'made-up-token',
    customEndpoint: (api, version) => `${origin}/${api}/${version}/`,
  });
  return (await runPreflight(google, { ...CONFIG, ...PLACE })).join();
}

test('a database of the Enterprise edition is an error', async (t) => {
  const database = { type: 'FIRESTORE_NATIVE', databaseEdition: 'ENTERPRISE' };
  await assert.rejects(check(t, database), /"mine" uses the Enterprise edition/);
});

test('a database in Datastore mode is an error', async (t) => {
  await assert.rejects(check(t, { type: 'DATASTORE_MODE' }), /"mine" is in Datastore mode/);
});

test('a missing database is a warning', async (t) => {
  assert.match(await check(t), /warning: the database "mine" does not exist/);
});
