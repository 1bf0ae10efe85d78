import assert from 'node:assert/strict';
import { test } from 'node:test';
import { explainInstanceQuota, warnAboutAccounts } from './quotas.ts';

test("deploy warns only if its new service accounts would exceed the project's default quota of 100", () => {
  assert.match(warnAboutAccounts('my-shop', 98, 3).join(), /my-shop would have 101 service accounts/);
  assert.deepEqual(warnAboutAccounts('my-shop', 97, 3), []);
  assert.deepEqual(warnAboutAccounts('my-shop', 150, 0), []);
});

test("only an error about Cloud Run's quota gets the advice to set republisher.maxInstances", () => {
  const error = 'Error 400: Max instances must be\nset to 20 or fewer to set the requested total CPU.';
  assert.match(explainInstanceQuota(error).join(), /republisher\.maxInstances/);
  assert.deepEqual(explainInstanceQuota('Error 403: Permission denied'), []);
});
