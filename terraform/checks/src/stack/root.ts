/** A root module that passes a config file to the stack, in the layout that `package --out DIR` writes. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Json, JsonObject } from '../module.ts';
import { outputOf, type Planned } from '../plans.ts';
import { PROJECT_NUMBER } from '../stand-in/outputs.ts';
import type { Run, Terraform } from '../terraform.ts';

const ROOT = 'root';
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

export async function planStack(there: Terraform, config: string): Promise<StackPlan> {
  outputOf(await runStackPlan(there, config));
  const shown = JSON.parse(outputOf(await there.run(ROOT, 'show', '-json', 'plan.out'))) as {
    output_changes: Record<string, { after?: Json }>;
    resource_changes: { address: string; type: string; change: { after: JsonObject } }[];
  };
  return {
    resources: shown.resource_changes.map(({ address, type, change }) => ({
      address,
      type,
      values: change.after,
    })),
    outputs: Object.fromEntries(
      Object.entries(shown.output_changes).map(([name, { after }]) => [name, after ?? null]),
    ),
  };
}

/** Applies the last plan. */
export const applyStack = async ({ run }: Terraform): Promise<string> =>
  outputOf(await run(ROOT, 'apply', '-no-color', '-input=false', 'plan.out'));
