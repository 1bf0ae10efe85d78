/**
 * Remembers where `deploy --with gcloud` deployed a config file, because a changed project looks like an empty project.
 * For NAME.yaml the record is NAME.gcloud.json. It is not in the working folder, which git ignores and users may delete.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join, parse } from 'node:path';
import { readText } from '../../input/index.js';
import type { Target } from './deployer.ts';
import { hasSubscriptions, readInventory } from './gcloud-inventory.ts';
import { GcloudProject } from './gcloud-project.ts';
import { print, shortPath } from './tool.ts';

type Config = Target['config'];
type Place = Pick<Config, 'project' | 'region'>;

function fileOf(config: Config): string {
  const { dir, name } = parse(config.path);
  return join(dir, `${name}.gcloud.json`);
}

export function recordPlace(config: Config): void {
  const file = fileOf(config);
  if (!existsSync(file))
    print(`Commit ${shortPath(file)}. It lets deploy detect a changed project or region.`);
  writeFileSync(file, `${JSON.stringify({ project: config.project, region: config.region }, null, 2)}\n`);
}

export const hasPlace = (config: Config): boolean => existsSync(fileOf(config));

export const forgetPlace = (config: Config): void => rmSync(fileOf(config), { force: true });

/** Throws if the file was deployed to another project or region, and that deployment has subscriptions. */
export async function checkPlace(config: Config): Promise<void> {
  const file = fileOf(config);
  if (!existsSync(file)) return;
  const before = readPlace(file);
  const key = (['project', 'region'] as const).find((each) => before[each] !== config[each]);
  if (key === undefined) return;
  const change = `${config.locate([key])}: The ${key} changes from "${before[key]}" to "${config[key]}".`;
  const inventory = await readInventory(new GcloudProject(before.project)).catch((cause: unknown) => {
    throw new Error(
      `${change} If the deployment in ${before.project} is gone, delete ${shortPath(file)}. It could not be read: ${(cause as Error).message}`,
      { cause },
    );
  });
  if (!hasSubscriptions(inventory, config)) return;
  throw new Error(
    `${change} Waiting messages and deduplication records would stay behind, so nothing was changed.\n` +
      `Restore "${before[key]}". To move, deploy a second config file to another project and let this deployment drain, or first remove it with --destroy.` +
      (key === 'project' ? ` To use this file for both projects, delete ${shortPath(file)}.` : ''),
  );
}

function readPlace(file: string): Place {
  const text = readText(file);
  try {
    const { project, region } = JSON.parse(text) as Partial<Record<keyof Place, unknown>>;
    if (typeof project === 'string' && typeof region === 'string') return { project, region };
  } catch {
    // The error below also covers invalid JSON.
  }
  throw new Error(`${shortPath(file)} must be JSON with a project and a region. Restore it, or delete it.`);
}
