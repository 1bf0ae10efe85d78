/**
 * Remembers where `deploy --with gcloud` deployed a config file, because a changed project looks like an empty project.
 * For NAME.yaml the record is NAME.gcloud.json. It is not in the working folder, which git ignores and users may delete.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join, parse } from 'node:path';
import { readText } from '../../input/index.js';
import type { DeployTarget } from './deployer.ts';
import { hasSubscriptions, readInventory } from './gcloud-inventory.ts';
import { GcloudProject } from './gcloud-project.ts';
import { print, shortPath } from './run-tool.ts';

type Config = DeployTarget['config'];
type DeployLocation = Pick<Config, 'project' | 'region'>;

function fileOf(config: Config): string {
  const { dir, name } = parse(config.path);
  return join(dir, `${name}.gcloud.json`);
}

export function recordLocation(config: Config): void {
  const file = fileOf(config);
  if (!existsSync(file))
    print(`Commit ${shortPath(file)}. It lets deploy detect a changed project or region.`);
  writeFileSync(file, `${JSON.stringify({ project: config.project, region: config.region }, null, 2)}\n`);
}

export const hasLocationRecord = (config: Config): boolean => existsSync(fileOf(config));

export const deleteLocationRecord = (config: Config): void => rmSync(fileOf(config), { force: true });

/** Throws if the file was deployed to another project or region, and that deployment has subscriptions. */
export async function checkLocationUnchanged(config: Config): Promise<void> {
  const file = fileOf(config);
  if (!existsSync(file)) return;
  const recorded = readLocationRecord(file);
  const key = (['project', 'region'] as const).find((each) => recorded[each] !== config[each]);
  if (key === undefined) return;
  const change = `${config.locate([key])}: The ${key} changes from "${recorded[key]}" to "${config[key]}".`;
  const inventory = await readInventory(new GcloudProject(recorded.project)).catch((cause: unknown) => {
    throw new Error(
      `${change} If the deployment in ${recorded.project} is gone, delete ${shortPath(file)}. It could not be read: ${(cause as Error).message}`,
      { cause },
    );
  });
  if (!hasSubscriptions(inventory, config)) return;
  throw new Error(
    `${change} Waiting messages and deduplication records would stay behind, so nothing was changed.\n` +
      `Restore "${recorded[key]}". To move, deploy a second config file to another project and let this deployment drain, or first remove it with --destroy.` +
      (key === 'project' ? ` To use this file for both projects, delete ${shortPath(file)}.` : ''),
  );
}

function readLocationRecord(file: string): DeployLocation {
  const text = readText(file);
  try {
    const { project, region } = JSON.parse(text) as Partial<Record<keyof DeployLocation, unknown>>;
    if (typeof project === 'string' && typeof region === 'string') return { project, region };
  } catch {
    // The error below also covers invalid JSON.
  }
  throw new Error(`${shortPath(file)} must be JSON with a project and a region. Restore it, or delete it.`);
}
