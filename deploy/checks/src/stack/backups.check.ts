/** Applies the stack module as a team's own Terraform does, with a backup step that fails. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { needsProvider } from '../google/server.ts';
import { outputOf } from '../plans.ts';
import { terraform } from '../terraform.ts';
import { initRoot, ROOT, runStackPlan } from './root.ts';

const CONFIG = `project: demo-project
region: europe-west1
alerts: false
subscribers: { billing: { topic: orders } }
`;

test(
  'an apply that cannot schedule the backups creates the rest, fails, and names the key',
  needsProvider,
  async (t) => {
    const there = (await terraform({ settled: true }))!;
    t.after(async () => there.close());
    outputOf(await initRoot(there));
    await writeFile(join(there.folder, 'terraform-step.cjs'), 'process.exit(1);');
    const apply = async (config: string) => {
      outputOf(await runStackPlan(there, config));
      return there.run(ROOT, 'apply', '-no-color', '-input=false', 'plan.out');
    };
    const { code, output } = await apply(CONFIG);
    assert.equal(code, 1);
    assert.match(
      output.replaceAll(/\s+/g, ' '),
      /Error running command .*needs Node.*database\.backups: false/,
    );
    assert.ok(there.apis.resources.has('pubsub/projects/demo-project/subscriptions/billing'));
    outputOf(await apply(`${CONFIG}database: { backups: false }\n`));
  },
);
