/** Kills the process that erases dead letters after each of its writes, repeats the erasure, and searches for copies. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Firestore } from '@google-cloud/firestore';
import { startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { folder } from '../../../emulator/src/stack/cli-fixture.ts';
import { systemClock } from '#shared/core/clock.ts';
import { contextFor } from '#shared/core/context.ts';
import { sweepPlans } from '#shared/desk/actions/plan-engine.ts';
import type { PlanReport } from '#shared/desk/actions/plan-report.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import { keepDeadLetters } from '#shared/desk/dead-letters/store-dead-letters.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { perform } from '#shared/desk/perform.ts';

const PROGRAM = fileURLToPath(new URL('erase-program.ts', import.meta.url));
const ACTOR = { name: 'editor', how: 'test', role: 'editor' } as const;
const LEASE_MS = 30_000;
/** Such a message needs three documents. */
const LARGE_BYTES = 1_200_000;
const SIZES = [LARGE_BYTES, 100, LARGE_BYTES];
const DOCUMENTS_PER_CUSTOMER = 7;
const CONFIG = `
project: my-shop
region: europe-west1
functions:
  orders: { kind: dedup, from: orders, to: unique }
`;

/** Returns the writes that the program made, and whether it ended by itself. */
const runUntilKilled = (writeCount: number) =>
  new Promise<Readonly<{ steps: readonly string[]; hasFinished: boolean }>>((resolve, reject) => {
    const args = ['--conditions=source', PROGRAM, String(writeCount)];
    execFile(process.execPath, args, { timeout: 120_000 }, (error, stdout) => {
      if (error !== null && error.signal !== 'SIGKILL') reject(error);
      else resolve({ steps: stdout.trim().split('\n'), hasFinished: error === null });
    });
  });

test('an erasure that is killed after any write leaves no part of a message when it is repeated', async (t) => {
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
  const firestore = new Firestore({ projectId, databaseId: 'pubsub-guarantees' });
  t.after(async () => {
    await Promise.all([desk.close(), firestore.terminate()]);
    await stack.close();
  });
  const ask = async (name: string, input: object) =>
    (await perform(desk, ACTOR, name, input)).result as PlanReport;
  const finishPlans = () => sweepPlans(desk, { deadline: Infinity, signal: t.signal });
  const listDocuments = async (): Promise<readonly string[]> =>
    (await firestore.collection('pubsub-guarantees-dead-letters').listDocuments()).map(({ id }) => id);
  async function storeDeadLetters(customer: number): Promise<void> {
    for (const [index, bytes] of SIZES.entries()) {
      const data = Buffer.from(JSON.stringify({ customer, text: 'x'.repeat(bytes) }));
      const message = {
        id: `${customer}-${index}`,
        data,
        attributes: {},
        publishTime: new Date(clock.now()),
      };
      await keepDeadLetters(desk)(message, contextFor(clock, { consumer: 'orders' }));
    }
  }

  await storeDeadLetters(18);
  const othersDocuments = await listDocuments();
  const leftoverCounts = new Set<number>();
  for (let writeCount = 1; ; writeCount += 1) {
    await storeDeadLetters(17);
    assert.equal((await listDocuments()).length, 2 * DOCUMENTS_PER_CUSTOMER);
    const { steps, hasFinished } = await runUntilKilled(writeCount);
    if (hasFinished) {
      assert.deepEqual(await listDocuments(), othersDocuments);
      t.diagnostic(`${steps.length} kills, after these writes: ${steps.join(' ')}`);
      break;
    }
    // The dead letters have different numbers of parts, and the plan deletes them in any order.
    leftoverCounts.add((await listDocuments()).filter((name) => !name.startsWith('part-')).length);

    // The killed plan keeps its lease meanwhile, so only the repeated plan can finish the job.
    const { id } = await ask('dead-letters erase', { where: 'body:/customer=17', rate: 500 });
    await ask('plans apply', { id, reason: 'erasure request' });
    await finishPlans();
    assert.deepEqual(await listDocuments(), othersDocuments, `after ${steps.join(' ')}`);

    await stack.clock.advance(LEASE_MS + 1_000);
    await finishPlans();
    const { result } = await perform(desk, ACTOR, 'plans list', { pageSize: 2 });
    for (const { state, counts } of (result as { plans: readonly PlanReport[] }).plans)
      assert.ok(['draft', 'done'].includes(state) && counts.failed === 0, `a plan is ${state}`);
  }
  assert.equal(leftoverCounts.size, SIZES.length + 1, 'a kill must fall on each side of each deletion');
});
