/** Plans config files that have a topic's `outbox`, with Google's provider. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { at, text } from '../facts/values.ts';
import { needsProvider } from '../google/server.ts';
import { outputOf } from '../plans.ts';
import { terraform } from '../terraform.ts';
import { initRoot, planStack, type StackPlan } from './root.ts';

const HEAD = 'project: demo-project\nregion: europe-west1\n';
const SHOP = 'shop@my-shop.iam.gserviceaccount.com';
const OTHER = 'other@my-shop.iam.gserviceaccount.com';
const functionWith = (env: string): string =>
  `functions: { once: { kind: dedup, from: orders, to: unique, env: { ${env} } } }\n`;
const topicsWith = (keys: string): string =>
  `topics: { orders: { publishers: [${SHOP}], ${keys} }, audit: { publishers: [${OTHER}] } }\n`;

const there = await terraform();
if (there !== undefined) outputOf(await initRoot(there));
after(async () => there?.close());

const plan = async (config: string): Promise<StackPlan> => planStack(there!, HEAD + config);
const listProjectGrants = ({ resources }: StackPlan, email: string): string[] =>
  resources
    .filter(
      ({ type, values }) =>
        type === 'google_project_iam_member' && values['member'] === `serviceAccount:${email}`,
    )
    .map(({ values }) => `${text(values['role'])} if ${text(at(values, 'condition', 'expression'))}`);
const grantOn = (database: string): string =>
  `roles/datastore.user if resource.name == "projects/demo-project/databases/${database}"`;

test(
  'outbox plans what OUTBOX plans, and the database for the publishers of its topic',
  needsProvider,
  async () => {
    const withKey = await plan(functionWith('') + topicsWith('outbox: true'));
    const withVariable = await plan(functionWith('OUTBOX: "on"') + topicsWith(''));
    assert.deepEqual(listProjectGrants(withKey, SHOP), [grantOn('pubsub-guarantees')]);
    assert.deepEqual(
      withKey.resources.filter(({ address }) => !address.endsWith(`.writers["${SHOP}"]`)),
      withVariable.resources,
    );
  },
);

for (const [keys, database] of [
  ['deployment: billing', 'pubsub-guarantees-billing'],
  ['database: { name: "(default)", existing: true, prefix: shop }', '(default)'],
  [`serviceAccount: ${SHOP}`, 'pubsub-guarantees'],
] as const)
  test(`with ${keys}, a publisher has one grant, on ${database}`, needsProvider, async () => {
    const planned = await plan(`${functionWith('')}${topicsWith('outbox: true')}${keys}`);
    assert.deepEqual(listProjectGrants(planned, SHOP), [grantOn(database)]);
  });

test('sagas and services, which sweep too, may publish to a topic with outbox', needsProvider, async () => {
  const { resources } = await plan(`topics: { unique: { outbox: true } }
services: { worker: { command: node worker.js } }
functions:
  first: { kind: fifo, from: orders, to: unique }
  sort: { kind: fifo, from: unique, to: sorted }
  trips: { kind: saga, from: trips, steps: [hotels], module: sagas.ts }`);
  const listTopics = (block: string): string[] =>
    resources
      .filter(({ address }) => address.includes(block))
      .map(({ values }) => text(values['topic']))
      .toSorted();
  assert.deepEqual(listTopics('["trips"].google_pubsub_topic_iam_member.outbox['), [
    'hotels',
    'trips',
    'unique',
  ]);
  assert.deepEqual(listTopics('.google_pubsub_topic_iam_member.services['), [
    'hotels',
    'orders',
    'trips',
    'unique',
  ]);
});
