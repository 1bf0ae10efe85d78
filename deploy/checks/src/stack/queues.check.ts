/** Plans a config file with 24 delay queues, and a larger republisher beside it. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { opens } from '../evaluate-alert.ts';
import { at } from '../facts/values.ts';
import { needsProvider } from '../google/server.ts';
import type { JsonObject } from '../module.ts';
import { outputOf } from '../plans.ts';
import { type Terraform, terraform } from '../terraform.ts';
import { initRoot, planStack, ROOT, type StackPlan } from './root.ts';

const CONFIG = `project: demo-project
region: europe-west1
functions: { wait: { kind: delay, from: sales, to: due } }
subscribers: { billing: { topic: orders, once: true, later: true } }
services: { worker: { command: node main.js, subscribers: [billing] } }
desk: { users: [ana@example.com] }
republisher: { queues: 24 }
alerts: { queueDepth: 5000000 }
`;
const LARGER_REPUBLISHER = `module "larger" {
  source         = "../modules/republisher"
  project_id     = "demo-project"
  queues         = { own = "projects/demo-project/locations/europe-west1/queues/own" }
  allowed_topics = ["due"]
  app_engine     = { bucket = "sources", zip = "../republisher.zip", instance_class = "F4" }
  environment    = { NODE_OPTIONS = "--max-semi-space-size=16", MALLOC_MMAP_THRESHOLD_ = "1048576" }
}`;
const IDS = Array.from({ length: 24 }, (_, index) => (index === 0 ? 'delay' : `delay${index + 1}`));

describe('a plan with 24 queues', needsProvider, () => {
  let there: Terraform;
  let plan: StackPlan;
  before(async () => {
    there = (await terraform())!;
    outputOf(await initRoot(there));
    await writeFile(join(there.folder, ROOT, 'larger.tf'), LARGER_REPUBLISHER);
    outputOf(await there.run(ROOT, 'get'));
    plan = await planStack(there, CONFIG);
  });
  after(async () => there.close());
  const valuesAt = (pattern: RegExp, module = 'guarantees'): JsonObject[] =>
    plan.resources
      .filter(({ address }) => address.startsWith(`module.${module}.`) && pattern.test(address))
      .map(({ values }) => values);

  test('the function, the service, the republisher and both programs of Desk get every queue', () => {
    const programs = valuesAt(/_(function|v2_service|app_version)\./);
    assert.equal(programs.length, 5);
    for (const program of programs)
      assert.deepEqual(new Set(JSON.stringify(program).match(/(?<=\/queues\/)delay\d*/g)), new Set(IDS));
  });

  test('every queue has the grants of the first queue', () => {
    const grants = valuesAt(/queue_iam_member/);
    const counts = IDS.map((id) => grants.filter(({ name }) => name === id).length);
    assert.ok(
      counts.every((count) => count >= 4 && count === counts[0]),
      counts.join(),
    );
  });

  test("five policies watch every queue, but not another deployment's queue", () => {
    const policies = valuesAt(/alert_policy\.(lateness|attempts|stuck|depth)\[/);
    assert.equal(policies.length, 5);
    const countAlerts = (id: string, value: number): number => {
      const series = ['depth', 'task_attempt_delays', 'task_attempt_count'].map((metric) => ({
        metric: `cloudtasks.googleapis.com/queue/${metric}`,
        resource: 'cloud_tasks_queue',
        labels: {
          'resource.labels.queue_id': id,
          'resource.labels.location': 'europe-west1',
          'metric.labels.response_code': 'unavailable',
        },
        points: Array<number>(720).fill(value),
      }));
      return policies.filter((policy) => opens(policy, series)).length;
    };
    for (const id of IDS)
      assert.deepEqual([countAlerts(id, 5_000_001), countAlerts(id, 5_000_000)], [5, 4], id);
    assert.equal(countAlerts('delay2-other', 5_000_001), 0);
  });

  test("the republisher's heap grows with its instance class, and the user's options come last", () => {
    assert.deepEqual(
      ['guarantees', 'larger'].map((module) =>
        at(valuesAt(/_app_version\./, module)[0], 'env_variables', 'NODE_OPTIONS'),
      ),
      [
        '--max-semi-space-size=8 --max-old-space-size=256',
        '--max-semi-space-size=8 --max-old-space-size=1024 --max-semi-space-size=16',
      ],
    );
  });

  test("the user's mmap threshold replaces the republisher's default", () => {
    const [version] = valuesAt(/_app_version\./, 'larger');
    assert.equal(at(version, 'env_variables', 'MALLOC_MMAP_THRESHOLD_'), '1048576');
  });

  test('the republisher may use 100 instances', () => {
    const [version] = valuesAt(/_app_version\./);
    assert.equal(at(version, 'automatic_scaling', 'standard_scheduler_settings', 'max_instances'), 100);
  });
});
