/**
 * A tool-independent description of a deployment, so that a Terraform plan can be compared with the commands of
 * `deploy/gcloud.sh`. A fact is one resource's name and settings.
 */
import type { JsonObject } from '../module.ts';

export type Fact = readonly [name: string, said: Readonly<Record<string, string>>];
export type Facts = ReadonlyMap<string, Readonly<Record<string, string>>>;

/** Converts the planned values of one resource type to facts. */
export type Reader = (values: JsonObject) => readonly Fact[];

export const environmentText = (variables: Readonly<Record<string, string>>): string =>
  Object.entries(variables)
    // The field order of this JSON value can differ, so gcloud.test.ts compares its content separately.
    .map(([name, value]) => (name === 'DESK_DESCRIPTION' ? name : `${name}=${value}`))
    .toSorted()
    .join(';');

/** Returns one line for each resource that only one side has, and for each setting that differs. */
export function differences(plan: Facts, commands: Facts): readonly string[] {
  const names = [...new Set([...plan.keys(), ...commands.keys()])].toSorted();
  return names.flatMap((name) => {
    const [one, other] = [plan.get(name), commands.get(name)];
    if (one === undefined) return [`only gcloud: ${name}`];
    if (other === undefined) return [`only Terraform: ${name}`];
    return [...new Set([...Object.keys(one), ...Object.keys(other)])]
      .filter((key) => one[key] !== other[key])
      .map(
        (key) =>
          `${name}: ${key} is ${one[key] ?? 'not said'} in Terraform and ${other[key] ?? 'not said'} in gcloud`,
      );
  });
}
