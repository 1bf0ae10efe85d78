import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSuite } from '../test-suite.ts';
import { pubsubSuite } from './suite.ts';

test('every Pub/Sub conformance case has a unique title and links to its source', () => {
  const titles = pubsubSuite.cases.map(({ feature, title }) => `${feature}: ${title}`);
  assert.deepEqual(
    titles.filter((title, index) => titles.indexOf(title) !== index),
    [],
  );
  for (const { title, source } of pubsubSuite.cases) assert.match(source, /^https:/, title);
});

testSuite(pubsubSuite);
