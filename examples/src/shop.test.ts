/** Keeps examples/projects/shop simple. The `projects` job runs it. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { quote, ROOT } from './quotes.ts';

const SHOP = 'examples/projects/shop';
const source = globSync(`${SHOP}/src/**/*.ts`, { cwd: ROOT })
  .map((file) => readFileSync(new URL(file, ROOT), 'utf8'))
  .join('\n');

test("the shop imports two of the toolkit's entry points and no Google client", () => {
  const specifiers = source.match(/(?<=')(?:pubsub-guarantees|@google-cloud)[^']*/g);
  assert.deepEqual(new Set(specifiers), new Set(['pubsub-guarantees/app', 'pubsub-guarantees/orm']));
});

test("the shop's handlers return or throw, and build no outcomes", () => {
  assert.match(source, /app\.subscribe\(/);
  assert.doesNotMatch(source, /\b(?:ack|retry|deadLetter)\(/);
});

test("the shop's test of a 24-hour delay has at most 10 lines", () => {
  assert.ok(quote(`${SHOP}/test/shop.test.ts#reminder`).split('\n').length <= 10);
});
