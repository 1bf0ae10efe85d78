/**
 * Records the project and region to which `deploy --with gcloud` deployed a config file. Without this record, editing
 * `project` in the file would look like a first deployment, and the old deployment would go unnoticed.
 *
 * The record for NAME.yaml is NAME.gcloud.json. It is stored next to the config file, because git ignores the working
 * folder and users may delete it.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join, parse } from 'node:path';
import { readText } from '../../../../shared/src/input/index.ts';
import type { DeployTarget } from '../deployer.ts';
import { declaredSubscriptions, hasSubscriptions, readInventory } from './gcloud-inventory.ts';
import { GcloudProject } from './gcloud-project.ts';
import { print, shortPath } from '../run-tool.ts';

type Config = DeployTarget['config'];
type DeployLocation = Pick<Config, 'project' | 'region'>;

function locationRecordPath(config: Config): string {
  const { dir, name } = parse(config.path);
  return join(dir, `${name}.gcloud.json`);
}

export function recordLocation(config: Config): void {
  const file = locationRecordPath(config);
  if (!existsSync(file))
    print(`Commit ${shortPath(file)}. It lets deploy detect a changed project or region.`);
  writeFileSync(file, `${JSON.stringify({ project: config.project, region: config.region }, null, 2)}\n`);
}

export const hasLocationRecord = (config: Config): boolean => existsSync(locationRecordPath(config));

export const deleteLocationRecord = (config: Config): void =>
  rmSync(locationRecordPath(config), { force: true });

/** Throws if the file was deployed to another project or region, and that deployment has subscriptions. */
export async function checkLocationUnchanged(config: Config): Promise<void> {
  const file = locationRecordPath(config);
  if (!existsSync(file)) return;
  const recordedLocation = readLocationRecord(file);
  const changedKey = (['project', 'region'] as const).find((each) => recordedLocation[each] !== config[each]);
  if (changedKey === undefined) return;
  const changeMessage = `${config.locate([changedKey])}: The ${changedKey} changes from "${recordedLocation[changedKey]}" to "${config[changedKey]}".`;
  const inventory = await readInventory(new GcloudProject(recordedLocation.project)).catch(
    (cause: unknown) => {
      throw new Error(
        `${changeMessage} If the deployment in ${recordedLocation.project} is gone, delete ${shortPath(file)}. It could not be read: ${(cause as Error).message}`,
        { cause },
      );
    },
  );
  if (!hasSubscriptions(inventory, config) && declaredSubscriptions(inventory).size === 0) return;
  throw new Error(
    `${changeMessage} Waiting messages and deduplication records would stay behind, so nothing was changed.\n` +
      `Restore "${recordedLocation[changedKey]}". To move, deploy a second config file to another project and let this deployment drain, or first remove it with --destroy.` +
      (changedKey === 'project' ? ` To use this file for both projects, delete ${shortPath(file)}.` : ''),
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
