/** Kills the process that cancels delayed messages on each side of each step, and then follows every message. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { PubSub } from '@google-cloud/pubsub';
import { until } from 'pubsub-guarantees-emulator';
import { startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { folder } from '../../../emulator/src/stack/cli-fixture.ts';
import { systemClock } from '#shared/core/clock.ts';
import { sweepPlans } from '#shared/desk/actions/plan-engine.ts';
import type { PlanReport } from '#shared/desk/actions/plan-report.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { perform } from '#shared/desk/perform.ts';
import type { Step } from './cancel-program.ts';

const PROGRAM = fileURLToPath(new URL('cancel-program.ts', import.meta.url));
const ACTOR = { name: 'operator', how: 'test', role: 'operator' } as const;
const LEASE_MS = 30_000;
const DELAY_MS = 3_600_000;
const CONFIG = `
project: my-shop
region: europe-west1
functions:
  plain: { kind: delay, from: plain, to: due }
  ledger: { kind: delay, from: ledger, to: due, env: { DELAY_LEDGER: all } }
subscriptions:
  mailer: { topic: due }
`;
const CONSUMERS = ['plain', 'ledger'];
const STEPS: readonly Step[] = [
  'read-task',
  'store-copy',
  'end-entry',
  'delete-task',
  'release-payload',
  'record-result',
];

/** One process has a plan for each kind of message that takes the step, because starting it is the slow part. */
function killAt(side: string, step: Step, isResumed: boolean) {
  const messages = (step === 'end-entry' ? ['ledger'] : CONSUMERS).flatMap((consumer) =>
    (step === 'release-payload' ? [150_000] : [100, 150_000]).map((bytes) => {
      const id = [side, step, isResumed ? 'resumed' : 'stopped', consumer, bytes].join('/');
      return { id, consumer, data: id.padEnd(bytes) };
    }),
  );
  return { side, step, isResumed, messages };
}
const KILLS = STEPS.flatMap((step) =>
  ['before', 'after'].flatMap((side) => [true, false].map((isResumed) => killAt(side, step, isResumed))),
);
const MESSAGES = KILLS.flatMap(({ messages }) => messages);

test('a message whose cancellation is killed at any step either arrives or can be restored', async (t) => {
  const file = folder(t)('shop.yaml');
  writeFileSync(file, CONFIG);
  // The stack's own Desk receives no dead letter here, so it never loads and cannot continue a plan.
  const stack = await startDevStack(loadConfig(file), { portBase: 0, log: () => {} });
  stack.clock.freeze();
  Object.assign(process.env, stack.environment, { METADATA_SERVER_DETECTION: 'none' });
  const { control, project: projectId } = stack.addresses;
  const description = parseDescription(await (await fetch(`${control}/guarantees.json`)).text());
  const clock = { ...systemClock(), now: stack.clock.now };
  const desk = openDesk(description, { environment: process.env, clock });
  const pubsub = new PubSub({ projectId });
  const arrivals = new Map<string, string>();
  const subscription = pubsub.subscription('mailer').on('message', (message) => {
    arrivals.set(message.attributes['dedupId'] ?? '', String(message.data));
    message.ack();
  });
  t.after(async () => {
    await subscription.close();
    await Promise.all([desk.close(), pubsub.close()]);
    await stack.close();
  });
  const ask = async <Result = PlanReport>(name: string, input: object) =>
    (await perform(desk, ACTOR, name, input)).result as Result;
  const finishPlans = () => sweepPlans(desk, { deadline: Infinity, signal: t.signal });
  const countWaiting = async (consumer: string) =>
    (await ask<{ count: number }>('delayed list', { consumer })).count;

  for (const { id: dedupId, consumer: topic, data } of MESSAGES) {
    const attributes = { dedupId, delay: String(DELAY_MS / 1_000) };
    await desk.publisher.publish({ topic, data: Buffer.from(data), attributes });
  }
  await until(
    async () => (await countWaiting('plain')) + (await countWaiting('ledger')) === MESSAGES.length,
    'every message has a task',
    100,
  );

  for (const { side, step, isResumed, messages } of KILLS) {
    const drafts = await Promise.all(
      messages.map(({ id, consumer }) => ask('delayed cancel', { consumer, ids: id })),
    );
    const planIds = drafts.map(({ id }) => id);
    const args = ['--conditions=source', PROGRAM, side, step, ...planIds];
    await assert.rejects(promisify(execFile)(process.execPath, args, { timeout: 120_000 }), {
      signal: 'SIGKILL',
    });
    await stack.clock.advance(LEASE_MS + 1_000);
    for (const id of planIds)
      if (!isResumed && (await ask('plans show', { id })).state === 'running')
        await ask('plans stop', { id });
    await finishPlans();
    for (const id of isResumed ? planIds : []) {
      const { state, counts } = await ask('plans show', { id });
      assert.deepEqual([state, counts.done + counts.changed], ['done', 1], `${side} ${step}`);
    }
  }

  await stack.clock.advance(2 * DELAY_MS);
  await desk.publisher.publish({ topic: 'due', data: Buffer.from('last'), attributes: { dedupId: 'last' } });
  await until(() => arrivals.delete('last'), 'the subscriber has caught up', 100);
  const uncancelledIds = [...arrivals.keys()];
  assert.deepEqual(
    uncancelledIds.filter((id) => id.includes('resumed')),
    [],
    'a resumed plan must cancel its message',
  );
  t.diagnostic(
    `${KILLS.length} kills: ${uncancelledIds.length} of ${MESSAGES.length} messages still arrived`,
  );

  stack.clock.resume();
  for (const [action, options] of [
    ['dead-letters restore', {}],
    ['dead-letters relaunch', { delay: 'drop', wait: '1s' }],
  ] as const) {
    for (const consumer of CONSUMERS) {
      const { id } = await ask(action, { consumer, rate: 200, ...options });
      await ask('plans apply', { id, reason: 'undo' });
    }
    await finishPlans();
  }
  const lostIds = () => MESSAGES.filter(({ id, data }) => arrivals.get(id) !== data).map(({ id }) => id);
  await until(
    () => lostIds().length === 0,
    () => `these messages arrive: ${lostIds().join(' ')}`,
  );
});
