/**
 * Causes a dead letter and erases it. This process only drafts and applies the plan. The deployed worker stores the dead
 * letter and deletes it, so both writes use the roles that `deploy` granted, and not the user's login.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type { PlanReport } from '#shared/desk/actions/plan-report.ts';
import { findDeadLetter } from '#shared/desk/dead-letters/dead-letter.ts';
import { perform } from '#shared/desk/perform.ts';
import { progressOf } from '#shared/desk/plans/plan.ts';
import type { Clients } from './clients.ts';
import { ACTOR, findDelayFunction, openRunningDesk, runCommand } from './desk-commands.ts';
import { MINUTE_MS, poll, WAITS } from './poll.ts';

type Listed = Readonly<{ deadLetters: readonly Readonly<{ id: string }>[] }>;

export async function checkErasure(clients: Clients, signal: AbortSignal): Promise<string> {
  const { consumer, sourceTopic } = findDelayFunction(clients);
  await using resources = new AsyncDisposableStack();
  const desk = openRunningDesk(clients, resources);
  const limits = { limitMs: WAITS.deliveryMs, intervalMs: 2_000, signal };
  const selection = { consumer, key: randomUUID() };

  const attributes = { dedupId: selection.key, delay: 'invalid' };
  await clients.pubsub.topic(sourceTopic).publishMessage({ data: Buffer.from('erase me'), attributes });
  const readLetter = async () =>
    (await runCommand<Listed>(desk, 'dead-letters list', selection)).deadLetters[0];
  const letter = await poll("Desk's worker to store the dead letter.", readLetter, limits);

  const { id } = (await perform(desk, ACTOR, 'dead-letters erase', selection)).result as PlanReport;
  // `plans apply` runs the plan for a few seconds. On this clock they are over at once, which leaves it to the worker.
  let elapsedMs = 0;
  const clock = { ...desk.clock, monotonic: () => (elapsedMs += MINUTE_MS) };
  await perform({ ...desk, clock }, ACTOR, 'plans apply', { id, reason: ACTOR.name });

  const readEndedPlan = async () => {
    const report = await runCommand<PlanReport>(desk, 'plans show', { id });
    return report.state !== 'running' && report;
  };
  const plan = await poll(`Desk's worker to finish plan ${id}.`, readEndedPlan, limits);
  assert.ok(plan.counts.done === 1, `Plan ${id} is ${plan.state}: ${progressOf(plan)}.`);
  // A list has only the dead letters of one state.
  const isGone = async () => (await findDeadLetter(desk.records, letter.id)) === undefined;
  await poll(`dead letter ${letter.id} to be deleted.`, isGone, { signal });
  return "Desk's worker stored a dead letter, and erased it.";
}
