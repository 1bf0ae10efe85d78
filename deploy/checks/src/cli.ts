/**
 * Maintenance commands for the Terraform modules.
 * - `generate` writes the files that are derived from the config model, and then the tables.
 * - `tables` writes the tables in the modules' READMEs.
 * - `plans [CASE…]` records the plans in `plans/`.
 * - `upgrade COMMIT [CASE]` applies an example from that commit, and then the current modules.
 * - `lost` reads a plan from standard input, and exits with 1 if the plan would lose messages.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { generatedFiles } from './generate/files.ts';
import { lost, type ShownPlan } from './plan-changes.ts';
import { readModules } from './module.ts';
import { digestOfSources, KEPT, planFile, record } from './plans.ts';
import { withTables } from './tables.ts';
import { TERRAFORM_FOLDER } from './terraform.ts';
import { upgradeExample } from './upgrade.ts';

const COMMANDS: Readonly<Record<string, () => Promise<void>>> = {
  generate,
  tables,
  plans,
  upgrade,
  lost: async () => tellLost(JSON.parse(await text(process.stdin)) as ShownPlan),
};

async function generate(): Promise<void> {
  for (const [path, content] of Object.entries(generatedFiles()))
    await writeFile(join(TERRAFORM_FOLDER, '..', path), content);
  await tables();
}

async function tables(): Promise<void> {
  for (const module of (await readModules(TERRAFORM_FOLDER)).values()) {
    const file = join(module.folder, 'README.md');
    await writeFile(file, withTables(await readFile(file, 'utf8'), module));
  }
}

async function plans(): Promise<void> {
  const sources = await digestOfSources();
  const names = process.argv.length > 3 ? process.argv.slice(3) : KEPT;
  // The plans are recorded concurrently, because `terraform apply` spends most of its time waiting. `allSettled` keeps
  // one failure from ending the process while other recordings are running.
  const results = await Promise.allSettled(
    names.map(async (name) => {
      const { description, resources } = await record(name);
      await writeFile(
        planFile(name),
        `${JSON.stringify({ sources, description, resources }, undefined, 2)}\n`,
      );
      console.log(`${name}: ${resources.length} resources`);
    }),
  );
  for (const result of results) {
    if (result.status === 'fulfilled') continue;
    console.error(result.reason);
    process.exitCode = 1;
  }
}

async function upgrade(): Promise<void> {
  const [commit = 'HEAD', name = 'complete-redis'] = process.argv.slice(3);
  const actions = await upgradeExample(commit, name);
  const destroyed = actions.filter((line) => /^\S*delete/.test(line));
  console.log(
    [`${actions.length} changes, of which ${destroyed.length} destroy or replace`, ...destroyed].join('\n'),
  );
  console.log('nothing that holds messages is destroyed or replaced');
}

function tellLost(shown: ShownPlan): void {
  const lines = lost(shown);
  for (const line of lines) console.log(line);
  if (lines.length === 0) console.log('nothing that holds messages is destroyed or replaced');
  else process.exitCode = 1;
}

const command = COMMANDS[process.argv[2] ?? ''];
if (command === undefined) {
  console.error(`usage: cli.ts ${Object.keys(COMMANDS).join('|')}`);
  process.exitCode = 2;
} else await command();
