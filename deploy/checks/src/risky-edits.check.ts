/**
 * Deploys an example of each risk in the table behind docs/reference/config-changes.md.
 * tests/src/combinations/change.test.ts simulates the table's harmless edits.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { CONSUMER_CHANGES, EDITS } from 'pubsub-guarantees/internal/config';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import type { UserProject } from './deploy-command/user-project.ts';
import { userProject, withFakeGcloud } from './deploy-command/without-desk.ts';
import { googleApis, needsProvider } from './google/server.ts';

/** `any` is a subscriber with Terraform, and a `pipeline` function with gcloud, which has no subscribers. */
type Example = readonly [kind: string, before: string, after: string];

const latest = (key: string, version: string): string =>
  `latest: { key: body:/${key}, version: body:/${version} }`;
const SELECT = 'select: { dedupId: body:/id }';
const selecting = (keys: string): string => SELECT.replace(' }', `, ${keys} }`);
const saga = (steps: string): string => `module: ./sagas.mts, steps: [${steps}]`;

/** By key, and by the first kind of edit that has the risk. */
const EXAMPLES: Readonly<Record<string, Example>> = {
  'steps change': ['saga', saga('orders, out'), saga('out')],
  'once remove': ['subscriber', 'once: true', ''],
  'inbox remove': ['subscriber', 'inbox: true', ''],
  'inOrder add': ['subscriber', '', 'inOrder: true'],
  'select.dedupId add': ['any', '', SELECT],
  'select.delay add': ['pipeline', SELECT, selecting('delay: body:/wait')],
  'select.deliverAt add': ['pipeline', SELECT, selecting('deliverAt: body:/at')],
  'select.scheduleKey add': ['any', SELECT, selecting('scheduleKey: body:/id')],
  'select.scheduleKey change': [
    'any',
    selecting('scheduleKey: body:/id'),
    selecting('scheduleKey: body:/key'),
  ],
  'select.sequence add': ['fifo', '', 'select: { sequence: body:/number }'],
  'select.sequenceKey add': ['fifo', '', 'select: { sequenceKey: body:/order }'],
  'select.onMissing add': ['any', selecting('onMissing: continue'), SELECT],
  'expire add': ['any', '', 'expire: { after: 1h }'],
  'expire.after change': ['any', 'expire: { after: 2h }', 'expire: { after: 1h }'],
  'debounce add': ['delay', '', 'debounce: { key: body:/id, wait: 1s, maxWait: 1m }'],
  'latest add': ['subscriber', '', latest('id', 'time')],
  'latest remove': ['dedup', `${SELECT}, ${latest('id', 'time')}`, SELECT],
  'latest.key change': ['dedup', latest('id', 'time'), latest('sku', 'time')],
  'latest.version change': ['dedup', latest('id', 'time'), latest('id', 'revision')],
  'env.ORDER_START add': ['fifo', '', 'env: { ORDER_START: 5 }'],
  'env.ORDER_SCOPE add': ['fifo', '', 'env: { ORDER_SCOPE: consumer }'],
  'env.DELAY_LEDGER add': ['delay', '', 'env: { DELAY_LEDGER: "off" }'],
  'env.OUTBOX add': ['dedup', 'env: { OUTBOX: "on" }', ''],
  'env.OUTBOX_SHARDS add': ['dedup', 'env: { OUTBOX: "on" }', 'env: { OUTBOX: "on", OUTBOX_SHARDS: 4 }'],
  'env.COUNTER_SCOPE add': [
    'fifo',
    'env: { ORDER_START: counter }',
    'env: { ORDER_START: counter, COUNTER_SCOPE: shop }',
  ],
};

const RISKS = Object.entries(CONSUMER_CHANGES).flatMap(([path, effects]) =>
  [...Map.groupBy(EDITS, (edit) => effects[edit])].flatMap(([effect, [edit]]) =>
    typeof effect === 'string' ? [] : { id: `${path} ${edit}`, path, risk: effect.risk },
  ),
);

