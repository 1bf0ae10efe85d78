/** The config module and the loader of `dev` and `deploy` accept the same keys and reject the same mistakes. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { checkConfig, loadConfig } from '../../../../emulator/src/config/index.ts';
import { needsProvider } from '../google/server.ts';
import { outputOf } from '../plans.ts';
import { terraform } from '../terraform.ts';

const there = await terraform();
const { skip } = needsProvider;
after(async () => there?.close());

const HEAD = 'project: my-shop\nregion: europe-west1\n';
const DEDUP = 'kind: dedup, from: aaa, to: bbb';
const SAGA = 'kind: saga, from: aaa, steps: [bbb], module: sagas.ts';
const withFunction = (body: string): string => `functions: { one: { ${body} } }`;
const withEnv = (env: string): string => withFunction(`${DEDUP}, env: { ${env} }`);

/** The text of a file after `HEAD`, and the module's message. */
const MISTAKES: readonly (readonly [string, string])[] = [
  ['subscriber: {}', 'subscriber is not a known key. Use one of alerts, database, desk, functions,'],
  ['database.name: other', 'database.name is not a known key'],
  ['database: { nmae: other }', 'database.nmae is not a known key. Use one of existing, name, prefix.'],
  ['republisher: { allowedTopics: [aaa] }', 'republisher.allowedTopics is not a known key'],
  ['alerts: { channel: [] }', 'alerts.channel is not a known key'],
  ['topics: { aaa: { exists: true } }', 'topics.aaa.exists is not a known key'],
  ['subscribers: { one: { topic: aaa, inorder: true } }', 'subscribers.one.inorder is not a known key'],
  [withFunction(`${DEDUP}, sweep: false`), 'functions.one.sweep is not a known key'],
  [withEnv('FIRESTORE_DATABASE: other'), 'functions.one.env.FIRESTORE_DATABASE is not a known key'],
  [withEnv('OUTBOX: on'), 'env.OUTBOX must be one of on, off, not true. Put on, off, yes and no in quotes'],
  [withEnv('COUNTER_SCOPE: no'), 'env.COUNTER_SCOPE must be a string, not false'],
  [withEnv('HANDLER_TIMEOUT: 60'), 'env.HANDLER_TIMEOUT must be a duration such as 90s'],
  [withEnv('HANDLER_TIMEOUT: 10m'), 'env.HANDLER_TIMEOUT must be at most 570s'],
  [withEnv('MAX_BYTES_IN_FLIGHT: .inf'), 'env.MAX_BYTES_IN_FLIGHT must be a positive integer'],
  [withEnv('ORDER_ON_GAP: skip'), 'env.ORDER_ON_GAP applies only to fifo, pipeline'],
  [withEnv('OUTBOX_SHARDS: 4'), 'env.OUTBOX_SHARDS needs OUTBOX: "on"'],
  [withFunction('kind: once, from: aaa, to: bbb'), 'functions.one.kind must be one of dedup, delay,'],
  [withFunction('kind: dedup, from: aaa'), 'functions.one.to is required'],
  [withFunction('from: aaa, to: bbb'), 'functions.one.kind is required'],
  [withFunction(`${SAGA}, to: ccc`), 'functions.one.to does not apply to kind saga'],
  [
    withFunction('kind: dedup, from: projects/p/topics/aaa, to: bbb'),
    'functions.one.from must be a topic ID',
  ],
  [withFunction('kind: dedup, from: aaa, to: one-return'), 'The topic name one-return is reserved'],
  ['functions: [one]', 'functions must be a mapping, not ["one"]'],
  ['topics: { aaa: }', 'topics.aaa must be {} or { existing: true }, not null'],
  ['alerts: true', 'alerts must be false, or a mapping with channels'],
  ['serviceAccount: me@example.com', 'serviceAccount must be the email address of a service account'],
  ['subscribers: { one: { topic: aaa, later: "true" } }', 'subscribers.one.later must be true or false'],
  ['subscribers: { one: { once: true } }', 'subscribers.one.topic is required'],
  ['subscribers: { off: { topic: aaa } }', 'YAML read a name as false'],
  ['subscribers: { Billing: { topic: aaa } }', 'The name Billing must have 3 to 20 lowercase letters'],
  ['subscribers: { desk: { topic: aaa } }', 'The name desk is reserved'],
  [`${withFunction(DEDUP)}\nsubscribers: { one: { topic: aaa } }`, 'one is both a function and a subscriber'],
  [
    `${withFunction(DEDUP)}\nsubscribers: { one-push: { topic: aaa } }`,
    'subscribers.one-push has the name of a',
  ],
  [
    `${withFunction('kind: pipeline, from: aaa, to: bbb')}\nsubscribers: { two: { topic: aaa } }`,
    'subscribers.two reads aaa, where the pipeline one receives its delayed messages',
  ],
  [
    `${withFunction('kind: fifo, from: aaa, to: bbb')}\nsubscribers: { two: { topic: bbb } }`,
    'subscribers.two needs inOrder: true',
  ],
  [`functions: { one: { ${SAGA} }, two: { ${SAGA} } }`, 'The sagas one and two both read aaa'],
  [
    `functions: { one: { ${DEDUP} }, two: { kind: fifo, from: bbb, to: ccc }, six: { kind: delay, from: ccc, to: aaa } }`,
    'functions.one is in a loop',
  ],
  [withFunction(`${DEDUP}, select: { dedupId: [body:/a, body:b] }`), 'select.dedupId must be attribute:NAME'],
  [withFunction(`${DEDUP}, select: { delay: body:/a }`), 'select.delay applies only to delay, pipeline'],
  [withFunction(`${DEDUP}, select: { onMissing: continue }`), 'one.select has no selector'],
  [withFunction(`${DEDUP}, latest: { key: body:/a }`), 'one.latest.version is required'],
  [
    'subscribers: { one: { topic: aaa, debounce: { key: body:/a, wait: 2m, maxWait: 90s } } }',
    'one.debounce.maxWait must be between',
  ],
  [
    'subscribers: { one: { topic: aaa, inOrder: true, latest: { key: body:/a, version: body:/v } } }',
    'one.latest cannot be combined with inOrder',
  ],
  [withFunction(`${DEDUP}, maxInstances: 0`), 'one.maxInstances must be an integer of at least 1'],
  [
    'republisher: { createApp: true, service: republisher, image: a/b }',
    'republisher.image selects Cloud Run',
  ],
];

