/**
 * Kills the command that runs a relaunch plan, and checks that another process continues the plan after the lease
 * expires.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { PubSub } from '@google-cloud/pubsub';
import { startToolkit, until } from 'pubsub-guarantees-emulator';
import { systemClock } from '#shared/core/clock.ts';
import { contextFor } from '#shared/core/context.ts';
import { sweepPlans } from '#shared/desk/actions/plan-engine.ts';
import type { PlanReport } from '#shared/desk/actions/plan-report.ts';
import type { AuditRecord } from '#shared/desk/core/audit.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import { keepDeadLetters } from '#shared/desk/dead-letters/store-dead-letters.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { perform } from '#shared/desk/perform.ts';
import { aMessage } from '#shared/fixtures/deliveries.ts';

/**
 * The number of dead letters. It is large enough that the plan has finished its initial trial (canary) phase when it is
 * killed at 30%.
 */
const COUNT = 400;
const ACTOR = { name: 'operator', how: 'test', role: 'operator' } as const;
const cli = fileURLToPath(new URL('../../../shared/src/cli.ts', import.meta.url));

test('a relaunch that is killed at 30% resumes, runs each message once and reports the right total', async (t) => {
  // The local stack's built-in Desk receives no dead letter here, so it never loads and cannot run the plan itself.
  const toolkit = await startToolkit({ keepDeadLetters: true, swept: [] });
  const { control, project: projectId, ...hosts } = toolkit.addresses;
  Object.assign(process.env, {
    PUBSUB_EMULATOR_HOST: hosts.pubsub,
    FIRESTORE_EMULATOR_HOST: hosts.firestore,
    LOCAL_STACK_CONTROL: control,
    METADATA_SERVER_DETECTION: 'none',
  });
  const clock = { ...systemClock(), now: toolkit.clock.now };
  const description = parseDescription(await (await fetch(`${control}/guarantees.json`)).text());
  const desk = openDesk(description, { environment: process.env, clock });
  const pubsub = new PubSub({ projectId });
  /** The data of each output message, keyed by message ID so that a Pub/Sub redelivery is not counted twice. */
  const effects = new Map<string, string>();
  const subscription = pubsub.subscription('dedup-out-sub').on('message', (message) => {
    effects.set(message.id, String(message.data));
    message.ack();
  });
  t.after(async () => {
    await subscription.close();
    await Promise.all([desk.close(), pubsub.close()]);
    await toolkit.close();
  });
  const ask = async <Result = PlanReport>(name: string, input: object) =>
    (await perform(desk, ACTOR, name, input)).result as Result;
  const context = () => contextFor(clock, { consumer: 'dedup' });

  const all = Array.from({ length: COUNT }, (_, index) => `${index}`);
  const publishTime = new Date(clock.now());
  for (const text of all)
    await keepDeadLetters(desk)({ ...aMessage(text, { text }), publishTime }, context());
  const { groups } = await ask<{ groups: { group: string }[] }>('dead-letters groups', {});
  const { id } = await ask('dead-letters relaunch', { group: groups[0]!.group, rate: 50 });

  const child = spawn(process.execPath, [cli, 'desk', 'plans', 'apply', id, '--reason=mended'], {
    stdio: 'ignore',
  });
  const gone = once(child, 'exit');
  await until(() => effects.size >= COUNT * 0.3, '30 % have run').finally(() => child.kill('SIGKILL'));
  await gone;
  const { state, counts } = await ask('plans show', { id });
  assert.equal(state, 'running');
  t.diagnostic(`killed at ${JSON.stringify(counts)}`);

  await toolkit.clock.advance(31_000);
  await sweepPlans(desk, { ...context(), deadline: Infinity });
  await until(() => new Set(effects.values()).size === COUNT, 'every message has run');
  assert.deepEqual([...effects.values()].toSorted(), all.toSorted());
  const { records } = await ask<{ records: AuditRecord[] }>('audit', { target: id });
  assert.deepEqual(
    records.flatMap(({ action, outcome }) => (action === 'plan ended' ? outcome : [])),
    [`plan ${id} is done: ${COUNT} done`],
  );
});
