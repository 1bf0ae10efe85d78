/**
 * Runs cancellation plans as the command line does, and kills itself when all of them have reached one point.
 * Arguments: `before` or `after`, a step, and the IDs of drafts. `after` withholds the reply of a finished call.
 */
import assert from 'node:assert/strict';
import { runDesk } from '#shared/cli/run-desk.ts';
import { systemClock } from '#shared/core/clock.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import type { Desk } from '#shared/desk/core/desk.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { ACTIONS } from '#shared/desk/perform.ts';

export type Step =
  | 'read-task'
  | 'store-copy'
  | 'end-entry'
  | 'delete-task'
  | 'release-payload'
  | 'record-result';

const [side, fatalStep, ...planIds] = process.argv.slice(2);
const control = process.env['LOCAL_STACK_CONTROL'];
const { nowMs } = (await (await fetch(`${control}/clock`)).json()) as { nowMs: number };
const clock = { ...systemClock(), now: () => nowMs };
const description = parseDescription(await (await fetch(`${control}/guarantees.json`)).text());
const desk = openDesk(description, { environment: process.env, clock });

let haltedCount = 0;

async function runStep<Result>(step: Step, call: () => Promise<Result>): Promise<Result> {
  if (step !== fatalStep) return call();
  if (side === 'after') await call();
  haltedCount += 1;
  if (haltedCount === planIds.length) process.kill(process.pid, 'SIGKILL');
  return new Promise(() => {});
}

function withKillPoints({ cloud, records }: Desk): Desk {
  const { task, deleteTask } = cloud;
  let hasStarted = false;
  return {
    ...desk,
    cloud: {
      ...cloud,
      task(name) {
        hasStarted = true;
        return runStep('read-task', () => task(name));
      },
      deleteTask: (name) => runStep('delete-task', () => deleteTask(name)),
    },
    records: {
      ...records,
      commit(writes) {
        const isCopy = writes.some(({ collection }) => collection === 'dead-letters');
        const commit = () => records.commit(writes);
        return hasStarted ? runStep(isCopy ? 'store-copy' : 'record-result', commit) : commit();
      },
    },
    storesOf(consumer) {
      const { ledger, payloads, ...stores } = desk.storesOf(consumer);
      return {
        ...stores,
        ledger: { ...ledger, change: (...args) => runStep('end-entry', () => ledger.change(...args)) },
        payloads: { ...payloads, done: (ref) => runStep('release-payload', () => payloads.done(ref)) },
      };
    },
  };
}

const action = ACTIONS.find(({ name }) => name === 'plans apply') ?? assert.fail();
const actor = { name: 'operator', how: 'command line', role: 'operator' } as const;
const write = (text: string | Uint8Array): void => void process.stderr.write(text);
const output = { isTerminal: false, write, progress: write };
await Promise.all(
  planIds.map((id) => {
    const request = {
      action,
      input: { id, reason: 'wrong' },
      json: false,
      config: undefined,
      applyFor: undefined,
    };
    return runDesk(withKillPoints(desk), actor, request, output);
  }),
);
process.exit(1);
