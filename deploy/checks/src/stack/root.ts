/** A root module that passes a config file to the stack, in the layout that `package --out DIR` writes. */
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { withDeskKey } from '../deploy-command/without-desk.ts';
import { factsOfPlan } from '../facts/plan-facts.ts';
import { text } from '../facts/values.ts';
import type { Json, JsonObject } from '../module.ts';
import { appliedResources, type Planned, plannedResources } from '../planned-resources.ts';
import { outputOf } from '../plans.ts';
import { PROJECT_NUMBER } from '../google/projects.ts';
import type { Run, Terraform } from '../terraform.ts';
import { writeResolved } from '../write-resolved.ts';

export const ROOT = 'root';
const MAIN = `
module "guarantees" {
  source         = "../modules/stack"
  config         = yamldecode(file("pubsub-guarantees.yaml"))
  project_number = "${PROJECT_NUMBER}"
}

output "environment" { value = module.guarantees.environment }
output "desk" { value = module.guarantees.desk }
output "desk_url" { value = module.guarantees.desk_url }
output "services" { value = module.guarantees.services }
`;

/** The files that `package` writes. An empty script is a build that succeeds. */
const PACKAGES = [
  'functions.zip',
  'republisher.zip',
  'services.tar.gz',
  'desk.tar.gz',
  'proxy.tar.gz',
  'terraform-step.cjs',
];

export type StackPlan = Readonly<{ resources: readonly Planned[]; outputs: JsonObject }>;

export async function initRoot({ folder, run }: Terraform): Promise<Run> {
  await mkdir(join(folder, ROOT));
  await writeFile(join(folder, ROOT, 'main.tf'), MAIN);
  await writeFile(join(folder, ROOT, 'sagas.ts'), '');
  for (const name of PACKAGES) await writeFile(join(folder, name), '');
  return run(ROOT, 'init', '-no-color');
}

/** The plan has Desk only if the config file has the key `desk`. */
export async function runStackPlan({ folder, run }: Terraform, config: string): Promise<Run> {
  const path = join(folder, ROOT, 'pubsub-guarantees.yaml');
  await writeFile(path, withDeskKey(config, false));
  await writeResolved(path, folder);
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

/** Asserts that each step ended before the next one started. A step is a pattern of resource addresses. */
export function assertOrder(output: string, ...steps: readonly string[]): void {
  const lines = output.split('\n');
  for (const [index, later] of steps.slice(1).entries()) {
    const ended = lines.findLastIndex((line) =>
      new RegExp(`${steps[index]}.*: Creation complete`).test(line),
    );
    const started = lines.findIndex((line) => new RegExp(`${later}.*: Creating`).test(line));
    assert.ok(ended >= 0 && ended < started, `${steps[index]} must end before ${later} starts`);
  }
}

/** Lists the planned grants of the account with this ID. */
export const grantsOf = ({ resources }: StackPlan, account: string): string[] =>
  [
    ...factsOfPlan(
      resources.filter(
        ({ values }) => text(values['member']).startsWith(`serviceAccount:${account}@`) && 'role' in values,
      ),
    ).keys(),
  ]
    .map((grant) => grant.replace(/^grant on (.*) to .*/, '$1'))
    .toSorted();
