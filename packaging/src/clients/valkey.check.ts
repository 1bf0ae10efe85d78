/** Runs the packaged `dedup` on Valkey with TLS, a private certificate authority and a password, given only the URL. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { needsOpenssl } from '../../../tests/src/deployed/certificates.ts';
import { PASSWORD, startTlsRedis } from '../../../tests/src/support/redis-tls.ts';
import { writePackages } from '../deployed/packages.ts';
import { push, startServers } from '../local-servers.ts';
import { started } from '../start-packaged.ts';

const skip =
  needsOpenssl.skip ||
  (spawnSync('valkey-server', ['--version']).status !== 0 && 'no valkey-server on the PATH');

test('the packaged dedup function connects to Valkey with only a URL', { skip }, async (t) => {
  const { pem, wrongPem, urlWith } = await startTlsRedis(t, 'valkey-server');
  const packages = await writePackages();
  t.after(() => packages.remove());
  const servers = await startServers();
  t.after(servers.close);

  /** Starts the function, and pushes one message for each deduplication ID. */
  async function deliver(url: string, dedupIds: readonly string[]) {
    const env = { ...servers.env, DEDUP_STORE: 'redis', REDIS_URL: url };
    const dedup = await started({ folder: join(packages.path, 'functions'), target: 'dedup', env });
    t.after(dedup.close);
    const responses = [];
    for (const dedupId of dedupIds) responses.push(await dedup.post('/', push(dedupId, { dedupId })));
    const { written } = await dedup.signal('SIGKILL');
    return {
      isAcked: responses.every(({ status }) => status === 204),
      output: written + JSON.stringify(responses),
    };
  }

  await t.test('it drops a duplicate', async () => {
    const { isAcked, output } = await deliver(urlWith(encodeURIComponent(pem)), ['a', 'a', 'b']);
    assert.ok(isAcked, output);
    assert.deepEqual(await servers.delivered(2), ['a', 'b']);
  });

  for (const [fault, url, reason] of [
    ['a wrong authority', urlWith(encodeURIComponent(wrongPem)), /certificate/],
    ['a wrong password', urlWith(encodeURIComponent(pem), 'hunter2'), /WRONGPASS/],
    ['a raw / in the password', urlWith('', PASSWORD), /not a Redis URL.*percent-encoded/],
    ['a raw % in the password', urlWith('', 'hunter2%'), /not a Redis URL.*percent-encoded/],
  ] as const) {
    await t.test(`it reports ${fault} without showing the password`, async () => {
      // A malformed URL stops the function at startup.
      const { isAcked, output } = await deliver(url, ['c']).catch((error: Error) => ({
        isAcked: false,
        output: error.message,
      }));
      assert.equal(isAcked, false);
      assert.match(output, reason);
      assert.doesNotMatch(output, /hunter2/);
    });
  }
});
