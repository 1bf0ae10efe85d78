/**
 * The plans of the examples. They are recorded in `plans/` with a digest of their sources, so that most tests need
 * neither Terraform nor the provider.
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PROJECT, PROJECT_NUMBER } from './google/projects.ts';
import { needsProvider } from './google/server.ts';
import type { Json, JsonObject } from './module.ts';
import { appliedResources, type Planned, plannedResources } from './planned-resources.ts';
import { type Run, type Terraform, terraform, TERRAFORM_FOLDER } from './terraform.ts';
import { writeResolved } from './write-resolved.ts';

export type { Planned };
/**
 * A recorded plan. `sources` is the digest of the modules and examples, and `description` is the deployment's
 * guarantees.json.
 */
export type Plan = Readonly<{ sources: string; description: Json; resources: readonly Planned[] }>;

export const KMS_KEY = 'projects/keys/locations/europe-west1/keyRings/ring/cryptoKeys/key';
export const WORKER_POOL = 'projects/demo-project/locations/europe-west1/workerPools/private';
const EXISTING = {
  source_topic: 'reminders',
  target_topic: 'reminders-due',
  bucket: 'sources-bucket',
  build_service_account: 'projects/demo-project/serviceAccounts/builder@demo-project.iam.gserviceaccount.com',
  republisher_image: 'europe-west1-docker.pkg.dev/demo-project/images/republisher',
};

export const DESK_WEB = {
  image: 'europe-west1-docker.pkg.dev/demo-project/images/desk',
  viewers: ['domain:example.com'],
  operators: ['group:on-call@example.com'],
  roles: { 'example.com': 'operator' },
  allow_replay: true,
};

type Case = Readonly<{
  example: string;
  variables: Readonly<Record<string, string>>;
  /** The resources that the project has before the first apply. */
  existing?: Readonly<Record<string, JsonObject>>;
}>;

export const CASES: Readonly<Record<string, Case>> = {
  minimal: { example: 'minimal', variables: { project_number: PROJECT_NUMBER } },
  complete: {
    example: 'complete',
    variables: { project_number: PROJECT_NUMBER, app_engine_service: 'republisher' },
  },
  'complete-redis': {
    example: 'complete',
    variables: {
      redis_network: '{network="default",subnetwork="default"}',
      app_engine_location: 'europe-west',
      app_engine_service: 'default',
      desk: '{}',
    },
  },
  redis: {
    example: 'complete',
    variables: {
      project_number: PROJECT_NUMBER,
      redis_network: '{network="default",subnetwork="default"}',
      app_engine_location: 'europe-west',
      app_engine_service: 'default',
      outbox: '{orders-once=["reminders"],ledger-fifo=["orders"]}',
      saga: '{topics=["stock","couriers"]}',
      outbox_triggers: '["ledger-fifo"]',
      jobs: '{}',
      desk: JSON.stringify({ web: DESK_WEB }),
      kms_key: KMS_KEY,
      storage_regions: '["europe-west1"]',
      worker_pool: WORKER_POOL,
    },
  },
  'existing-project': {
    example: 'existing-project',
    variables: EXISTING,
    existing: {
      [`pubsub/projects/${PROJECT}/topics/${EXISTING.source_topic}`]: {},
      [`pubsub/projects/${PROJECT}/topics/${EXISTING.target_topic}`]: {},
      [`storage/b/${EXISTING.bucket}`]: {},
      [`firestore/projects/${PROJECT}/databases/(default)`]: {},
    },
  },
  stack: { example: 'stack', variables: {} },
  postgres: { example: 'postgres', variables: {} },
  'postgres-password': {
    example: 'postgres',
    variables: {
      iam_authentication: 'false',
      password: 'with @:/?#%+ in it',
      create_peering: 'false',
      kms_key: KMS_KEY,
    },
    existing: { 'servicenetworking/services/servicenetworking.googleapis.com/connections/1': {} },
  },
};

/** The cases whose plans are recorded. Tests check these plans and compare them with `deploy/gcloud.sh`. */
export const KEPT = [
  'complete',
  'redis',
  'existing-project',
  'postgres',
  'postgres-password',
  'stack',
] as const;

export const planFile = (name: string): URL => new URL(`../plans/${name}.json`, import.meta.url);

