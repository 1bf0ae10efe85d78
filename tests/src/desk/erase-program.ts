/**
 * Erases customer 17 as the command line does, and kills itself after a number of writes, before it sees the last reply.
 * The argument is that number. Only writes change what a later process finds, so this reaches every possible state.
 */
import assert from 'node:assert/strict';
import { runDesk } from '#shared/cli/run-desk.ts';
import { systemClock } from '#shared/core/clock.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import type { Records } from '#shared/desk/core/records.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { ACTIONS } from '#shared/desk/perform.ts';

let remainingWrites = Number(process.argv[2]);
const control = process.env['LOCAL_STACK_CONTROL'];
const { nowMs } = (await (await fetch(`${control}/clock`)).json()) as { nowMs: number };
const description = parseDescription(await (await fetch(`${control}/guarantees.json`)).text());
const desk = openDesk(description, {
  environment: process.env,
  clock: { ...systemClock(), now: () => nowMs },
});

/** The plan deletes concurrently. One write at a time lets a kill fall between any two of them. */
let lastWrite: Promise<unknown> = Promise.resolve();

function countWrite(step: string, write: () => Promise<boolean>): Promise<boolean> {
  const result = lastWrite.then(write).then((isWritten) => {
    process.stdout.write(`${step}\n`);
    remainingWrites -= 1;
    if (remainingWrites === 0) process.kill(process.pid, 'SIGKILL');
    return isWritten;
  });
  lastWrite = result;
  return result;
}

const { commit, remove } = desk.records;
const records: Records = {
  ...desk.records,
  commit: (writes) => countWrite(writes[0]?.collection ?? '', () => commit(writes)),
  remove: (...args) => countWrite('remove', () => remove(...args)),
};
const request = {
  action: ACTIONS.find(({ name }) => name === 'dead-letters erase') ?? assert.fail(),
  input: { where: 'body:/customer=17', rate: 500 },
  json: false,
  config: undefined,
  applyFor: 'erasure request',
};
const write = (text: string | Uint8Array): void => void process.stderr.write(text);
const actor = { name: 'editor', how: 'command line', role: 'editor' } as const;
process.exit(
  await runDesk({ ...desk, records }, actor, request, { isTerminal: false, write, progress: write }),
);
