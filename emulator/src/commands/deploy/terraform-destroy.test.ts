import assert from 'node:assert/strict';
import { test } from 'node:test';
import { load } from '../../config-loader/config-fixture.ts';
import { requireReleased } from './terraform-destroy.ts';

const resources = [
  { address: 'module.a.google_pubsub_topic.topics["orders"]', values: { name: 'orders' } },
  { address: 'module.a.google_firestore_database.database[0]', values: { name: 'pubsub-guarantees' } },
];
const plan = { prior_state: { values: { root_module: { child_modules: [{ resources }] } } } };
const check = (text) => requireReleased(load(`project: demo-project\n${text}`), plan, 'work');

test('--destroy stops if the state owns a topic or database that is marked as existing', () => {
  assert.throws(
    () => check('topics: { orders: { existing: true } }\ndatabase: { existing: true }'),
    /orders, pubsub-guarantees\. Nothing.*state rm .*topics\["orders"]' '.*database\[0]'$/s,
  );
});

test('--destroy continues if the marks are on another database or project', () => {
  assert.doesNotThrow(() =>
    check('topics: { orders: { project: other-shop } }\ndatabase: { existing: true, name: other-data }'),
  );
});
