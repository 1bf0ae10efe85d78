import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compare, type Decision, type Open, shrink } from './compare.ts';

/** Opens two fake servers that are simple counters. The one that stands for Google's emulator stops counting at 2. */
const open: Open<string> = () => {
  const counter =
    (most: number, count = 0) =>
    async (step: string) => {
      if (step === 'add') count = Math.min(count + 1, most);
      return step === 'read' ? count : 'done';
    };
  return { ours: counter(9), google: counter(2) };
};
const PROGRAM = ['add', 'read', 'add', 'wait', 'add', 'add', 'read', 'add', 'read'];
const isReadOnly = (step: string): boolean => step === 'read';

test('shrink reduces a difference between two servers to the shortest call sequence that shows it', async () => {
  const rules = { decisions: [], isReadOnly };
  const { undecided } = await compare(PROGRAM, open, rules);
  assert.deepEqual(await shrink(undecided!, open, rules), {
    before: ['add', 'add', 'add'],
    step: 'read',
    ours: 3,
    google: 2,
  });
});

test('compare keeps comparing two servers after an accepted difference in a read-only call', async () => {
  const four: Decision<string> = { what: '', why: '', covers: ({ ours }) => ours === 4 };
  const { decided, undecided } = await compare(PROGRAM, open, { decisions: [four], isReadOnly });
  assert.deepEqual([decided, undecided?.ours], [[four], 5]);
});
