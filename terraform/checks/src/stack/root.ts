/** A root module that passes a config file to the stack, in the layout that `package --out DIR` writes. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Json, JsonObject } from '../module.ts';
import { appliedResources, type Planned, plannedResources } from '../planned-resources.ts';
import { outputOf } from '../plans.ts';
import { PROJECT_NUMBER } from '../google/projects.ts';
import type { Run, Terraform } from '../terraform.ts';

export const ROOT = 'root';
const MAIN = `
module "guarantees" {
  source         = "../modules/stack"
  config         = yamldecode(file("pubsub-guarantees.yaml"))
  project_number = "${PROJECT_NUMBER}"
}

output "environment" { value = module.guarantees.environment }
output "desk" { value = module.guarantees.desk }
`;

export type StackPlan = Readonly<{ resources: readonly Planned[]; outputs: JsonObject }>;

export async function initRoot({ folder, run }: Terraform): Promise<Run> {
  await mkdir(join(folder, ROOT));
  await writeFile(join(folder, ROOT, 'main.tf'), MAIN);
  for (const name of ['functions', 'republisher']) await writeFile(join(folder, `${name}.zip`), '');
  return run(ROOT, 'init', '-no-color');
}

export async function runStackPlan({ folder, run }: Terraform, config: string): Promise<Run> {
  await writeFile(join(folder, ROOT, 'pubsub-guarantees.yaml'), config);
  return run(ROOT, 'plan', '-no-color', '-input=false', '-refresh=false', '-out=plan.out');
}

/**
 * Plans the stack. Values that are known only after the apply are omitted, unless you pass `apply` to apply the plan
 * too.
 */
export async function planStack(there: Terraform, config: string, apply?: 'apply'): Promise<StackPlan> {
  outputOf(await runStackPlan(there, config));
  const shown = outputOf(await there.run(ROOT, 'show', '-json', 'plan.out'));
  const { output_changes: outputs } = JSON.parse(shown) as {
    output_changes: Record<string, { after?: Json }>;
  };
  if (apply) outputOf(await there.run(ROOT, 'apply', '-no-color', '-input=false', 'plan.out'));
  return {
    resources: plannedResources(
      shown,
      apply && appliedResources(outputOf(await there.run(ROOT, 'state', 'pull'))),
    ),
    outputs: Object.fromEntries(Object.entries(outputs).map(([name, { after }]) => [name, after ?? null])),
  };
}
