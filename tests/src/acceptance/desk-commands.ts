/** Runs Desk's commands against the functions that handle the run's messages. */
import assert from 'node:assert/strict';
import { runDesk } from '#shared/cli/run-desk.ts';
import type { Desk } from '#shared/desk/core/desk.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { ACTIONS } from '#shared/desk/perform.ts';
import { environmentOf } from '../../../emulator/src/index.ts';
import type { Clients } from './clients.ts';

export const ACTOR = { name: 'acceptance run', how: 'command line', role: 'editor' } as const;

/** In a local run, the tasks and the metrics are in the local stack and not in the fake Google APIs. */
export const openRunningDesk = ({ desk, running, stack }: Clients, resources: AsyncDisposableStack): Desk =>
  stack
    ? resources.adopt(openDesk(running, { environment: environmentOf(stack.addresses) }), (each) =>
        each.close(),
      )
    : desk;

export const findDelayFunction = ({ desk }: Clients): Desk['description']['functions'][number] =>
  desk.description.functions.find(({ kind }) => kind === 'delay') ??
  assert.fail('No delay function is deployed.');

/** Runs a command with `--json`, and with `--yes` if it drafts a plan. Rejects unless its exit code is 0. */
export async function runCommand<Result>(
  desk: Desk,
  name: string,
  input: Record<string, unknown>,
): Promise<Result> {
  const action = ACTIONS.find((each) => each.name === name) ?? assert.fail(`Desk has no command ${name}.`);
  const applyFor = action.isDraft ? ACTOR.name : undefined;
  let json = '';
  const code = await runDesk(
    desk,
    ACTOR,
    { action, input, applyFor, json: true, config: undefined },
    { isTerminal: false, write: (text) => (json += String(text)), progress: () => {} },
  );
  assert.equal(code, 0, `desk ${name} failed: ${json}`);
  return JSON.parse(json) as Result;
}
