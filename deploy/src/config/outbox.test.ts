import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';
import { configWarnings, deriveTopology } from './index.ts';

const KEY = 'topics: { parcels: { outbox: true } }\n';
const OTHER = 'other: { kind: dedup, from: orders, to: unique }';
const fileOf = (keys, other = OTHER) =>
  `functions: { parcels: { from: parcels, to: sorted, ${keys} }, ${other} }\n`;

for (const kind of ['dedup', 'delay', 'fifo', 'pipeline'])
  test(`outbox on its topic gives a ${kind} function the variables, sweep and topics of OUTBOX`, () => {
    const config = load(KEY + fileOf(`kind: ${kind}, env: { OUTBOX_SHARDS: 4, OUTBOX_RETENTION: 9d }`));
    const explicit = load(
      fileOf(`kind: ${kind}, env: { OUTBOX: "on", OUTBOX_SHARDS: 4, OUTBOX_RETENTION: 9d }`),
    );
    assert.deepEqual(deriveTopology(config), deriveTopology(explicit));
    assert.deepEqual(configWarnings(config), []);
  });

test('outbox: false changes nothing', () => {
  const file = fileOf('kind: fifo');
  assert.deepEqual(deriveTopology(load(KEY.replace('true', 'false') + file)), deriveTopology(load(file)));
});

test("a function's own OUTBOX overrides its topic's outbox", () => {
  const file = fileOf('kind: dedup, env: { OUTBOX: "off" }', OTHER.replace('orders', 'parcels'));
  assert.deepEqual(
    deriveTopology(load(KEY + file)).functions.map(({ swept }) => swept),
    [false, true],
  );
});

test('a saga may publish to the topics with outbox, because its sweep takes their rows too', () => {
  const file = fileOf('kind: fifo', 'trips: { kind: saga, from: trips, steps: [hotels], module: a.ts }');
  assert.deepEqual(deriveTopology(load(KEY + file)).functions[1].outboxTopics, ['parcels']);
  assert.equal(deriveTopology(load(file)).functions[1].outboxTopics, undefined);
});

const FIFO = fileOf('kind: fifo');
for (const [title, file, expected] of [
  ["outbox on a function's output", KEY.replace('parcels', 'sorted') + FIFO, /^1: no function would publish/],
  ['outbox without a relay', KEY + fileOf('kind: fifo, env: { OUTBOX: "off" }'), /^1: no function would/],
  [
    "outbox on another project's topic",
    KEY.replace('outbox', 'project: shop-core, outbox') + FIFO,
    /^1: parcels has a project.*Remove outbox/,
  ],
  ['outbox: on', KEY.replace('true', 'on') + FIFO, /^1: .*Write true$/],
  ['outbox under a function', fileOf('kind: fifo, outbox: true'), /^1: .*topics.NAME.outbox$/],
] as const)
  test(`the error for ${title} names its line and its cause`, async () => assertProblems(file, expected));
