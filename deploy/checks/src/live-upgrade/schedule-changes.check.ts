/**
 * Follows NAME-schedule-changes through an upgrade, a rollback and an edit. An interruption leaves the project as it is
 * between two calls of the deployment tool, so the rules are checked before every call.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { PREVIOUS } from '../../../../tests/src/support/release-table.ts';
import { openPartlyRealProject } from '../deploy-command/without-readers.ts';
import { objectOf, stringOf } from '../google/call.ts';
import { needsGcloud, needsProvider } from '../google/server.ts';
import { deployPrevious } from '../upgrade.ts';

const P = 'projects/demo-project';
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
  let checkedCount = 0;
  const checkRules = (): undefined => {
    const changes = apis.resources.get(CHANGES);
    if (changes === undefined) return;
    checkedCount += 1;
    const source = apis.resources.get(`pubsub/${P}/subscriptions/remind-push`);
    const ownFilter = stringOf(source?.['filter']);
    if (changes['topic'] !== source?.['topic']) violations.add("it lacks its function's topic");
    if (changes['filter'] !== `attributes:scheduleKey${ownFilter && ` AND (${ownFilter})`}`)
      violations.add("it lacks its function's filter");
  };
  const { apis, project } = await openPartlyRealProject(t, tool, REAL_CALLS, checkRules);
  const options = tool === 'gcloud' ? ({ with: tool } as const) : undefined;
  const deploy = async (config: string, ...retire: string[]): Promise<void> => {
    const { code, output } = await project.deploy(config, { ...options, yes: true, retire });
    assert.equal(code, 0, output);
    checkRules();
    assert.deepEqual([...violations], []);
  };
  const first = configOf('remind', 'from: carts');
  await deployPrevious(project, first, options);

  await t.test(`it stays through an upgrade from ${PREVIOUS.version} and a rollback`, async () => {
    const firstCalls = apis.calls.length;
    await deploy(first);
    await deployPrevious(project, first, options);
    await deploy(first);
    const calls = apis.calls.slice(firstCalls);
    assert.ok(!calls.some(({ method, path }) => method === 'DELETE' && path.endsWith('-schedule-changes')));
    assert.match(
      stringOf(objectOf(apis.resources.get(CHANGES)?.['pushConfig'])['pushEndpoint']),
      /\/remind$/,
    );
  });

  await t.test("it follows an edit of its function's topic and filter", async () => {
    await deploy(configOf('remind', "from: visits, filter: 'attributes:a'"), 'remind');
    assert.equal(apis.resources.get(CHANGES)?.['topic'], `${P}/topics/visits`);
  });

  await t.test('it is deleted before its retired function', async () => {
    await deploy(configOf('notify', 'from: visits'), 'remind');
    assert.ok(!apis.resources.has(CHANGES) && apis.resources.has(CHANGES.replace('remind', 'notify')));
  });
  assert.deepEqual(apis.strays, []);
  t.diagnostic(`${apis.calls.length} calls, ${checkedCount} of them while the subscription existed`);
}

// The cases run concurrently, because a deployment spends much of its time waiting.
describe(`NAME-schedule-changes in a deployment of ${PREVIOUS.version}`, { concurrency: true }, () => {
  for (const tool of ['terraform', 'gcloud'] as const) {
    const skip = tool === 'terraform' ? needsProvider.skip : needsGcloud.skip;
    test(`with ${tool}, it never differs from its function`, {
      skip,
      concurrency: 1,
    }, async (t) => {
      await checkLife(t, tool);
    });
  }
});