/** Runs `terraform plan`, after `init` if necessary. The plan is written to `plan.out` in the example's folder. */
export async function runPlan(
  { run, folder }: Terraform,
  name: string,
  more: Readonly<Record<string, string>> = {},
  ...flags: readonly string[]
): Promise<Run> {
  const directory = folderOf(name);
  if (!existsSync(join(folder, directory, '.terraform'))) {
    const init = await run(directory, 'init', '-backend=false', '-no-color', '-input=false');
    if (init.code !== 0) return init;
  }
  if (name === 'stack')
    await writeResolved(join(folder, directory, 'pubsub-guarantees.yaml'), join(folder, '../build'));
  const given = Object.entries({
    // The stack example takes no `project_id` variable, because it reads the project from the config file.
    ...(name !== 'stack' && { project_id: PROJECT }),
    project_number: PROJECT_NUMBER,
    labels: '{team="a-team"}',
    ...CASES[name]?.variables,
    ...more,
  }).map(([key, value]) => `${key} = ${/^[[{]/.test(value) ? value : JSON.stringify(value)}\n`);
  // Passes the variables in a file, because an example from an older release may not declare all of them. An undeclared
  // variable causes only a warning in a file, but an error with `-var`.
  await writeFile(join(folder, directory, 'given.tfvars'), given.join(''));
  return run(
    directory,
    'plan',
    '-no-color',
    '-input=false',
    '-lock=false',
    '-out=plan.out',
    '-var-file=given.tfvars',
    ...flags,
  );
}

/** Returns the output of a successful run. Otherwise it throws with Terraform's error message. */
export function outputOf({ code, output }: Run): string {
  if (code !== 0) throw new Error(/^Error: .*/ms.exec(output)?.[0] ?? output);
  return output;
}

export const folderOf = (name: string): string => `examples/${CASES[name]?.example ?? name}`;

/** Returns the plan as `terraform show -json` prints it. */
export async function showPlan(...given: Parameters<typeof runPlan>): Promise<string> {
  const [{ run }, name] = given;
  outputOf(await runPlan(...given));
  return outputOf(await run(folderOf(name), 'show', '-json', '-no-color', 'plan.out'));
}

/** Plans and applies. Later plans of the example start from the resulting state. */
export async function apply(...given: Parameters<typeof runPlan>): Promise<string> {
  const [{ run }, name] = given;
  outputOf(await runPlan(...given));
  return outputOf(await run(folderOf(name), 'apply', '-no-color', '-input=false', 'plan.out'));
}

/**
 * Returns the planned resources, without values that are known only after the apply. Rejects with Terraform's error
 * message if the plan fails.
 */
export const plan = async (...given: Parameters<typeof runPlan>): Promise<Pick<Plan, 'resources'>> => ({
  resources: plannedResources(await showPlan(...given)),
});

/** Applies a case in a fresh fake project, and returns its plan with the unknown values filled in from the state. */
export async function record(
  name: string,
  more: Readonly<Record<string, string>> = {},
): Promise<Omit<Plan, 'sources'>> {
  const there = await terraformFor(name);
  try {
    const shown = await showPlan(there, name, more);
    outputOf(await there.run(folderOf(name), 'apply', '-no-color', '-input=false', 'plan.out'));
    const state = outputOf(await there.run(folderOf(name), 'state', 'pull'));
    const { outputs } = JSON.parse(state) as { outputs: { desk: { value: string } } };
    const resources = plannedResources(shown, appliedResources(state));
    return { description: JSON.parse(outputs.desk.value) as Json, resources };
  } finally {
    await there.close();
  }
}

/**
 * Returns a Terraform environment whose fake project has the resources that the case requires. The caller closes it.
 */
export async function terraformFor(name: string): Promise<Terraform> {
  const { existing = {}, variables = {} } = CASES[name] ?? {};
  const there = await terraform({ newProject: 'app_engine_location' in variables });
  if (there === undefined) throw new Error(`This command ${needsProvider.skip}.`);
  for (const [key, resource] of Object.entries(existing)) there.apis.resources.set(key, resource);
  return there;
}

/**
 * Hashes the sources of all modules and examples. The generated rules are excluded, because they cannot change a
 * planned resource.
 */
export async function digestOfSources(folder: string = TERRAFORM_FOLDER): Promise<string> {
  const hash = createHash('sha256');
  for (const part of ['examples', 'modules']) {
    const files = (await readdir(join(folder, part), { recursive: true }))
      .filter((file) => /\.(tf|tftpl)$|metrics.\w+\.json$/.test(file) && !file.includes('.terraform'))
      .filter((file) => file !== join('policy', 'rules', 'model.tf'))
      .toSorted();
    for (const file of files)
      hash
        .update(`${part}/${file}\0`)
        .update(await readFile(join(folder, part, file)))
        .update('\0');
  }
  return hash.digest('hex');
}

export const readPlan = async (name: string): Promise<Plan> =>
  JSON.parse(await readFile(planFile(name), 'utf8')) as Plan;
