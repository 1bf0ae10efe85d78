import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeRevertedSettings, hasRecovery } from './manual-settings.ts';

/** Returns the named settings of a service that is `stored` in the state, `live` now, and `planned`. */
function reverted(stored, live, planned, unknown = {}) {
  const resource = { address: 'service', type: 'google_cloud_run_v2_service' };
  const [before, after] = [live, planned].map((attributes) => ({ name: 'worker', ...attributes }));
  const [note] = describeRevertedSettings({
    resource_drift: [{ ...resource, change: { before: { name: 'worker', ...stored }, after: before } }],
    resource_changes: [
      { ...resource, change: { actions: ['update'], before, after, after_unknown: unknown } },
    ],
  });
  return note?.split('\n  Cloud Run service worker: ')[1];
}
const withEnv = (...env) => ({ template: [{ containers: [{ env }] }] });

test('names a manual setting that was changed, added or removed', () => {
  assert.equal(reverted({ a: 1, b: [{ c: true }] }, { a: 2, d: 'x' }, { a: 1, b: [{ c: true }] }), 'a, b, d');
});

test('names a removed block whose only value Google computes', () => {
  assert.equal(reverted({ ttl: [{ state: 'ACTIVE' }] }, { ttl: [] }, { ttl: [{}] }), 'ttl');
});

test("names a container's variable without its value", () => {
  const own = { name: 'OWN', value: 'a' };
  const live = withEnv({ name: 'API_KEY', value: 'hunter2' }, own);
  assert.equal(reverted(withEnv(own), live, withEnv(own)), 'template.containers.env.API_KEY');
});

test('names no setting that stays, that the release changes, or that Google computes', () => {
  const stored = { kept: 1, image: 'a', etag: 'a', labels: null };
  const live = { kept: 2, image: 'a', etag: 'b', labels: {}, client: 'gcloud' };
  assert.equal(reverted(stored, live, { kept: 2, image: 'b' }, { etag: true }), undefined);
});

test('recovery follows the live database, and is unknown without one', () => {
  const planFor = (before) => ({
    resource_changes: [{ type: 'google_firestore_database', change: { before } }],
  });
  const databases = ['ENABLED', 'DISABLED'].map((state) => ({
    point_in_time_recovery_enablement: `POINT_IN_TIME_RECOVERY_${state}`,
  }));
  assert.deepEqual([...databases, null].map(planFor).map(hasRecovery), [true, false, undefined]);
});
