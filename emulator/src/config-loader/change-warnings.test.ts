import assert from 'node:assert/strict';
import { test } from 'node:test';
import { changeWarnings } from './change-warnings.ts';

test('the warning about a changed dedupId selector names the dropped messages and a remedy', () => {
  const selecting = (dedupId: string) => ({ billing: { topic: 'orders', once: true, select: { dedupId } } });
  const [warning] = changeWarnings(selecting('body:/customer'), selecting('body:/order'));
  assert.match(warning, /equals an old ID is dropped.*add a constant/);
});
