import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertProblems, FOLDER, load } from './config-fixture.ts';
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

const SORTER = '  sorter: { kind: fifo, from: orders, to: sorted }\n';
const SURVEYS = '  surveys: { kind: delay, from: orders, to: due, select: { delay: "value:10m" } }\n';

test('a function that cannot delay must decide too, whichever function on its topic delays messages', async () => {
  const saga = DELAY.replace('kind: delay', 'kind: saga').replace('to: due', 'steps: [stock], module: s.ts');
  writeFileSync(join(FOLDER, 's.ts'), '');
  for (const delaying of [DELAY, DELAY.replace('delay', 'pipeline'), saga]) {
    for (const kind of ['dedup', 'fifo']) {
      const file = `${delaying}  other: { kind: ${kind}, from: orders, to: copies }`;
      await assertProblems(file, /other would dead-letter each message of orders that .* STRICT_ATTRIBUTES/);
      for (const value of ['off', 'harmful']) await accept(withStrictness(file, kind, value));
      if (kind === 'dedup') await accept(file.replace('to: copies', "$&, filter: 'NOT attributes:delay'"));
    }
  }
});

test("the reference's first file, with a function beside a subscriber that has `later`, is accepted", async () => {
  const page = readFileSync(new URL('../../../docs/reference/config-file.md', import.meta.url), 'utf8');
  await accept(/```yaml\n(.*?)```/s.exec(page)[1]);
});

test('a reader behind a function that forwards delayed messages at once must decide too', async () => {
  const file = `${DELAY}  other: { kind: dedup, from: orders, to: copies }\nsubscribers:\n  audit: { topic: copies }`;
  const forwarding = withStrictness(file, 'dedup', 'off');
  await assertProblems(forwarding, /^5: audit would dead-letter each message of orders that waiting delays/);
  await accept(forwarding.replace('topic: copies', '$&, later: false'));
  await accept(withStrictness(file, 'dedup', 'harmful'));
});

test('a reader with debounce cannot share the topic of a delay function without a filter', async () => {
  const debounce = 'debounce: { key: body:/id, wait: 1s, maxWait: 5s }';
  for (const reader of [
    `  search: { kind: delay, from: orders, to: indexed, ${debounce} }`,
    `subscribers:\n  search: { topic: orders, ${debounce} }`,
  ]) {
    await assertProblems(
      DELAY + reader,
      /search would dead-letter .* that waiting delays.* Read due instead/,
    );
    await accept(DELAY + reader.replace('orders', 'due'));
    await accept(DELAY + reader.replace('orders', "$&, filter: 'NOT attributes:delay'"));
  }
});

test('a reader that selects a delay cannot share a topic of numbered messages', async () => {
  const subscriber = '  surveys: { topic: orders, later: true, select: { scheduleKey: body:/id } }\n';
  const tracking = 'subscribers:\n  sorter: { topic: orders, inOrder: true, later: false }\n';
  const sorter = withStrictness(`functions:\n${SORTER}`, 'fifo', 'harmful');
  for (const file of [
    sorter + SURVEYS,
    sorter + SURVEYS.replace('kind: delay', 'kind: pipeline'),
    sorter + SURVEYS.replace('"value:10m"', '{ firstOf: [body:/wait, "value:10m"] }, onMissing: continue'),
    `${sorter}subscribers:\n${subscriber}`,
    `${tracking}functions:\n${SURVEYS}`,
    tracking + subscriber,
  ]) {
    await assertProblems(
      file,
      /surveys would dead-letter each numbered message of orders that sorter orders/,
    );
    await accept(
      file.replace('sorter: {', '$& select: { sequenceKey: attribute:id, sequence: attribute:step },'),
    );
  }
  await accept(sorter + SURVEYS.replace('to: due', "$&, filter: 'NOT attributes:sequence'"));
  await accept(sorter + SURVEYS.replace('"value:10m"', 'body:/wait, onMissing: continue'));
});

test('a pipeline shares its source topic with other readers', async () => {
  await accept(`functions:
  all: { kind: pipeline, from: orders, to: done }
  more: { kind: pipeline, from: orders, to: copies }
subscribers:
  mail: { topic: orders, later: false }
topics: { orders: {} }
subscriptions:
  raw: { topic: orders }`);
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
