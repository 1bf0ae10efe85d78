/**
 * Follows NAME-schedule-changes through an upgrade, a rollback and an edit. An interruption leaves the project as it is
 * between two calls of the deployment tool, so the rules are checked before every call.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { PREVIOUS } from '../../../../tests/src/support/release-table.ts';
import { openPartlyRealProject } from '../deploy-command/without-readers.ts';
import { type Call, failedPrecondition, objectOf, type Reply, stringOf } from '../google/call.ts';
import { needsGcloud, needsProvider } from '../google/server.ts';
import { deployPrevious } from '../upgrade.ts';

const P = 'projects/demo-project';
const WORKER = `cloudfunctions/${P}/locations/europe-west1/functions/desk-worker`;
const CHANGES = `pubsub/${P}/subscriptions/remind-schedule-changes`;
const REAL_CALLS =
  '^(functions|app|iam service-accounts|pubsub [a-z]+ (create|delete|describe|list|modify-push-config|seek|update)) ';

const configOf = (name: string, keys: string): string => `project: demo-project
region: europe-west1
alerts: false
desk: true
topics: { carts: {}, visits: {}, due: {} }
subscriptions: { mailer: { topic: due }, audit: { topic: carts }, stats: { topic: visits } }
functions: { ${name}: { kind: delay, to: due, ${keys} } }
`;

async function checkLife(t: TestContext, tool: 'terraform' | 'gcloud'): Promise<void> {
  const violations = new Set<string>();
  const oldRevisions = new Set<unknown>();
  let rejects: ((call: Call) => boolean) | undefined;
  let checkedCount = 0;
  const readRevision = (): unknown => objectOf(apis.resources.get(WORKER)?.['serviceConfig'])['revision'];
  const checkRules = (): void => {
    const changes = apis.resources.get(CHANGES);
    if (changes === undefined) return;
    checkedCount += 1;
    const source = apis.resources.get(`pubsub/${P}/subscriptions/remind-push`);
    const ownFilter = stringOf(source?.['filter']);
    if (oldRevisions.has(readRevision())) violations.add('it exists beside the old worker');
    if (changes['topic'] !== source?.['topic']) violations.add("it lacks its function's topic");
    if (changes['filter'] !== `attributes:scheduleKey${ownFilter && ` AND (${ownFilter})`}`)
      violations.add("it lacks its function's filter");
  };
  const intercept = (call: Call): Reply | undefined => {
    checkRules();
    return rejects?.(call) ? failedPrecondition('The test interrupts the deployment.') : undefined;
  };
  const { apis, project } = await openPartlyRealProject(t, tool, REAL_CALLS, intercept);
  const options = tool === 'gcloud' ? ({ with: tool } as const) : undefined;
  const deploy = async (config: string, expectedCode: number, ...retire: string[]): Promise<void> => {
    const { code, output } = await project.deploy(config, { ...options, yes: true, retire });
    assert.equal(code, expectedCode, output);
    checkRules();
    assert.deepEqual([...violations], []);
  };
  const deployOld = async (config: string): Promise<void> => {
    await deployPrevious(project, config, options);
    oldRevisions.add(readRevision() ?? assert.fail('The worker has no revision.'));
  };
  const first = configOf('remind', 'from: carts');
  await deployOld(first);

  await t.test("an upgrade that cannot update Desk's worker does not create it", async () => {
    rejects = ({ method, path }) => method === 'PATCH' && path.endsWith('/functions/desk-worker');
    await deploy(first, 1);
    rejects = undefined;
    assert.ok(oldRevisions.has(readRevision()) && !apis.resources.has(CHANGES));
  });

  await t.test('the next run creates it after that update', async () => {
    await deploy(first, 0);
    assert.match(
      stringOf(objectOf(apis.resources.get(CHANGES)?.['pushConfig'])['pushEndpoint']),
      /\/remind$/,
    );
  });

  await t.test(
    `after its deletion, ${PREVIOUS.version} deploys again, and so does today's code`,
    async () => {
      apis.resources.delete(CHANGES);
      await deployOld(first);
      await deploy(first, 0);
      assert.ok(apis.resources.has(CHANGES));
    },
  );

  await t.test("it follows an edit of its function's topic and filter", async () => {
    await deploy(configOf('remind', "from: visits, filter: 'attributes:a'"), 0, 'remind');
    assert.equal(apis.resources.get(CHANGES)?.['topic'], `${P}/topics/visits`);
  });

  await t.test('it is deleted before its retired function', async () => {
    await deploy(configOf('notify', 'from: visits'), 0, 'remind');
    assert.ok(!apis.resources.has(CHANGES) && apis.resources.has(CHANGES.replace('remind', 'notify')));
  });
  assert.deepEqual(apis.strays, []);
  t.diagnostic(`${apis.calls.length} calls, ${checkedCount} of them while the subscription existed`);
}

// The cases run concurrently, because a deployment spends much of its time waiting.
describe(`NAME-schedule-changes in a deployment of ${PREVIOUS.version}`, { concurrency: true }, () => {
  for (const tool of ['terraform', 'gcloud'] as const) {
    const skip = tool === 'terraform' ? needsProvider.skip : needsGcloud.skip;
    test(`with ${tool}, it never meets the old worker, or differs from its function`, {
      skip,
      concurrency: 1,
    }, async (t) => {
      await checkLife(t, tool);
    });
  }
});
