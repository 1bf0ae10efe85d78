/** Tests that `deploy` leaves no function forwarding into a topic without a subscription. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { findFunctionLosses } from '../../../src/deploy/gcloud/gcloud-functions.ts';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import type { ResourceChange } from '../../../src/deploy/plan/plan.ts';
import { readOutputPlan } from '../../../src/deploy/plan/planned-functions.ts';
import { findUnreadOutputs, listVisibleReaders } from '../../../src/deploy/unread-outputs.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { deriveTopology } from '../../../src/config/index.ts';
import { withFakeGcloud } from './without-desk.ts';
import { failure } from '../google/call.ts';
import { googleApis } from '../google/server.ts';

const P = 'projects/demo-project';
const HEAD = 'project: demo-project\nregion: europe-west1\nalerts: false\n';
const UNREAD = `${HEAD}functions: { once: { kind: dedup, from: raw, to: clean } }\n`;

test('deploy --with gcloud protects the readers of a function', async (t) => {
  const [project, list, state] = await withFakeGcloud(t);
  const deploy = async (config: string, expectedCode: number, options: object = {}): Promise<string> => {
    const { code, output } = await project.deploy(config, { with: 'gcloud', yes: true, ...options });
    assert.equal(code, expectedCode, output);
    return output;
  };

  await t.test(
    'a new function without a reader is refused, and the printed entry then deploys it',
    async () => {
      const empty = list();
      await deploy(UNREAD, 1, { dryRun: true });
      const [, entry] =
        /"clean", which has no subscription.*`(.*)` under `subscriptions:`/s.exec(await deploy(UNREAD, 1)) ??
        [];
      assert.equal(list(), empty);
      await deploy(`${UNREAD}subscriptions:\n  ${entry}\n`, 0);
    },
  );

  await t.test('--retire does not remove the last reader without --accept', async () => {
    const retire = ['subscriptions/clean-reader'];
    assert.match(
      await deploy(UNREAD, 1, { retire }),
      /last subscription \(clean-reader\).*--accept topics\/clean\n/s,
    );
    await deploy(UNREAD, 0, { retire, accept: ['topics/clean'], dryRun: true });
  });

  await t.test('a hotfix deploys while the output has lost its reader', async () => {
    rmSync(join(state, 'pubsub subscriptions clean-reader'));
    await deploy(UNREAD.replace('to: clean', '$&, maxInstances: 7'), 0);
    assert.match(readFileSync(join(state, 'functions once'), 'utf8'), /--max-instances=7/);
  });
});

test('gcloud counts only the attached subscriptions of the topic in this project', async () => {
  const lossesWith = async (subscription: object) => {
    const mine = { name: 'mine', topic: 'clean', topicPath: `${P}/topics/clean`, ...subscription };
    const inventory = { functions: [], topics: new Map(), subscriptions: new Map([['mine', mine]]) };
    return (await findFunctionLosses(deriveTopology(load(UNREAD)), inventory, async () => [])).length;
  };
  assert.equal(await lossesWith({}), 0);
  assert.equal(await lossesWith({ detached: true }), 1);
  assert.equal(await lossesWith({ topicPath: 'projects/core/topics/clean' }), 1);
});

type Attributes = ResourceChange['change']['before'];

const change = (type: string, actions: string, before: Attributes, after: Attributes): ResourceChange => ({
  address: `module.guarantees.${type}.this`,
  type,
  change: { actions: actions.split(','), before, after },
});

function forwarding(...topics: readonly (string | null)[]): ResourceChange {
  const [before = null, after = null] = topics.map((topic) =>
    topic === null
      ? null
      : { name: 'once', service_config: [{ environment_variables: { TARGET_TOPIC: topic } }] },
  );
  return change('google_cloudfunctions2_function', before ? 'update' : 'create', before, after);
}

function reading(actions: string, ...topics: readonly (string | null)[]): ResourceChange {
  const [before = null, after = null] = topics.map((topic) =>
    topic === null ? null : { name: 'reader', topic: `${P}/topics/${topic}` },
  );
  return change('google_pubsub_subscription', actions, before, after);
}

const KEPT = forwarding('clean', `${P}/topics/clean`);
const NEW = forwarding(null, 'clean');
const REMOVED_READER = reading('delete', 'clean', null);
/** A plan omits a value such as the `id` of a topic that it creates. */
const UNKNOWN_READER = change('google_pubsub_subscription', 'create', null, { name: 'reader' });
const NEW_TOPIC = change('google_pubsub_topic', 'create', null, { name: 'clean' });

