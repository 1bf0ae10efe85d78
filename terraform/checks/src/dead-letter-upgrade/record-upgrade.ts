/**
 * Deploys with the previous release and upgrades with today's `deploy`, and returns each stage that the project went
 * through. The first stage is the previous release's deployment.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { type UserProject, userProject } from '../deploy-command/user-project.ts';
import { withFakeGcloud } from '../gcloud-project/user-project.ts';
import { invalid, lastPart, objectOf, stringOf } from '../google/call.ts';
import type { Resources } from '../google/cloud.ts';
import { googleApis } from '../google/server.ts';
import type { JsonObject } from '../module.ts';
import { deployPrevious, listGrants } from '../upgrade.ts';
import { isDeadLetterTopic, type Release, type Stage, withoutRepeats } from './stage.ts';

/** A step at which a run of `deploy` fails. The same command then runs again. */
type Failure = 'worker' | 'endpoint';

type RecordUpgrade = (
  t: TestContext,
  config: string,
  failures: readonly Failure[],
) => Promise<readonly Stage[]>;

const REJECTION = 'The test rejected this call.';
const WORKER = 'desk-worker';
/** The subscription whose endpoint is rejected. Every config file has a function `orders`. */
const REJECTED_SUBSCRIPTION = 'orders-dead-letters';
/** Long enough for Terraform to connect a subscription meanwhile, unless it waits for the worker. */
const WORKER_RELEASE_MS = 3_000;

function assertRun({ code, output }: Awaited<ReturnType<UserProject['deploy']>>, failure?: Failure): void {
  assert.equal(code, failure === undefined ? 0 : 1, output);
  if (failure !== undefined) assert.ok(output.includes(REJECTION), output);
}

const findWorker = (resources: Resources) =>
  [...resources].find(([key]) => key.startsWith('cloudfunctions/') && key.endsWith(`/${WORKER}`))?.[1];

const readWorkerSource = (resources: Resources): string | undefined =>
  JSON.stringify(objectOf(findWorker(resources)?.['buildConfig'])['source']);

/** Cloud Run rejects a push whose account lacks this role, and Pub/Sub retries it. */
function findAcceptedEndpoint(
  resources: Resources,
  { pushEndpoint, oidcToken }: JsonObject,
): string | undefined {
  const role = ` roles/run.invoker serviceAccount:${stringOf(objectOf(oidcToken)['serviceAccountEmail'])} `;
  const mayCall = listGrants(resources).some(
    (grant) => grant.includes(`/${WORKER}:`) && grant.includes(role),
  );
  return mayCall ? stringOf(pushEndpoint) : undefined;
}

function readStage(resources: Resources, previousSource: string | undefined): Stage {
  const service = objectOf(findWorker(resources)?.['serviceConfig']);
  const subscriptions = [...resources]
    .filter(([, { topic }]) => isDeadLetterTopic(stringOf(topic)))
    .filter(([key]) => /^pubsub\/.*\/subscriptions\/[^:]+$/.test(key))
    .map(([key, { topic, pushConfig, retainAckedMessages }]) => [
      lastPart(key),
      {
        topic: lastPart(stringOf(topic)),
        endpoint: findAcceptedEndpoint(resources, objectOf(pushConfig)),
        retainsAcked: Boolean(
          retainAckedMessages || resources.get(`pubsub/${stringOf(topic)}`)?.['messageRetentionDuration'],
        ),
      },
    ]);
  return {
    worker:
      service['uri'] === undefined
        ? undefined
        : {
            release: readWorkerSource(resources) === previousSource ? 'previous' : 'current',
            url: stringOf(service['uri']),
            description: stringOf(objectOf(service['environmentVariables'])['DESK_DESCRIPTION']),
          },
    subscriptions: Object.fromEntries(subscriptions),
  };
}

