/** Writes and plans the small root module that calls `stack`. */
import { once } from 'node:events';
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join, relative } from 'node:path';
import { encodeResolved, RESOLVED_FILE } from '../../package/resolved-config.ts';
import type { DeployTarget } from '../deployer.ts';
import type { TerraformImport } from '../plan/existing-resources.ts';
import type { KeptSubscriptions } from '../plan/kept-subscriptions.ts';
import type { Plan } from '../plan/plan.ts';
import type { TerraformRoot } from './terraform-root.ts';

export type RootModule = Readonly<{
  /** The folder of the Terraform modules. */
  modules: string;
  config: DeployTarget['config'];
  projectNumber: string;
  /** The addresses that the plan replaces even if they are unchanged. */
  replace?: readonly string[];
  keepQueues?: readonly string[];
  keepAppAccount?: boolean;
  createPeering?: boolean;
  hasRecovery?: boolean;
  rollout?: object | undefined;
  keptSettings?: object;
  keptSubscriptions?: KeptSubscriptions;
  imports?: readonly TerraformImport[];
}>;

/**
 * Keeps `deploy` on version 7, which cannot read every state that version 8 writes. The limit is in its own module,
 * because the user's backend file may have the root's only `required_providers` block.
 */
export function writeProviderLimit(root: TerraformRoot): void {
  mkdirSync(join(root.folder, 'provider'), { recursive: true });
  root.write('provider/versions.tf', PROVIDER_LIMIT);
  root.write('versions.tf', 'module "provider_limit" {\n  source = "./provider"\n}\n');
}

const PROVIDER_LIMIT = `terraform {
  required_version = ">= 1.9"
  required_providers {
    google = { source = "hashicorp/google", version = ">= 7.26, < 8" }
  }
}
`;

export async function planRootModule(
  root: TerraformRoot,
  rootModule: RootModule,
  isOffline: boolean,
): Promise<Plan> {
  writeRootModule(root, rootModule);
  return withoutPreventDestroy(rootModule.modules, async () =>
    isOffline ? withoutNetwork(async (env) => root.plan(env)) : root.plan({}, [], rootModule.replace),
  );
}

export function writeRootModule(
  root: TerraformRoot,
  {
    modules,
    config,
    projectNumber,
    keepQueues = [],
    keepAppAccount = false,
    createPeering = true,
    hasRecovery = false,
    rollout = {},
    keptSettings = {},
    keptSubscriptions = {},
    imports = [],
  }: RootModule,
): void {
  // `deploy` schedules the backups itself after the apply, so that a failure cannot interrupt a release.
  const database = { ...config.database, backups: false };
  // Replaces the packaged file, because `deploy` adapts the checked config to the project.
  writeFileSync(join(modules, '..', RESOLVED_FILE), encodeResolved({ ...config, database }, []));
  // An offline plan has placeholders for a missing project and region.
  root.write(
    'config.json',
    JSON.stringify({ ...config.declared, project: config.project, region: config.region }),
  );
  root.write('rollout.json', JSON.stringify(rollout));
  writeProviderLimit(root);
  root.write(
    'main.tf',
    `# Written by \`pubsub-guarantees deploy\`, which overwrites this file.
module "guarantees" {
  source         = "${relative(root.folder, join(modules, 'stack')).replaceAll('\\', '/')}"
  config         = jsondecode(file("config.json"))
  rollout        = jsondecode(file("rollout.json"))
  project_number = "${projectNumber}"
  keep_queues    = ${JSON.stringify(keepQueues)}
  kept_settings  = ${JSON.stringify(keptSettings)}
  create_peering = ${createPeering}

  kept_subscriptions     = ${JSON.stringify(keptSubscriptions)}
  keep_app_account       = ${keepAppAccount}
  point_in_time_recovery = ${hasRecovery}
}

output "deployed" {
  value = {
    environment    = module.guarantees.environment
    secrets        = module.guarantees.secrets
    serviceAccount = module.guarantees.service_account
    services       = module.guarantees.services
    deskUrl        = module.guarantees.desk_url
    description    = module.guarantees.desk
  }
  # Keeps the long description out of the plan.
  sensitive = true
}
${imports.map(({ address, id }) => `\nimport {\n  to = ${address}\n  id = "${id}"\n}\n`).join('')}`,
  );
}

/**
 * Disables `prevent_destroy` in the copied Terraform modules while `work` runs. That setting aborts a plan at the first
 * protected resource, which would make `--retire` impossible. The check for message loss protects the same resources
 * instead.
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

/**
 * Runs `work` with environment variables that send all requests to a local proxy, which rejects them. Otherwise
 * Terraform's Google provider would call Google and the metadata server, even for a plan that needs no API.
 */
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
