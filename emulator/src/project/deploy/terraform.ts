/** Deploys with Terraform, through a small root module that calls `stack`. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, globSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join, relative } from 'node:path';
import { shellWord } from '../../input/index.js';
import { findTerraformCredentials } from './credentials.ts';
import type { Deployed, Deployer, Proposal, Target } from './deployer.ts';
import { GoogleProject } from './google-project.ts';
import { findLosses, type Plan, summarize } from './plan.ts';
import {
  checkBackend,
  describeState,
  localBackend,
  locateState,
  type StateLocation,
} from './terraform-state.ts';
import { print, runTool, shortPath } from './tool.ts';

const LOGIN =
  'Run `gcloud auth application-default login`, or set GOOGLE_APPLICATION_CREDENTIALS or GOOGLE_OAUTH_ACCESS_TOKEN.';

export const TERRAFORM: Deployer = {
  hasCredentials: () => findTerraformCredentials() !== undefined,
  login: LOGIN,
  propose,
};

async function propose(target: Target): Promise<Proposal> {
  const { config, offline } = target;
  const root = join(target.folder, 'terraform');
  const state = locateState(config.path);
  mkdirSync(root, { recursive: true });
  const env = {
    ...process.env,
    CHECKPOINT_DISABLE: '1',
    TF_IN_AUTOMATION: '1',
    TF_INPUT: '0',
    TF_DATA_DIR: undefined,
    // Another workspace would keep a local state in the working folder.
    TF_WORKSPACE: undefined,
  };
  const terraform = async (
    [command, ...args]: readonly [string, ...string[]],
    more: NodeJS.ProcessEnv = {},
  ) => runTool('terraform', [command, '-no-color', ...args], { cwd: root, env: { ...env, ...more } });

  await terraform(['version']);
  const google = offline ? undefined : new GoogleProject(config, await getToken());
  const projectNumber = (await google?.readNumber()) ?? '000000000000';
  const { modules } = await target.writePackages();
  writeRootModule(root, modules, config, projectNumber);
  writeFileSync(join(root, 'backend.tf'), offline ? localBackend('empty.tfstate') : state.backend);

  print('Running terraform init and terraform plan…');
  // Without the last run's backend settings, Terraform neither migrates a state nor remembers a deleted backend.
  rmSync(join(root, '.terraform/terraform.tfstate'), { force: true });
  await terraform(['init']);
  if (!offline) checkBackend(state, root);
  // Another run in this folder must not replace the plan between its check and its apply.
  const planFile = `plan-${randomUUID()}.out`;
  process.once('exit', () => rmSync(join(root, planFile), { force: true }));
  const details = join(root, 'plan.txt');
  const runPlan = async (more?: NodeJS.ProcessEnv): Promise<Plan> => {
    writeFileSync(details, await terraform(['plan', `-out=${planFile}`], more));
    return JSON.parse(await terraform(['show', '-json', planFile], more)) as Plan;
  };
  const plan = await withoutPreventDestroy(modules, async () =>
    offline ? withoutNetwork(runPlan) : runPlan(),
  );

  const isEmpty = (plan.resource_changes ?? []).every(({ change }) => change.before === null);
  if (!offline && isEmpty && !state.isLocal && existsSync(state.file)) {
    throw new Error(
      `The state is still in ${shortPath(state.file)}, and ${state.name} is empty. Copy it there, then delete the file:\n` +
        `  terraform -chdir=${shellWord(shortPath(root))} state push ${shellWord(state.file)}`,
    );
  }
  const losses = findLosses(plan);
  // A forbidden change, such as a new project, causes conflicts too. Its own explanation is the useful one.
  if (losses.every(({ name }) => name !== undefined)) {
    await google?.checkConflicts(plan, state.name);
    await google?.checkAppEngine(plan);
  }
  print(`\n${describeState(state, isEmpty && !offline).join('\n')}`);

  const summary = summarize(plan);
  const apply = async (): Promise<Deployed> => {
    await runTool('terraform', ['apply', planFile], { cwd: root, env, visible: true }).catch(
      (cause: unknown) => {
        throw new Error(explainFailedApply(root, state), { cause });
      },
    );
    print(`\nThe Terraform state is in ${state.name}.`);
    return JSON.parse(await terraform(['output', '-json', 'deployed'])) as Deployed;
  };
  return { summary, losses, details, apply };
}

async function getToken(): Promise<string> {
  try {
    return (await findTerraformCredentials()?.()) ?? '';
  } catch (cause) {
    throw new Error(`Cannot use your Google credentials: ${(cause as Error).message}\n${LOGIN}`, { cause });
  }
}

function writeRootModule(
  root: string,
  modules: string,
  config: Target['config'],
  projectNumber: string,
): void {
  // Terraform gets the validated values, because it reads neither UTF-16 nor YAML exactly as the loader does.
  writeFileSync(join(root, 'config.json'), JSON.stringify({ ...config, path: undefined }));
  writeFileSync(
    join(root, 'main.tf'),
    `# Written by \`pubsub-guarantees deploy\`, which overwrites this file.
module "guarantees" {
  source         = "${relative(root, join(modules, 'stack')).replaceAll('\\', '/')}"
  config         = jsondecode(file("config.json"))
  project_number = "${projectNumber}"
}

output "deployed" {
  value = {
    environment    = module.guarantees.environment
    serviceAccount = module.guarantees.service_account
    description    = module.guarantees.desk
  }
  # Keeps the long description out of the progress output.
  sensitive = true
}
`,
  );
}

/**
 * `prevent_destroy` ends a plan at the first protected resource, and would make `--retire` impossible. The loss check
 * covers the same resources, so the copied modules drop the protection while the plan runs.
 */
