import assert from 'node:assert/strict';
import { test } from 'node:test';
import { explainPolicyViolation } from './organization-policies.ts';
import { listPlanWarnings } from './plan-warnings.ts';

test('only a violated ingress policy gets the advice to set ingress', () => {
  const adviceFor = (name: string) => explainPolicyViolation(`Error 400: constraints/${name}`).join();
  assert.match(adviceFor('run.allowedIngress'), /^Set `ingress:`/);
  assert.match(adviceFor('cloudfunctions.allowedIngressSettings'), /^Set `ingress:`/);
  assert.match(adviceFor('gcp.resourceLocations'), /^For organization policies/);
  assert.equal(adviceFor('unique.ts'), '');
});

function warningFor(ingress: string, module = 'module.guarantees.module.services["shop"]'): string {
  const type = 'google_cloud_run_v2_service';
  const after = { ingress: `INGRESS_TRAFFIC_${ingress}`, invoker_iam_disabled: true };
  const change = { actions: ['create'], before: null, after };
  const address = `${module}.${type}.service[0]`;
  return listPlanWarnings({ resource_changes: [{ address, type, change }] }).join();
}

test('the warning about a closed public service names the ingress that admits a load balancer', () => {
  assert.match(warningFor('INTERNAL_ONLY'), /shop is public.*set `ingress: internal-and-cloud/);
  assert.match(warningFor('INTERNAL_LOAD_BALANCER'), /shop is public.*there, use your own load balancer/);
});

test("an open service and a service from the user's own Terraform get no warning about ingress", () => {
  assert.deepEqual([warningFor('ALL'), warningFor('INTERNAL_ONLY', 'module.own')], ['', '']);
});
