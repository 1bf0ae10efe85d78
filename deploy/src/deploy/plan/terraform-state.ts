/** Locates and reads Terraform's state. It is never in the working folder, which users may delete. */
import { chmodSync, existsSync, readFileSync } from 'node:fs';
import { dirname, join, parse, resolve } from 'node:path';
import { readText } from '../../../../shared/src/input/index.ts';
import type { DeploymentLayout } from '../losses.ts';
import { shortPath } from '../run-tool.ts';

export type StateLocation = Readonly<{
  /** The Terraform code that selects the backend. */
  backend: string;
  isLocal: boolean;
  /**
   * The path of the local state file. If the user configured a backend, this file is unused, but may remain from an
   * earlier deployment.
   */
  file: string;
  backendFile: string;
  /** Describes the state's location in messages to the user. */
  name: string;
}>;

export const localBackend = (path: string): string =>
  `terraform {\n  backend "local" {\n    path = ${JSON.stringify(path).replaceAll(/([$%])\{/g, '$1$1{')}\n  }\n}\n`;

/** For NAME.yaml, the state is in the backend of NAME.backend.tf if that file exists, and otherwise in NAME.tfstate. */
export function locateState(configPath: string): StateLocation {
  const { dir, name } = parse(configPath);
  const files = { file: join(dir, `${name}.tfstate`), backendFile: join(dir, `${name}.backend.tf`) };
  if (!existsSync(files.backendFile)) {
    return { ...files, isLocal: true, backend: localBackend(files.file), name: shortPath(files.file) };
  }
  const backend = readText(files.backendFile);
  return { ...files, isLocal: false, backend, name: `the backend in ${shortPath(files.backendFile)}` };
}

/** Call this after `terraform init` in `root`. Throws if the user's backend would keep the state in the working folder. */
export function checkBackend({ backendFile }: StateLocation, root: string): void {
  type BackendSettings = Readonly<{
    backend?: Readonly<{ type: string; config: Readonly<{ path?: string | null }> }>;
  }>;
  const file = join(root, '.terraform/terraform.tfstate');
  const { backend } = (existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {}) as BackendSettings;
  if (backend !== undefined && backend.type !== 'local') return;
  if (!resolve(root, backend?.config.path ?? '').startsWith(join(dirname(backendFile), '.pubsub-guarantees')))
    return;
  throw new Error(
    `${shortPath(backendFile)} would keep the state in a temporary folder. Declare a remote backend in it, or delete it.`,
  );
}

/** Lets only the user read the state and every file that Terraform writes from now on, such as plans and backups. */
export function makeStatePrivate({ file }: StateLocation): void {
  process.umask(0o077);
  for (const path of [file, `${file}.backup`]) if (existsSync(path)) chmodSync(path, 0o600);
}

export function describeState(state: StateLocation, isEmpty: boolean): readonly string[] {
  const lines = [`Terraform state: ${state.name}`];
  if (isEmpty) {
    lines.push(
      '  It is empty, so this is a first deployment. If the project still has one, restore its state first.',
    );
  }
  if (!state.isLocal) return lines;
  lines.push(
    '  Keep this file: later deployments need it. To keep the state in a bucket instead, write',
    `  ${shortPath(state.backendFile)}:`,
    '    terraform {',
    '      backend "gcs" {',
    '        bucket = "YOUR_BUCKET"',
    '        prefix = "A_FOLDER_FOR_THIS_DEPLOYMENT"',
    '      }',
    '    }',
  );
  return lines;
}

/** One instance of a resource. `block` is its address without instance keys. */
export type StateResource = Readonly<{
  block: string;
  type: string;
  attributes: Readonly<Record<string, unknown>>;
}>;

/** Takes the output of `terraform state pull`, which is empty before the first apply. */
export function parseState(text: string): readonly StateResource[] {
  type StateEntry = Readonly<{
    module?: string;
    mode: string;
    type: string;
    name: string;
    instances: readonly Pick<StateResource, 'attributes'>[];
  }>;
  const { resources = [] } = JSON.parse(text.trim() || '{}') as { resources?: readonly StateEntry[] };
  return resources
    .filter(({ mode }) => mode === 'managed')
    .flatMap(({ module, type, name, instances }) => {
      const blockAddress = [module?.replaceAll(/\[[^\]]*\]/g, ''), type, name].filter(Boolean).join('.');
      return instances.map(({ attributes }) => ({ block: blockAddress, type, attributes }));
    });
}

export function storedLayout(resources: readonly StateResource[]): DeploymentLayout | undefined {
  const topology = resources.find(({ block }) => block.endsWith('.terraform_data.topology'));
  return (topology?.attributes['input'] as Readonly<{ value: DeploymentLayout }> | undefined)?.value;
}

/** The distinct values of a string attribute among the resources of one type. */
export const attributeValues = (
  resources: readonly StateResource[],
  type: string,
  attribute: string,
): readonly string[] => [
  ...new Set(
    resources.filter((each) => each.type === type).map(({ attributes }) => String(attributes[attribute])),
  ),
];
