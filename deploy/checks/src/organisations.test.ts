/**
 * Tests that common organization requirements apply to every resource that supports them: customer-managed keys,
 * storage regions and a private worker pool.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at } from './facts/values.ts';
import { KEPT, KMS_KEY, type Planned, readPlan, WORKER_POOL } from './plans.ts';

/** The path of the KMS key attribute in each resource type. */
const KEYS: Readonly<Record<string, readonly (string | number)[]>> = {
  google_pubsub_topic: ['kms_key_name'],
  google_firestore_database: ['cmek_config', 'kms_key_name'],
  google_sql_database_instance: ['encryption_key_name'],
  google_redis_instance: ['customer_managed_key'],
  google_secret_manager_secret: [
    'replication',
    'user_managed',
    'replicas',
    'customer_managed_encryption',
    'kms_key_name',
  ],
};
const keyOf = ({ type, values }: Planned): unknown => at(values, ...((KEYS[type] ?? []) as string[]));

test('the KMS key, storage regions and worker pool are set on every resource that supports them', async () => {
  const { resources } = await readPlan('redis');
  const cloudSql = (await readPlan('postgres-password')).resources.filter(({ address }) =>
    address.startsWith('module.store.'),
  );
  const planned = [...resources, ...cloudSql];
  const kinds = new Set<string>();
  for (const one of planned.filter(({ type }) => type in KEYS)) {
    assert.equal(keyOf(one), KMS_KEY, one.address);
    kinds.add(one.type);
    if (one.type === 'google_pubsub_topic') {
      const regions = at(one.values, 'message_storage_policy', 'allowed_persistence_regions');
      assert.deepEqual(regions, ['europe-west1'], one.address);
    }
  }
  assert.deepEqual(kinds, new Set(Object.keys(KEYS)));
  const functions = planned.filter(({ type }) => type === 'google_cloudfunctions2_function');
  for (const { values, address } of functions)
    assert.equal(at(values, 'build_config', 'worker_pool'), WORKER_POOL, address);
});

test('every service is internal or behind Identity-Aware Proxy, and no grant is public', async () => {
  for (const name of KEPT) {
    for (const { address, type, values } of (await readPlan(name)).resources) {
      const member = values['member'];
      const accepted = type.startsWith('google_iap_') ? /^(user|group|domain):/ : /^serviceAccount:/;
      if (typeof member === 'string') assert.match(member, accepted, address);
      if (type === 'google_cloud_run_v2_service' && values['iap_enabled'] !== true)
        assert.equal(values['ingress'], 'INGRESS_TRAFFIC_INTERNAL_ONLY', address);
      if (type === 'google_cloudfunctions2_function')
        assert.equal(at(values, 'service_config', 'ingress_settings'), 'ALLOW_INTERNAL_ONLY', address);
    }
  }
});

test('every resource that supports labels has the configured labels', async () => {
  for (const name of KEPT) {
    for (const { address, values } of (await readPlan(name)).resources) {
      // A notification channel has both, and its `labels` hold the address.
      const label = ['user_labels', 'labels'].find((one) => one in values);
      if (label !== undefined) assert.deepEqual(values[label], { team: 'a-team' }, address);
    }
  }
});
