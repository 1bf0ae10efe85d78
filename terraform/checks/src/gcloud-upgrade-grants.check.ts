/** Deploys with a release's script and upgrades with today's. The real gcloud runs every command, which takes minutes. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { projects, SCRIPT } from './gcloud-project/project.ts';
import { googleApis, needsGcloud } from './google/server.ts';
import { checkOutScript, listGrants } from './upgrade.ts';

/** The function has both delays and ordering. Alerts need no grant. */
const ARGS = ['--enable-services', '--no-monitoring', '--function=pay:pipeline:payments:ready'];

describe('an upgrade with the real gcloud', {
  skip: fullOnly.skip || needsGcloud.skip,
  concurrency: true,
}, () => {
  for (const [features, flags, knownGrant] of [
    ['with Desk, delays and ordering', ['--desk'], /taskDeleter \S+:desk-worker@/],
    ['without Desk', [], /enqueuer \S+:pay-run@/],
  ] as const) {
    test(`a deployment of 0.14.0 ${features} gains no grant`, async (t) => {
      const [all, apis] = await Promise.all([projects(), googleApis()]);
      t.after(async () => Promise.all([all.close(), apis.close()]));
      const deploy = async (script: string): Promise<readonly string[]> => {
        const options = { script, faults: { REAL: '.' }, environment: apis.environment };
        const { code, err } = await all.run([...ARGS, ...flags], options);
        assert.equal(code, 0, err.slice(-2_000));
        assert.deepEqual(apis.strays, []);
        return listGrants(apis.resources);
      };
      const before = await deploy(await checkOutScript(all, '0.14.0'));
      assert.match(before.join('\n'), knownGrant);
      assert.deepEqual(await deploy(SCRIPT), before);
      t.diagnostic(`${before.length} grants`);
    });
  }
});