const PUBLISHED = 'google.cloud.pubsub.topic.v1.messagePublished';
const triggerOn = (topic?: string, type: string = PUBLISHED): Attributes => ({
  name: 'trigger',
  matching_criteria: [{ attribute: 'type', value: type }],
  transport: [{ pubsub: [{ topic }] }],
});
const newTrigger = (...settings: Parameters<typeof triggerOn>): ResourceChange =>
  change('google_eventarc_trigger', 'create', null, triggerOn(...settings));
const newTriggered = (type: string, trigger: object): ResourceChange =>
  change(type, 'create', null, { name: 'mail', event_trigger: [trigger] });

for (const [title, changes, liveReaders, isRefused] of [
  ['a new function without a reader', [NEW], [], true],
  ['a new function with a new reader', [NEW, reading('create', null, 'clean')], [], false],
  ["a new function with the team's own reader", [NEW], [`${P}/subscriptions/own`], false],
  ["a reader that refers to a new topic's ID", [NEW, NEW_TOPIC, UNKNOWN_READER], [], false],
  ['a new topic without a reader', [NEW, NEW_TOPIC], [], true],
  ["a reader that refers to another new topic's ID", [NEW, UNKNOWN_READER], [], true],
  ['a new target without a reader', [forwarding('old', 'clean'), reading('no-op', 'old', 'old')], [], true],
  ['the removal of the last reader', [KEPT, REMOVED_READER], [`${P}/subscriptions/reader`], true],
  [
    'the move of the last reader',
    [KEPT, reading('delete,create', 'clean', 'other')],
    [`${P}/subscriptions/reader`],
    true,
  ],
  [
    'a replaced reader',
    [KEPT, reading('delete,create', 'clean', 'clean')],
    [`${P}/subscriptions/reader`],
    false,
  ],
  [
    "a removal that leaves another project's reader",
    [KEPT, REMOVED_READER],
    ['projects/core/subscriptions/reader'],
    false,
  ],
  ['a new Eventarc trigger as the reader', [NEW, newTrigger(`${P}/topics/clean`)], [], false],
  ["a trigger that refers to a new topic's ID", [NEW, NEW_TOPIC, newTrigger()], [], false],
  ['a trigger on another topic', [NEW, newTrigger(`${P}/topics/other`)], [], true],
  [
    'a trigger for other events',
    [NEW, NEW_TOPIC, newTrigger(undefined, 'google.cloud.firestore.document.v1.created')],
    [],
    true,
  ],
  [
    'a triggered function as the reader',
    [
      NEW,
      newTriggered('google_cloudfunctions2_function', {
        event_type: PUBLISHED,
        pubsub_topic: `${P}/topics/clean`,
      }),
    ],
    [],
    false,
  ],
  [
    'a triggered function of the first generation as the reader',
    [
      NEW,
      newTriggered('google_cloudfunctions_function', {
        event_type: 'google.pubsub.topic.publish',
        resource: 'clean',
      }),
    ],
    [],
    false,
  ],
  [
    'the removal of the last trigger',
    [KEPT, change('google_eventarc_trigger', 'delete', triggerOn('clean'), null)],
    [],
    true,
  ],
  ['a hotfix while the output has lost its reader', [KEPT], [], false],
] as const) {
  test(`Terraform ${isRefused ? 'refuses' : 'permits'} ${title}`, async (t) => {
    const apis = await googleApis(({ path }) =>
      path === `${P}/topics/clean/subscriptions` ? [200, { subscriptions: liveReaders }] : undefined,
    );
    t.after(async () => apis.close());
    const losses = await findUnreadOutputs(readOutputPlan({ resource_changes: changes }), async (topic) =>
      listVisibleReaders(clientOf(apis), topic),
    );
    assert.deepEqual(
      losses.map(({ name }) => name),
      isRefused ? ['topics/clean'] : [],
    );
  });
}

test('a project without the Pub/Sub API has no readers', async (t) => {
  const apis = await googleApis(() => failure(403, 'PERMISSION_DENIED', 'The API is disabled.'));
  t.after(async () => apis.close());
  assert.deepEqual(await listVisibleReaders(clientOf(apis), 'clean'), []);
});

function clientOf({ environment }: Awaited<ReturnType<typeof googleApis>>): GoogleProject {
  return new GoogleProject('demo-project', {
    getToken: async () => 'made-up-token',
    customEndpoint: () => environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT'],
  });
}
