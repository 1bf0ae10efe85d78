/** Reads a program's account and variables from a Terraform plan, and adds the variables that its platform sets. */
import { at, text } from '../../../deploy/checks/src/facts/values.ts';
import { accountOf, environmentOf } from '../../../deploy/checks/src/planned-functions.ts';
import type { Planned } from '../../../deploy/checks/src/plans.ts';

type Variables = Readonly<Record<string, string>>;
export type PlannedProgram = Readonly<{ account: string; env: Variables; target?: string }>;

/**
 * Node derives its heap limits from the machine's memory. These are the young generation of Node 24 in a container of
 * 512 MiB, and the 80% that Google's buildpack gives to the old generation. A program's own options override them.
 */
export const PLATFORM_HEAP = '--max-semi-space-size=1 --max-old-space-size=409';

const PLATFORM_VARIABLES: Readonly<Record<string, (name: string, project: string) => Variables>> = {
  google_cloudfunctions2_function: (name) => ({ K_SERVICE: name }),
  google_cloud_run_v2_service: (name) => ({ K_SERVICE: name }),
  google_cloud_run_v2_worker_pool: (name) => ({ CLOUD_RUN_WORKER_POOL: name }),
  google_app_engine_standard_app_version: (name, project) => ({
    GAE_ENV: 'standard',
    GAE_INSTANCE: 'instance-1',
    GAE_MEMORY_MB: '384',
    GAE_SERVICE: name,
    GOOGLE_CLOUD_PROJECT: project,
  }),
};

export function readProgram(plan: readonly Planned[], name: string): PlannedProgram {
  const program = plan.find(
    ({ type, values }) => type in PLATFORM_VARIABLES && (values['service'] ?? values['name']) === name,
  );
  if (program === undefined) throw new Error(`The plan has no program named ${name}.`);
  const target = text(at(program.values, 'build_config', 'entry_point'));
  const platform = PLATFORM_VARIABLES[program.type]?.(name, text(program.values['project']));
  return {
    account: accountOf(program),
    env: { NODE_ENV: 'production', NODE_OPTIONS: PLATFORM_HEAP, ...platform, ...environmentOf(program) },
    ...(target && { target }),
  };
}
