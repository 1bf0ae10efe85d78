/**
 * Upgrades deployments of the previous release that have dead letters. The fake Google APIs deliver no message, and a
 * deployment takes minutes. So each tool's upgrade is recorded once, and then replayed on the emulators with a pause
 * after each step.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { PREVIOUS } from '../../../../tests/src/support/release-table.ts';
import { needsProvider } from '../google/server.ts';
import { recordGcloudUpgrade, recordTerraformUpgrade } from './record-upgrade.ts';
import { type History, prepareReplay } from './replay-upgrade.ts';
import { describeStep, type Stage } from './stage.ts';

const READER = 'subscriptions: { billing: { topic: unique } }';
/** The function, the republisher and a subscriber each get their dead-letter subscription from another module. */
const withDesk = (reader: string): string => `project: demo-project
region: europe-west1
alerts: false
desk: true
functions: { orders: { kind: delay, from: orders, to: unique } }
${reader}
`;
/** The upgrade adds Desk, in a region without Cloud Scheduler. */
const WITHOUT_DESK = `project: demo-project
region: europe-north1
alerts: false
functions: { orders: { kind: dedup, from: orders, to: unique } }
${READER}
`;

const TOOLS = [
  {
    name: 'gcloud',
    record: recordGcloudUpgrade,
    reader: READER,
    failures: ['worker', 'endpoint'],
    options: {},
  },
  {
    name: 'Terraform',
    record: recordTerraformUpgrade,
    reader: 'subscribers: { billing: { topic: unique } }',
    // Terraform sets the endpoints first, as a team's own single apply does.
    failures: ['endpoint', 'worker'],
    options: needsProvider,
  },
] as const;

async function checkEveryPause(t: TestContext, history: History, stages: readonly Stage[]): Promise<void> {
  const replay = await prepareReplay(t, history, stages);
  for (const [index, stage] of stages.entries()) {
    const moment = index === 0 ? 'before the first step' : `after ${describeStep(stages[index - 1]!, stage)}`;
    await t.test(`${history}, a pause ${moment} keeps each dead letter in its state`, async () =>
      replay(stages, index),
    );
  }
}

async function checkEarlyPushFails(t: TestContext, stages: readonly Stage[]): Promise<void> {
  const [first, last] = [stages[0]!, stages.at(-1)!];
  const replay = await prepareReplay(t, 'with Desk', stages);
  await assert.rejects(replay([first, { ...last, worker: first.worker }, last], 1), /orders erased open 1/);
}

// The cases run concurrently, because a deployment spends much of its time waiting. A case's replays share emulators.
describe(`an upgrade from ${PREVIOUS.version}`, { concurrency: true }, () => {
  for (const { name, record, reader, failures, options } of TOOLS) {
    const serial = { ...options, concurrency: false };

    test(
      `${name} finishes after a failed release of the worker and a rejected endpoint`,
      serial,
      async (t) => {
        const stages = await record(t, withDesk(reader), failures);
        await checkEveryPause(t, 'with Desk', stages);
        await checkEveryPause(t, 'with Desk added late', stages);
        await t.test('the replay fails if the previous worker receives the waiting copies', async (subtest) =>
          checkEarlyPushFails(subtest, stages),
        );
      },
    );

    test(`${name} adds Desk to a deployment in europe-north1`, serial, async (t) => {
      await checkEveryPause(t, 'without Desk', await record(t, WITHOUT_DESK, []));
    });
  }
});
