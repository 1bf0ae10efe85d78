import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readySummary } from './help.ts';

test('the summary has a command to watch and one to publish only if functions run', () => {
  const addresses = { control: 'http://127.0.0.1:8703', project: 'demo-project' };
  assert.match(readySummary({ ...addresses, functions: {} }), / tail delay-out\n.* publish delay-in /);
  assert.doesNotMatch(readySummary(addresses), /npx/);
});

test('each line of the summary that contains "export" sets a variable', () => {
  const summary = readySummary({ control: 'http://127.0.0.1:8703', project: 'demo-project', functions: {} });
  for (const line of summary.match(/.*export.*/gi)) assert.match(line, /^ +export \w+=/);
});
