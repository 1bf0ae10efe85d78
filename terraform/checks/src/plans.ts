/**
 * What the examples plan, as Terraform itself says it against the stand-in provider; kept in `plans/` with a digest of
 * the sources, so that what does not need Terraform can be compared with it where there is none.
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Json, JsonObject } from './module.ts';
import { PROJECT_NUMBER } from './stand-in/outputs.ts';
import { type Run, type Terraform, TERRAFORM_FOLDER } from './terraform.ts';

export type Planned = Readonly<{ address: string; type: string; values: JsonObject }>;
/** `sources`: digest of all `.tf` and `.tftpl` files that it was made from. `description`: its guarantees.json. */
export type Plan = Readonly<{ sources: string; description: Json; resources: readonly Planned[] }>;

const PROJECT = 'demo-project';
export const KMS_KEY = 'projects/keys/locations/europe-west1/keyRings/ring/cryptoKeys/key';
export const WORKER_POOL = 'projects/demo-project/locations/europe-west1/workerPools/private';
const EXISTING = {
  source_topic: 'reminders',
  target_topic: 'reminders-due',
  bucket: 'sources-bucket',
  build_service_account: 'projects/demo-project/serviceAccounts/builder@demo-project.iam.gserviceaccount.com',
  republisher_image: 'europe-west1-docker.pkg.dev/demo-project/images/republisher',
};

const DESK_WEB = {
  image: 'europe-west1-docker.pkg.dev/demo-project/images/desk',
  viewers: ['domain:example.com'],
  operators: ['group:on-call@example.com'],
  roles: { 'example.com': 'operator' },
  allow_replay: true,
};

/** The plans that are made, by name: an example and its variables. */
export const CASES: Readonly<
  Record<string, Readonly<{ example: string; variables: Readonly<Record<string, string>> }>>
> = {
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
  'existing-project': { example: 'existing-project', variables: EXISTING },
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
  },
};

/** Those that are kept, to be judged, and what `deploy/gcloud.sh` is compared with. */
export const KEPT = [
  'complete',
  'redis',
  'existing-project',
  'postgres',
  'postgres-password',
  'stack',
] as const;

export const planFile = (name: string): URL => new URL(`../plans/${name}.json`, import.meta.url);

/** Runs `init`, once for an example, and `plan`; the plan is written to `plan.out` in the example. */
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
  const given = Object.entries({
    // The stack reads its project from the config file.
    ...(name !== 'stack' && { project_id: PROJECT }),
    project_number: PROJECT_NUMBER,
    labels: '{team="a-team"}',
    ...CASES[name]?.variables,
    ...more,
  }).map(([key, value]) => `${key} = ${/^[[{]/.test(value) ? value : JSON.stringify(value)}\n`);
  // In a file, unlike in an option, a variable that the example of an earlier commit lacks is only a warning.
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

/** The output of a run that has succeeded. Throws with Terraform's own words otherwise. */
export function outputOf({ code, output }: Run): string {
  if (code !== 0) throw new Error(/^Error: .*/ms.exec(output)?.[0] ?? output);
  return output;
}

const folderOf = (name: string): string => `examples/${CASES[name]?.example ?? name}`;

/** The plan as `terraform show -json` prints it. */
export async function showPlan(...given: Parameters<typeof runPlan>): Promise<string> {
  const [{ run }, name] = given;
  outputOf(await runPlan(...given));
  return outputOf(await run(folderOf(name), 'show', '-json', '-no-color', 'plan.out'));
}

/** Plans and applies; later plans of the example begin from that state. */
export async function apply(...given: Parameters<typeof runPlan>): Promise<string> {
  const [{ run }, name] = given;
  outputOf(await runPlan(...given));
  return outputOf(await run(folderOf(name), 'apply', '-no-color', '-input=false', 'plan.out'));
}

/** Rejects with Terraform's own words where it does not plan. */
export async function plan(...given: Parameters<typeof runPlan>): Promise<Omit<Plan, 'sources'>> {
  const { resource_changes: changes, output_changes: outputs } = JSON.parse(await showPlan(...given)) as {
    output_changes: { desk: { after: string } };
    resource_changes: { address: string; type: string; mode: string; change: { after: JsonObject } }[];
  };
  const resources = changes
    .filter(({ mode }) => mode === 'managed')
    .map(({ address, type, change }) => ({ address, type, values: pruned(change.after) as JsonObject }))
    .toSorted((a, b) => (a.address < b.address ? -1 : 1));
  return { description: JSON.parse(outputs.desk.after) as Json, resources };
}

/** Without what is not set and what the stand-in made up. */
function pruned(value: Json): Json {
  if (Array.isArray(value)) return value.map((item: Json) => pruned(item));
  if (typeof value !== 'object' || value === null) return value;
  const kept = Object.entries(value)
    .filter(
      ([name, inner]) => inner !== null && !(Array.isArray(inner) && inner.length === 0) && name !== 'id',
    )
    .filter(([, inner]) => !(typeof inner === 'string' && inner.startsWith('made-up-')))
    .map(([name, inner]) => [name, pruned(inner)] as const);
  return Object.fromEntries(kept);
}

/** Of the texts of all modules and examples. */
export async function digestOfSources(folder: string = TERRAFORM_FOLDER): Promise<string> {
  const hash = createHash('sha256');
  for (const part of ['examples', 'modules']) {
    const files = (await readdir(join(folder, part), { recursive: true }))
      .filter((file) => /\.(tf|tftpl)$/.test(file) && !file.includes('.terraform'))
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
