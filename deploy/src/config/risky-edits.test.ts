import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findRiskyEdits } from './risky-edits.ts';

test('the refusal of a changed dedupId selector names the dropped messages and a remedy', () => {
  const selecting = (dedupId: string) => ({ billing: { topic: 'orders', once: true, select: { dedupId } } });
  const [edit] = findRiskyEdits(selecting('body:/customer'), selecting('body:/order'));
  assert.match(`${edit?.problem} ${edit?.remedy}`, /equals an old ID is dropped.*add a constant/);
});