/** Uses Google's provider, and reads the fake APIs' resources before each of its calls. */
export const recordTerraformUpgrade: RecordUpgrade = async (t, config, failures) => {
  const rejectedPaths = { worker: `/functions/${WORKER}`, endpoint: `/${REJECTED_SUBSCRIPTION}` };
  const stages: Stage[] = [];
  let recordStage: (() => void) | undefined;
  let failure: Failure | undefined;
  const apis = await googleApis(
    ({ method, path }) => {
      recordStage?.();
      return failure && method === 'PATCH' && path.endsWith(rejectedPaths[failure])
        ? invalid(REJECTION)
        : undefined;
    },
    {
      settled: true,
      operationMs: ({ api, path, query }) =>
        recordStage && api === 'cloudfunctions' && `${path}${query}`.includes(WORKER) ? WORKER_RELEASE_MS : 0,
    },
  );
  // Stubs `sleep`, which the modules use to wait for IAM grants.
  const project = await userProject(
    { ...apis.environment, TF_CLI_ARGS_apply: '-parallelism=50' },
    { sleep: '#!/bin/sh\n' },
  );
  t.after(async () => Promise.all([project.close(), apis.close()]));

  await deployPrevious(project, config);
  const previousSource = readWorkerSource(apis.resources);
  recordStage = () => void stages.push(readStage(apis.resources, previousSource));
  for (failure of [...failures, undefined]) assertRun(await project.deploy(config, { yes: true }), failure);
  recordStage();
  assert.deepEqual(
    apis.calls.map(({ path }) => path).filter((path) => path.endsWith(':seek')),
    [],
  );
  assert.deepEqual(apis.strays, []);
  return withoutRepeats(stages);
};

function applyCommand(stage: Stage, command: string, release: Release): Stage {
  if (command.startsWith(`functions deploy ${WORKER} `)) {
    const [, description = ''] = /DESK_DESCRIPTION=([^;]+)/.exec(command) ?? [];
    return { ...stage, worker: { release, url: `https://${WORKER}.example`, description } };
  }
  const [, verb, id = ''] = /^pubsub subscriptions (\S+) (\S+)/.exec(command) ?? [];
  const readFlag = (name: string) => new RegExp(` --${name}=(\\S*)`).exec(command)?.[1];
  const { [id]: before, ...others } = stage.subscriptions;
  const topic = before?.topic ?? readFlag('topic') ?? '';
  if (!isDeadLetterTopic(topic) || verb?.endsWith('-iam-policy-binding')) return stage;
  if (verb === 'delete') return { ...stage, subscriptions: others };
  assert.match(String(verb), /^(create|update|modify-push-config)$/, command);
  const endpoint = (readFlag('push-endpoint') ?? before?.endpoint) || undefined;
  const retainsAcked = command.includes(' --retain-acked-messages') || before?.retainsAcked === true;
  return { ...stage, subscriptions: { ...others, [id]: { topic, endpoint, retainsAcked } } };
}

/** Uses the real script with the fake gcloud, and follows the commands that changed the project. */
export const recordGcloudUpgrade: RecordUpgrade = async (t, config, failures) => {
  const rejectedCommands = {
    worker: `functions deploy ${WORKER} `,
    endpoint: `pubsub subscriptions update ${REJECTED_SUBSCRIPTION} --project=demo-project --push-endpoint=`,
  };
  const [project, , state] = await withFakeGcloud(t);
  const readCommands = () => readFileSync(`${state} changes`, 'utf8').trimEnd().split('\n');

  await deployPrevious(project, config, { with: 'gcloud' });
  const previousCount = readCommands().length;
  for (const failure of [...failures, undefined]) {
    const faults = failure && { ASKED: rejectedCommands[failure], REFUSAL: REJECTION };
    assertRun(await project.deploy(config, { with: 'gcloud', yes: true }, faults), failure);
  }
  let stage: Stage = { subscriptions: {} };
  const stages = readCommands().map(
    (command, index) =>
      (stage = applyCommand(stage, command, index < previousCount ? 'previous' : 'current')),
  );
  return withoutRepeats(stages.slice(previousCount - 1));
};