async function withoutPreventDestroy<T>(modules: string, work: () => Promise<T>): Promise<T> {
  const files = globSync('*/*.tf', { cwd: modules }).map((name) => {
    const path = join(modules, name);
    return { path, text: readFileSync(path, 'utf8') };
  });
  try {
    for (const { path, text } of files) {
      writeFileSync(path, text.replaceAll(/(prevent_destroy\s*= )true/g, '$1false'));
    }
    return await work();
  } finally {
    for (const { path, text } of files) writeFileSync(path, text);
  }
}

/** Google's provider calls Google and the metadata server even if the plan needs no API. A local proxy rejects it all. */
async function withoutNetwork<T>(work: (env: NodeJS.ProcessEnv) => Promise<T>): Promise<T> {
  const proxy = createServer((_, response) => response.writeHead(403).end());
  proxy.on('connect', (_, socket) => socket.on('error', () => {}).end('HTTP/1.1 403 Forbidden\r\n\r\n'));
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  try {
    return await work({
      ...Object.fromEntries(
        Object.keys(process.env)
          .filter((name) => /^(GOOGLE_|GCLOUD_|(https?|no)_proxy$)/i.test(name))
          .map((name) => [name, undefined]),
      ),
      GOOGLE_OAUTH_ACCESS_TOKEN: 'none',
      GCE_METADATA_HOST: address,
      HTTP_PROXY: `http://${address}`,
      HTTPS_PROXY: `http://${address}`,
    });
  } finally {
    proxy.close().closeAllConnections();
  }
}

function explainFailedApply(root: string, state: StateLocation): string {
  const unsaved = join(root, 'errored.tfstate');
  if (existsSync(unsaved)) {
    // This is the only copy of the new state, so it must leave the working folder.
    const rescued = `${state.file}.errored`;
    renameSync(unsaved, rescued);
    return `Terraform could not save its state. Before you deploy again, run:\n  terraform -chdir=${shellWord(shortPath(root))} state push ${shellWord(rescued)}`;
  }
  return `terraform apply failed. Its progress is saved in ${state.name}. Fix the error above and deploy again.`;
}
