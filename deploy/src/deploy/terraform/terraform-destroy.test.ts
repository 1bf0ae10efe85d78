import assert from 'node:assert/strict';
import { test } from 'node:test';
import { load } from '../../config/config-fixture.ts';
import { findLosses } from '../plan/plan.ts';
import { requireReleased } from './terraform-destroy.ts';

const INSTANCES = {
  postgres: { type: 'google_sql_database_instance', module: 'module.a.module.created_postgres' },
  redis: { type: 'google_redis_instance', module: 'module.a.module.created_redis' },
};
const addressOf = ({ module, type }) => `${module}[0].${type}.claims`;
const resources = [
  ...Object.values(INSTANCES).map((each) => ({ address: addressOf(each), values: { name: 'guarantees' } })),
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

for (const [store, instance] of Object.entries(INSTANCES)) {
  test(`--destroy stops if the state owns a ${store} instance and the file gives that store a secret`, () => {
    assert.throws(
      () => check(`topics: { orders: {} }\nstores: { ${store}: { secret: own-url } }`),
      new RegExp(`Nothing was changed.*state rm \\S+ ${instance.module}$`, 's'),
    );
    assert.doesNotThrow(() =>
      check(`topics: { orders: {} }\nstores: { ${store}: { create: true }, network: shop }`),
    );
  });

  test(`a plan that deletes a ${store} instance explains how to keep it with its secrets`, () => {
    const change = { actions: ['delete'], before: { name: 'guarantees' } };
    const [loss] = findLosses({
      resource_changes: [{ address: addressOf(instance), type: instance.type, change }],
    });
    assert.match(loss.remedy, new RegExp(`state rm. on ${instance.module}\\. --retire deletes it before`));
  });
}
