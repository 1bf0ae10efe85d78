/** Evaluates the charts of metrics.tf without starting the provider. log-metrics.check.ts runs the whole module. */
import assert from 'node:assert/strict';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { needsProvider } from './google/server.ts';
import { outputOf } from './plans.ts';
import { terraform } from './terraform.ts';

const INPUTS = `
variable "functions" { default = { ledger = {} } }
variable "streams" { default = ["ledger"] }
variable "create_dashboard" { default = true }
locals {
  republisher = { services = [], is_gae = false }
  in_state    = { held = { name = "held" }, lateness = { name = "retired" } }
}
output "charts" { value = local.metric_charts }
`;

test('the dashboard charts only the configured metrics that are in the state', needsProvider, async (t) => {
  const { folder, run, close } = (await terraform())!;
  t.after(close);
  await cp(join(folder, 'modules/monitoring/metrics'), join(folder, 'root/metrics'), { recursive: true });
  const source = await readFile(join(folder, 'modules/monitoring/metrics.tf'), 'utf8');
  const [locals] = /^locals \{.*?^\}/ms.exec(source)!;
  await writeFile(
    join(folder, 'root/main.tf'),
    locals.replaceAll('google_logging_metric.dashboard', 'local.in_state') + INPUTS,
  );
  assert.deepEqual(outputOf(await run('root', 'plan', '-no-color')).match(/user\/\w+/g), ['user/held']);
});
