/** Keeps a file with `extends` from reaching its base's deployment by omission. */
import { basename } from 'node:path';
import { accountLists, type Config, findEnvironmentFiles, layerOf, memberOf } from '../../config/index.ts';
import { locateState } from '../plan/terraform-state.ts';

/** Throws an error with one `FILE:LINE: PROBLEM` line for each problem. Accepts every folder without `extends`. */
export function requireIsolatedEnvironment(config: Config): void {
  const problems = [...findInheritedProjects(config), ...findSharedStates(config)];
  if (problems.length > 0) throw new Error(problems.join('\n'));
}

function findInheritedProjects(config: Config): readonly string[] {
  const { layers } = config;
  if (layers === undefined) return [];
  const [own, base] = layers;
  const problems: string[] = [];
  if (config.project === undefined || config.project === memberOf(base.value, 'project')) {
    problems.push(
      `${own.path}:${own.lineOf(['project'])}: each environment needs its own project. Set project to one that ${base.path} does not use`,
    );
  }
  // The values of these keys name a project. Secret IDs resolve in the environment's own project.
  const projectKeys = [
    ...Object.keys(config.topics).map((topic) => ['topics', topic, 'project']),
    ['stores', 'postgres', 'instance'],
    ['stores', 'hostProject'],
    ['serviceAccount'],
    ...accountLists(config).map(({ keys }) => keys),
    ...(config.alerts !== false && config.alerts.channels.length > 0 ? [['alerts', 'channels']] : []),
  ];
  for (const keys of projectKeys) {
    if (layerOf(layers, keys) === own || keys.reduce(memberOf, base.value) === undefined) continue;
    problems.push(
      `${own.path}:${own.lineOf(keys)}: ${keys.join('.')} is inherited from ${config.locate(keys)}, so both environments would use it. Set it in this file, or remove it with null`,
    );
  }
  return problems;
}

const findSharedStates = (config: Config): readonly string[] =>
  findEnvironmentFiles(config)
    .filter((other) => other !== config.path && backendOf(other) === backendOf(config.path))
    .map(
      (other) =>
        `${config.locate(['extends'])}: this file would share its Terraform state with ${basename(other)}. Give each file its own name before the extension, and each backend its own bucket or prefix`,
    );

/** Ignores comment lines and spacing, to recognize a copied backend file. */
const backendOf = (configPath: string): string =>
  locateState(configPath).backend.replaceAll(/^[ \t]*(?:#|\/\/).*|\s/gm, '');
