/** Checks the later life of a deployment: a rotated secret, a revision that fails, and `--destroy`. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { basename } from 'node:path';
import { perform } from '#shared/desk/perform.ts';
import type { Diagnosis } from '#shared/desk/diagnosis/doctor.ts';
import type { Clients } from './clients.ts';
import { type Deployment, SECRET } from './deployment.ts';
import type { Google } from './google.ts';
import { OWN } from './own-resources.ts';
import { MINUTE_MS, poll, pollUntilEmpty } from './poll.ts';

type Revisions = Readonly<{ latestCreatedRevision: string; latestReadyRevision: string }>;

const readRevisions = async ({ google, config: { project, region } }: Clients): Promise<Revisions> =>
  google.call('GET', `run/v2/projects/${project}/locations/${region}/services/worker`, undefined, project);

/** Sends a probe through a consumer, and resolves to the doctor's finding. Rejects if the probe is not handled. */
export async function probe(desk: Clients['desk'], consumer: string): Promise<string | undefined> {
  const actor = { name: 'acceptance run', how: 'command line', role: 'operator' } as const;
  const { result, exitCode } = await perform(desk, actor, 'doctor probe', { consumer, waitSeconds: 300 });
  const text = (result as Pick<Diagnosis, 'findings'>).findings[0]?.text;
  if (exitCode !== 0) throw new Error(text);
  return text;
}

/** Resolves to the new version's random value, which protects nothing. */
export async function addSecretVersion(google: Google, project: string): Promise<string> {
  const value = randomUUID();
  const address = `secretmanager/v1/projects/${project}/secrets/${SECRET.id}:addVersion`;
  await google.call('POST', address, { payload: { data: btoa(value) } }, project);
  // The local stack takes a service's secrets from the environment.
  if (google.standIn !== undefined) process.env[SECRET.variable] = value;
  return value;
}

export async function checkRotation(clients: Clients, deployment: Deployment): Promise<string> {
  const before = await readRevisions(clients);
  const value = await addSecretVersion(clients.google, clients.config.project);
  await deployment.apply();
  const { latestReadyRevision } = await readRevisions(clients);
  assert.notEqual(latestReadyRevision, before.latestReadyRevision, 'deploy started no new revision.');
  await clients.stack?.restartServices();
  const hasNewValue = async (): Promise<boolean> => {
    await probe(clients.desk, 'shipping');
    return (await clients.firestore.doc('acceptance-service/requests').get()).get('secret') === value;
  };
  await poll('the service to use the new secret.', hasNewValue, { limitMs: 10 * MINUTE_MS });
  return `${basename(latestReadyRevision)} is ready, and the service has the new value.`;
}

export async function checkFailedRevision(clients: Clients, deployment: Deployment): Promise<string> {
  let before = await readRevisions(clients);
  const serving = before.latestReadyRevision;
  for (const attempt of ['first', 'second']) {
    await deployment.expectFailedStartup();
    const after = await readRevisions(clients);
    const subject = `The ${attempt} deploy`;
    assert.notEqual(
      after.latestCreatedRevision,
      before.latestCreatedRevision,
      `${subject} tried no revision.`,
    );
    assert.equal(after.latestReadyRevision, serving, `${subject} replaced the serving revision.`);
    before = after;
  }
  await probe(clients.desk, 'shipping');
  await deployment.apply();
  const fixed = await readRevisions(clients);
  assert.equal(fixed.latestReadyRevision, fixed.latestCreatedRevision, 'The fixed revision is not ready.');
  return `deploy failed twice while ${basename(serving)} kept serving, and then deployed the fix.`;
}

async function listNames({ google, config }: Clients, address: string): Promise<readonly string[]> {
  type Page = Readonly<Record<string, readonly { name: string }[]>>;
  const page = await google.call<Page>('GET', `${address}?pageSize=500`, undefined, config.project);
  return (page[basename(address)] ?? []).map(({ name }) => name);
}

export async function checkRemoval(clients: Clients, deployment: Deployment): Promise<string> {
  const { config } = clients;
  const project = `projects/${config.project}`;
  const location = `${project}/locations/${config.region}`;
  const list = async (address: string): Promise<readonly string[]> => listNames(clients, address);
  const listDeployed = async (): Promise<readonly string[]> => [
    ...(await list(`run/v2/${location}/services`)).filter((name) => basename(name) !== OWN.endpoint),
    ...(await list(`run/v2/${location}/workerPools`)),
    ...(await list(`cloudfunctions/v2/${location}/functions`)),
    ...(await list(`cloudscheduler/v1/${location}/jobs`)),
    // The run's own subscriptions stay.
    ...(await list(`pubsub/v1/${project}/subscriptions`)).filter(
      (name) =>
        basename(name).replace(/-(push|return|dead-letters)$/, '') in
        { ...config.functions, ...config.subscribers, ...config.subscriptions },
    ),
  ];
  const { length } = await listDeployed();
  assert.ok(length > 0, 'No deployed resource was found.');
  await deployment.destroy();
  await pollUntilEmpty('the deployed resources', listDeployed);
  // The run deletes each of its snapshots after use, because a snapshot retains its topic's messages.
  await pollUntilEmpty("the run's snapshots", async () =>
    (await clients.pubsub.getSnapshots())[0].map(({ name }) => name),
  );
  return `All ${length} services, functions, scheduler jobs and subscriptions are gone. No snapshot is left.`;
}

export async function checkDestroy(clients: Clients, deployment: Deployment): Promise<string> {
  const summary = await checkRemoval(clients, deployment);
  const secrets = await listNames(clients, `secretmanager/v1/projects/${clients.config.project}/secrets`);
  assert.ok(
    secrets.some((name) => basename(name) === SECRET.id),
    "--destroy deleted the user's secret.",
  );
  return `${summary} The secret is kept.`;
}
