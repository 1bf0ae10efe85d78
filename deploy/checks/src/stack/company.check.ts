/** Plans the config keys that fit a deployment to a company's network, policies and load. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { listPlanWarnings } from '../../../src/deploy/plan/plan-warnings.ts';
import type { Plan } from '../../../src/deploy/plan/plan.ts';
import { at, text } from '../facts/values.ts';
import { needsProvider } from '../google/server.ts';
import { outputOf } from '../plans.ts';
import { type Terraform, terraform } from '../terraform.ts';
import { initRoot, planStack, ROOT, type StackPlan } from './root.ts';

const PROGRAMS = `project: demo-project
region: europe-west1
alerts: false
desk: true
republisher: { image: registry.example/republisher }
functions: { large: { kind: dedup, from: aaa, to: bbb, store: redis, memory: 1Gi } }
subscribers: { billing: { topic: orders, once: true, later: true, store: redis } }
services:
  worker: { command: node a.mjs, image: registry.example/shop, subscribers: [billing] }
  shop: { command: node a.mjs, image: registry.example/shop, public: true }
`;
const CREATED_REDIS = `${PROGRAMS}ingress: internal
stores: { redis: { create: { memoryGb: 5 } }, network: shop }`;
const SHARED_VPC = `${PROGRAMS}ingress: internal-and-cloud-load-balancing
stores: { redis: { secret: url }, network: shared, subnetwork: apps, hostProject: my-networks }`;

const [FUNCTION, SERVICE] = ['google_cloudfunctions2_function', 'google_cloud_run_v2_service'];

const valuesOf = ({ resources }: StackPlan, type: string, ...path: readonly string[]): string[] =>
  resources
    .filter((each) => each.type === type)
    .map(({ values }) => text(at(values, ...path)))
    .filter(Boolean);

describe("the plan for a company's project", needsProvider, () => {
  let there: Terraform;
  let createdRedis: StackPlan;
  let sharedVpc: StackPlan;

  before(async () => {
    there = (await terraform())!;
    outputOf(await initRoot(there));
    createdRedis = await planStack(there, CREATED_REDIS);
    sharedVpc = await planStack(there, SHARED_VPC);
  });
  after(async () => there.close());

  test("a function's memory also sets its limit on bytes in flight", () => {
    const large = sharedVpc.resources.find(
      ({ type, values }) => type === FUNCTION && values['name'] === 'large',
    );
    assert.match(JSON.stringify(large), /"available_memory":"1Gi".*"MAX_BYTES_IN_FLIGHT":"181193932"/);
  });

  test('memoryGb sets the size of a created Redis', () => {
    assert.deepEqual(valuesOf(createdRedis, 'google_redis_instance', 'memory_size_gb'), ['5']);
  });

  test("ingress covers the function, Desk's worker, the republisher and both services", () => {
    for (const [plan, functions, services] of [
      [createdRedis, 'ALLOW_INTERNAL_ONLY', 'INGRESS_TRAFFIC_INTERNAL_ONLY'],
      [sharedVpc, 'ALLOW_INTERNAL_AND_GCLB', 'INGRESS_TRAFFIC_INTERNAL_LOAD_BALANCER'],
    ] as const) {
      assert.deepEqual(
        valuesOf(plan, FUNCTION, 'service_config', 'ingress_settings'),
        Array(2).fill(functions),
      );
      assert.deepEqual(valuesOf(plan, SERVICE, 'ingress'), Array(3).fill(services));
    }
  });

  test('only the public service gets a warning about its ingress', async () => {
    const plan = JSON.parse(outputOf(await there.run(ROOT, 'show', '-json', 'plan.out'))) as Plan;
    assert.match(listPlanWarnings(plan).join('\n'), /^Warning: the service shop is public.*$/);
  });

  test("each program that uses the store joins the host project's subnetwork", () => {
    for (const [key, path] of [
      ['network', 'global/networks/shared'],
      ['subnetwork', 'regions/europe-west1/subnetworks/apps'],
    ] as const) {
      const names = [
        ...valuesOf(sharedVpc, FUNCTION, 'service_config', 'direct_vpc_network_interface', key),
        ...valuesOf(sharedVpc, SERVICE, 'template', 'vpc_access', 'network_interfaces', key),
      ];
      assert.deepEqual(names, Array(4).fill(`projects/my-networks/${path}`));
    }
  });
});
