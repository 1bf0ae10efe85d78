import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSuite } from '../test-suite.ts';
import { cloudTasksSuite } from './suite.ts';

testSuite(cloudTasksSuite);

test('every Cloud Tasks conformance case has a unique title within its feature', () => {
  const titles = cloudTasksSuite.cases.map(({ feature, title }) => `${feature}: ${title}`);
  assert.deepEqual(titles.length, new Set(titles).size);
});
