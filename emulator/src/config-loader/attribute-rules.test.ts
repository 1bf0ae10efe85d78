import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';
import { checkConfig, deriveTopology } from './index.ts';

const DEDUP = 'functions:\n  unique: { kind: dedup, from: raw, to: orders }\n';
const DELAY = 'functions:\n  waiting: { kind: delay, from: orders, to: due }\n';
const MAILER = 'subscribers:\n  mailer: { topic: orders, later: true }\n';
const accept = (file: string) => checkConfig(load(file));
const withStrictness = (file: string, kind: string, value: string): string =>
  file.replace(`kind: ${kind}`, `env: { STRICT_ATTRIBUTES: "${value}" }, $&`);

test('a subscriber must set `later` if another consumer delays the messages of its topic', async () => {
  for (const file of [MAILER, `${DELAY}subscribers:\n`]) {
    await assertProblems(`${file}  audit: { topic: orders }`, /audit would dead-letter .* Add later: false/);
    for (const keys of ['later: false', 'later: true', 'retry: { after: [1m] }', "filter: 'attributes:a'"])
      await accept(`${file}  audit: { topic: orders, ${keys} }`);
  }
});

test('a dedup function must set STRICT_ATTRIBUTES if a consumer behind it delays messages', async () => {
  const second = '  second: { kind: dedup, from: orders, to: clean, env: { STRICT_ATTRIBUTES: "off" } }\n';
  for (const file of [DEDUP + MAILER, DEDUP + second + MAILER.replace('orders', 'clean')]) {
    await assertProblems(file, /^2: unique would dead-letter each delayed message before it reaches mailer/);
    for (const value of ['off', 'harmful']) await accept(withStrictness(file, 'dedup', value));
  }
});

test('a fifo function behind a delay function needs STRICT_ATTRIBUTES or a selector for its numbers', async () => {
  const file = `${DELAY}  sorter: { kind: fifo, from: due, to: sorted }`;
  await assertProblems(file, /^3: sorter would dead-letter each message that waiting delays/);
  await accept(withStrictness(file, 'fifo', 'off'));
  await accept(file.replace('kind: fifo', '$&, select: { sequence: body:/n, sequenceKey: body:/id }'));
});

test('a consumer that selects its due times asks nothing of the other consumers', async () => {
  await accept(
    `${DEDUP}${MAILER.replace('later', 'select: { deliverAt: body:/at }, $&')}  audit: { topic: orders }`,
  );
});

test('a file without these choices still loads, so that its deployment can be operated and removed', () => {
  assert.equal(load(`${MAILER}  audit: { topic: orders }`).subscribers['audit']?.topic, 'orders');
});

test('a program gets `later: false` only if the file sets it, and always gets STRICT_ATTRIBUTES', () => {
  const { subscribers } = deriveTopology(
    load('subscribers: { one: { topic: aaa }, two: { topic: bbb, later: false } }'),
  );
  assert.deepEqual([subscribers['one']?.later, subscribers['two']?.later], [undefined, false]);
  const files = [DEDUP, ...['harmful', 'off', 'on'].map((value) => withStrictness(DEDUP, 'dedup', value))];
  assert.deepEqual(
    files.map((file) => deriveTopology(load(file)).functions[0]?.variables['STRICT_ATTRIBUTES']),
    ['harmful', 'harmful', 'off', 'on'],
  );
});
