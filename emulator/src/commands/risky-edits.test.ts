import assert from 'node:assert/strict';
import { test } from 'node:test';
import { load } from '../../../deploy/src/config/config-fixture.ts';
import { type Config, deriveTopology, findRiskyEdits } from '../../../deploy/src/config/index.ts';
import { findFunctionLosses } from '../../../deploy/src/deploy/gcloud/gcloud-functions.ts';
import { EMPTY_INVENTORY } from '../../../deploy/src/deploy/gcloud/gcloud-inventory.ts';
import type { MessageLossRisk } from '../../../deploy/src/deploy/losses.ts';
import { findLosses } from '../../../deploy/src/deploy/plan/plan.ts';
import { reloadWarnings } from './dev/reload.ts';

const subscriber = (keys = '', name = 'copy'): Config =>
  load(`subscribers: { ${name}: { topic: products, ${keys} } }`);
const relay = (kind: string, keys = '', rest = ''): Config =>
  load(`functions: { copy: { kind: ${kind}, from: source, to: products, ${keys} } }\n${rest}`);
const latest = (version: string, key = 'id'): string =>
  `latest: { key: body:/${key}, version: body:/${version} }`;

const asWarning = ({ problem, remedy }: MessageLossRisk): string =>
  `warning: deploy would reject this change. ${problem} ${remedy}`;

function planLosses(configs: readonly Config[]): readonly MessageLossRisk[] {
  const update = (
    type: string,
    name: string,
    read: (config: Config) => Record<string, unknown> | undefined,
  ) => {
    const [before = null, after = null] = configs.map(read);
    return { address: `module.stack.${type}.${name}`, type, change: { actions: ['update'], before, after } };
  };
  return findLosses({
    resource_changes: [
      update('google_pubsub_subscription', 'push', () => ({})),
      update('terraform_data', 'topology', ({ subscribers }) => ({
        input: { subscribers, functions: {}, republisher: null },
      })),
      update('google_cloudfunctions2_function', 'this', (config) => {
        const [each] = deriveTopology(config).functions;
        return (
          each && {
            name: each.name,
            build_config: [{ entry_point: each.kind }],
            service_config: [{ environment_variables: each.variables }],
          }
        );
      }),
    ],
  });
}

const VERSION_WARNING = /^.*`latest.version` of "copy" is changed.*also change `latest.key`.*$/;

for (const [title, before, after, expected] of [
  ["a subscriber's version", subscriber(latest('time')), subscriber(latest('revision')), VERSION_WARNING],
  [
    "a function's version",
    relay('dedup', latest('time')),
    relay('dedup', latest('revision')),
    VERSION_WARNING,
  ],
  [
    'a version with its key',
    subscriber(latest('time')),
    subscriber(latest('revision', 'sku')),
    /^.*`latest.key` of .*$/,
  ],
  [
    'an added inOrder',
    subscriber(),
    subscriber('inOrder: true'),
    /`inOrder` of "copy" is added.*start: 'lowest'/,
  ],
  [
    'a shorter expiry',
    relay('dedup', 'expire: { after: 2h }'),
    relay('dedup', 'expire: { after: 90m }'),
    /backlog/,
  ],
  [
    'a longer expiry',
    relay('dedup', 'expire: { after: 90m }'),
    relay('dedup', 'expire: { after: 2h }'),
    /^$/,
  ],
  ['another scope', relay('fifo'), relay('fifo', 'env: { ORDER_SCOPE: consumer }'), /ORDER_START/],
  ['a default that is written down', relay('fifo'), relay('fifo', 'env: { ORDER_SCOPE: source }'), /^$/],
  [
    'more shards',
    relay('dedup', 'env: { OUTBOX: "on" }'),
    relay('dedup', 'env: { OUTBOX: "on", OUTBOX_SHARDS: 32 }'),
    /^$/,
  ],
  ['once that becomes inbox', subscriber('once: true'), subscriber('inbox: true'), /^$/],
] as const) {
  test(`dev and deploy give the same advice about ${title}`, async () => {
    const warnings = reloadWarnings(before, after);
    assert.match(warnings.join('\n'), expected);
    assert.deepEqual(planLosses([before, after]).map(asWarning), warnings);
    const deployed = deriveTopology(before).functions.map(({ name, kind, variables }) => ({
      name: `projects/shop/locations/us-central1/functions/${name}`,
      buildConfig: { entryPoint: kind },
      serviceConfig: { environmentVariables: variables },
    }));
    if (deployed.length > 0) {
      const losses = await findFunctionLosses(
        deriveTopology(after),
        { ...EMPTY_INVENTORY, functions: deployed },
        async () => [],
      );
      assert.deepEqual(losses.map(asWarning), warnings);
    }
  });
}

test("a renamed subscriber's losses include its recurring schedules and streams", () => {
  assert.match(
    reloadWarnings(subscriber(), subscriber('', 'mirror')).join(),
    /renamed.*recurring schedules.*streams/,
  );
});

test("a saga's steps are at risk only if one is removed", () => {
  const warningsAfter = (steps: string): string => {
    const [before, after] = ['a-out, b-out', steps].map((each) => ({
      trips: { kind: 'saga', steps: each.split(', ') },
    }));
    return findRiskyEdits(before!, after!)
      .map(({ problem }) => problem)
      .join();
  };
  assert.match(warningsAfter('a-out, c-out'), /Running sagas/);
  assert.equal(warningsAfter('b-out, a-out, c-out'), '');
});