const file = join(there?.folder ?? '', 'pubsub-guarantees.yaml');
if (there !== undefined) {
  await writeFile(join(there.folder, 'sagas.ts'), '');
  await writeFile(
    join(there.folder, 'main.tf'),
    'module "config" {\n  source = "./modules/config"\n  config = yamldecode(file("pubsub-guarantees.yaml"))\n}\n',
  );
  outputOf(await there.run('.', 'init', '-no-color'));
}

async function errorsOf(text: string): Promise<string> {
  await writeFile(file, text);
  const { code, output } = await there!.run('.', 'plan', '-no-color');
  assert.equal(code, 1, output);
  // A second error would be an expression that failed on the bad value.
  assert.equal(output.match(/^Error:/gm)?.length, 1, output);
  return output.replaceAll(/\s+/g, ' ');
}

for (const [text, message] of MISTAKES) {
  test(`both reject: ${message}`, { skip }, async () => {
    const errors = await errorsOf(HEAD + text);
    assert.ok(errors.includes(message), errors);
    await assert.rejects(async () => checkConfig(loadConfig(file)), /pubsub-guarantees\.yaml:\d+: /);
  });
}

test('the module needs a mapping with a project and a region', { skip }, async () => {
  assert.match(await errorsOf(withFunction(DEDUP)), /project is required.* region is required/);
  assert.match(await errorsOf('just text'), /config must be a mapping/);
});

type Schema = Readonly<{
  $ref?: string;
  enum?: readonly string[];
  properties?: Readonly<Record<string, Schema>>;
  patternProperties?: Readonly<Record<string, Schema>>;
  additionalProperties?: Schema | false;
  definitions?: Readonly<Record<string, Schema>>;
}>;

test('the module has the keys and the choices of the JSON Schema', { skip }, async () => {
  const path = new URL('../../../../emulator/pubsub-guarantees.schema.json', import.meta.url);
  const root = JSON.parse(await readFile(path, 'utf8')) as Schema;
  const keysOf = (given: Schema, prefix: string): (readonly [string, readonly string[]])[] => {
    const schema = root.definitions?.[given.$ref?.split('/').at(-1) ?? ''] ?? given;
    const patterns = Object.keys(schema.patternProperties ?? {}).map((key) => [
      `${/\w+/.exec(key)?.[0]}*`,
      {},
    ]);
    const children: Record<string, Schema> = {
      ...schema.properties,
      ...(Object.fromEntries(patterns) as Record<string, Schema>),
      ...(schema.additionalProperties && { '*': schema.additionalProperties }),
    };
    return Object.entries(children).flatMap(([key, child]) => [
      [prefix + key, child.enum?.toSorted() ?? []] as const,
      ...keysOf(child, `${prefix}${key}.`),
    ]);
  };
  await writeFile(
    join(there!.folder, 'modules/config/keys-for-test.tf'),
    'output "keys" { value = { for key in keys(local.rules) : key => sort(try(local.choices[key], [])) } }\n',
  );
  await writeFile(join(there!.folder, 'keys.tf'), 'output "keys" { value = module.config.keys }\n');
  await writeFile(file, HEAD);
  outputOf(await there!.run('.', 'apply', '-no-color', '-auto-approve'));
  const keys: unknown = JSON.parse(outputOf(await there!.run('.', 'output', '-json', 'keys')));
  assert.deepEqual(keys, Object.fromEntries(keysOf(root, '')));
});
