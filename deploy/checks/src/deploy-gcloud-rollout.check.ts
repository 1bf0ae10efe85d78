/** Tests the first `deploy --with gcloud` in a new project, with the real gcloud and the stand-in's transient errors. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { describe, test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-readers.ts';
import { type Call, failure, objectOf, type Reply, stringOf } from './google/call.ts';
import { assertCallsDescribed } from './google/described-calls.ts';
import { type GoogleApis, googleApis, needsGcloud } from './google/server.ts';

/** Returns a config file in which each function publishes to the next one's topic. */
const chainOf = (kinds: readonly string[]): string => `project: demo-project
region: europe-west1
alerts: false
republisher: { service: default }
functions:
${kinds.map((kind, at) => `  step-${at}: { kind: ${kind}, from: topic-${at}, to: topic-${at + 1} }`).join('\n')}
`;

/** Skips the settings of Firestore's fields, which are half of a small deployment's commands. */
const GCLOUD_WITHOUT_FIELDS = `#!/bin/sh
case "$*" in firestore*" fields "*) exit 0 ;; esac
PATH=\${PATH#*:} exec gcloud "$@"
`;

async function newProject(
  t: TestContext,
  programs: Readonly<Record<string, string>> = {},
  intercept?: (call: Call) => Reply | undefined,
) {
  const apis = await googleApis(intercept, { newProject: true });
  const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n', ...programs });
  t.after(async () => {
    await Promise.all([project.close(), apis.close()]);
    assert.deepEqual(apis.strays, []);
  });
  const deploy = async (kinds: readonly string[], expectedCode = 0): Promise<string> => {
    const { code, output } = await project.deploy(chainOf(kinds), { with: 'gcloud', yes: true });
    assert.equal(code, expectedCode, output.slice(-3_000));
    return output;
  };
  return { apis, project, deploy };
}

function assertRolledOut({ calls, resources }: GoogleApis, kinds: readonly string[]): void {
  const lastSubscription = calls.findLastIndex(
    ({ method, path }) => method === 'PUT' && path.includes('/subscriptions/'),
  );
  const firstCode = calls.findIndex(
    ({ method, path }) => method === 'POST' && /\/(functions|versions)$/.test(path),
  );
  assert.ok(0 <= lastSubscription && lastSubscription < firstCode);
  for (const at of kinds.keys()) {
    const deployed = resources.get(
      `cloudfunctions/projects/demo-project/locations/europe-west1/functions/step-${at}`,
    );
    assert.equal(deployed?.['state'], 'ACTIVE');
    assert.partialDeepStrictEqual(
      resources.get(`pubsub/projects/demo-project/subscriptions/step-${at}-push`),
      {
        topic: `projects/demo-project/topics/topic-${at}`,
        pushConfig: { pushEndpoint: stringOf(objectOf(deployed['serviceConfig'])['uri']) },
        retryPolicy: { maximumBackoff: '600s' },
      },
    );
  }
}

/** Each run uploads the functions' source and gives them a new revision. */
const inventory = ({ resources }: GoogleApis): readonly string[] =>
  [...resources.keys()].filter((key) => !/\/(revisions|o)\//.test(key));

describe('deploy --with gcloud in a new project', { concurrency: true }, () => {
  const options = { skip: fullOnly.skip || needsGcloud.skip };

  test("the dry run's steps are enough, and gcloud's active project gets no request", options, async (t) => {
    const { apis, project } = await newProject(t);
    const active = { CLOUDSDK_CORE_PROJECT: 'other-project' };
    const kinds = ['delay'];
    const config = chainOf(kinds).replace(/^republisher: .*\n/m, '');
    const plan = await project.deploy(config, { with: 'gcloud', dryRun: true }, active);
    assert.equal(plan.code, 0, plan.output);
    const env = { ...apis.environment, ...active, PATH: process.env['PATH'] };
    for (const command of plan.output.match(/(?<="gcloud )[^"]+/g) ?? [])
      await promisify(execFile)('gcloud', command.split(' '), { env });
    const lines = plan.output.match(/(?<=add ")[^"]+/g) ?? [];
    const { code, output } = await project.deploy(
      config + lines.join('\n'),
      { with: 'gcloud', yes: true },
      active,
    );
    assert.equal(code, 0, output.slice(-3_000));
    assertRolledOut(apis, kinds);
    assert.deepEqual(
      apis.calls.filter(({ path, query, body }) =>
        JSON.stringify([path, [...query], body]).includes('other-project'),
      ),
      [],
    );
  });

  test('one run deploys six chained functions, and a second run creates nothing', options, async (t) => {
    const { apis, deploy } = await newProject(t);
    // This route does not create the App Engine app.
    const env = { ...apis.environment, PATH: process.env['PATH'] };
    for (const command of ['services enable appengine.googleapis.com', 'app create --region=europe-west'])
      await promisify(execFile)('gcloud', command.split(' '), { env });
    const kinds = ['dedup', 'delay', 'fifo', 'dedup', 'dedup', 'dedup'];
    const output = await deploy(kinds);
    for (const cause of ['underlying data changed', 'Access to bucket'])
      assert.match(output, new RegExp(`^Retrying in .*${cause}`, 'm'));
    assertRolledOut(apis, kinds);
    const created = inventory(apis);
    await deploy(kinds);
    assert.deepEqual(inventory(apis), created);
    assertCallsDescribed(apis.calls);
  });

  test('the same command continues after an interruption in each phase', options, async (t) => {
    let phase: RegExp | undefined;
    const { apis, deploy } = await newProject(
      t,
      { gcloud: GCLOUD_WITHOUT_FIELDS },
      ({ method, path, query }) =>
        phase?.test(`${method} ${path}?${query.toString()}`)
          ? failure(403, 'PERMISSION_DENIED', 'Interrupted.')
          : undefined,
    );
    const kinds = ['dedup', 'dedup'];
    for (phase of [/^PUT .*\/step-1-push/, /^POST .*functionId=step-0/, /^PATCH .*\/step-1-push/]) {
      const output = await deploy(kinds, 1);
      assert.match(output, /Interrupted\..*deploy again/s);
      assert.doesNotMatch(output, /^Retrying in .*Interrupted/m);
    }
    phase = undefined;
    await deploy(kinds);
    assertRolledOut(apis, kinds);
  });
});
