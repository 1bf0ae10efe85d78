/** packaging/src/deployed tests the recovery of whole programs. These tests cover the limits of the workaround. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { type TestContext, test } from 'node:test';
import { tolerateMetadataOutages } from '#shared/google/metadata-server.ts';
import { listenOnLoopback } from './loopback-server.ts';

const ACCOUNT = '/computeMetadata/v1/instance/service-accounts/default';

/** Returns the status or the error of a request whose response takes `ms`. */
async function requestSlowly(t: TestContext, path: string, ms: number, handlesErrors = true) {
  await using resources = new AsyncDisposableStack();
  const server = createServer();
  const port = await listenOnLoopback(server, resources);
  t.mock.timers.enable({ apis: ['setTimeout'] });
  tolerateMetadataOutages({});
  const { promise, resolve } = Promise.withResolvers();
  const request = get({ host: '127.0.0.1', port, path, agent: false }, (reply) =>
    resolve(reply.resume().statusCode),
  );
  if (handlesErrors) request.on('error', ({ message }) => resolve(message));
  const [, response] = await once(server, 'request');
  t.mock.timers.tick(ms);
  response.end();
  return await promise;
}

for (const path of ['token', 'token?scopes=a', 'identity?audience=a']) {
  test(`a request for ${path} fails after 30 seconds`, async (t) => {
    assert.match(String(await requestSlowly(t, `${ACCOUNT}/${path}`, 30_000)), /returned no token/);
  });
}

test('a token request succeeds after 29 seconds', async (t) => {
  assert.equal(await requestSlowly(t, `${ACCOUNT}/token`, 29_000), 200);
});

test('a token request without an error listener has no timeout', async (t) => {
  assert.equal(await requestSlowly(t, `${ACCOUNT}/token`, 60_000, false), 200);
});

test('a request that watches a metadata value has no timeout', async (t) => {
  assert.equal(
    await requestSlowly(t, '/computeMetadata/v1/project/attributes/token?wait_for_change=true', 60_000),
    200,
  );
});

for (const [given, expected] of [
  [{}, undefined],
  [{ GAE_ENV: 'standard' }, undefined],
  [{ GAE_INSTANCE: 'a' }, 'assume-present'],
  [{ CLOUD_RUN_WORKER_POOL: 'a' }, 'assume-present'],
  [{ GAE_INSTANCE: 'a', METADATA_SERVER_DETECTION: 'none' }, 'none'],
] as const) {
  test(`with ${JSON.stringify(given)}, METADATA_SERVER_DETECTION is ${expected}`, () => {
    const env: NodeJS.ProcessEnv = { ...given };
    tolerateMetadataOutages(env);
    assert.equal(env['METADATA_SERVER_DETECTION'], expected);
  });
}