const SAGAS = `export { default } from ${JSON.stringify(join(import.meta.dirname, '../../../examples/src/sagas/definitions.ts'))};`;

function consumersFor(tool: 'terraform' | 'gcloud') {
  return RISKS.flatMap(({ id, path, risk }, index) => {
    const [exampleKind, before, after] = EXAMPLES[id] ?? assert.fail(`Add an example for "${id}".`);
    // gcloud keeps the topic and the grant of a removed step.
    if (tool === 'gcloud' && ['subscriber', 'saga'].includes(exampleKind)) return [];
    const anyKind = tool === 'gcloud' ? 'pipeline' : 'subscriber';
    const kind = exampleKind === 'any' ? anyKind : exampleKind;
    return { name: `edit-${index}`, kind, isAny: exampleKind === 'any', path, risk, before, after };
  });
}

function configOf(consumers: ReturnType<typeof consumersFor>, side: 'before' | 'after'): string {
  const [functions, subscribers]: [string[], string[]] = [[], []];
  for (const { name, kind, isAny, [side]: keys } of consumers) {
    if (kind === 'subscriber')
      subscribers.push(`${name}: { topic: orders, later: true, ${isAny ? 'once: true, ' : ''}${keys} }`);
    else
      functions.push(
        `${name}: { kind: ${kind}, from: ${name}, ${kind === 'saga' ? '' : 'to: out, '}${keys} }`,
      );
  }
  return `project: demo-project
region: europe-west1
alerts: false
subscriptions: { reader: { topic: out } }
functions: { ${functions.join(', ')} }
${subscribers.length === 0 ? '' : `subscribers: { ${subscribers.join(', ')} }\nrepublisher: { image: example.com/republisher }`}
`;
}

/** `readChanges` returns a value that every change to the project alters. */
async function checkEdits(
  project: UserProject,
  tool: 'terraform' | 'gcloud',
  readChanges: () => unknown,
): Promise<void> {
  const consumers = consumersFor(tool);
  const deploy = async (side: 'before' | 'after', expectedCode: number, accept: readonly string[] = []) => {
    const options = { yes: true, accept, ...(tool === 'gcloud' && { with: tool }) } as const;
    const { code, output } = await project.deploy(configOf(consumers, side), options, {
      TF_CLI_ARGS_apply: '-parallelism=100',
    });
    assert.equal(code, expectedCode, output);
    return output;
  };
  writeFileSync(join(project.folder, 'sagas.mts'), SAGAS);
  await deploy('before', 0);
  const changes = readChanges();

  const refusal = await deploy('after', 1);
  assert.deepEqual(readChanges(), changes, 'a refusal must change nothing');
  for (const { name, path, risk } of consumers) {
    const line = refusal.split('\n').find((each) => each.includes(`\`${path}\` of "${name}"`));
    assert.ok(line?.endsWith(risk), `the refusal must name the risk of ${path}:\n${refusal}`);
  }

  await deploy('after', 0, refusal.match(/(?<=--accept )\S+/g) ?? []);
  assert.notDeepEqual(readChanges(), changes);
}

test('each risk in the table has an example', () => {
  assert.deepEqual(Object.keys(EXAMPLES).toSorted(), RISKS.map(({ id }) => id).toSorted());
});

test('with gcloud, --yes applies the risky edits only with the printed options', async (t: TestContext) => {
  const [project, , state] = await withFakeGcloud(t);
  await checkEdits(project, 'gcloud', () => readFileSync(`${state} changes`, 'utf8'));
});

test('with Terraform, --yes applies the risky edits only with the printed options', {
  skip: fullOnly.skip || needsProvider.skip,
}, async (t) => {
  const apis = await googleApis();
  const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
  t.after(async () => Promise.all([project.close(), apis.close()]));
  await checkEdits(project, 'terraform', () => JSON.stringify([...apis.resources]));
});
