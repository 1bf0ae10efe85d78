/**
 * Upgrades a deployment of the previous release that has waiting work. The fake Google APIs deliver no message, and a
 * deployment takes minutes. So each tool's upgrade is recorded, and then replayed on the emulators under traffic.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { describe, test, type TestContext } from 'node:test';
import { isDeepStrictEqual, promisify } from 'node:util';
import { occurrenceMsOf } from '../../../../shared/src/core/attributes.ts';
import { PREVIOUS } from '../../../../tests/src/support/release-table.ts';
import { openPartlyRealProject } from '../deploy-command/partly-real-project.ts';
import { needsGcloud, needsProvider } from '../google/server.ts';
import { assertKeepsData, deployPrevious } from '../upgrade.ts';
import { startEmulatedProject } from './emulated-project.ts';
import { readStage, type Stage } from './stage.ts';

const CONFIG = `project: demo-project
region: europe-west1
alerts: false
desk: false
functions:
  orders-once: { kind: dedup, from: orders, to: unique }
  pay: { kind: pipeline, from: payments, to: ready }
subscriptions:
  billing: { topic: unique }
  shipping: { topic: ready }
`;
const PAUSE =
  "gcloud pubsub subscriptions modify-push-config orders-once-push --push-endpoint='' --project=demo-project";
/** The calls for the resources that a stage has, and for their accounts. */
const REAL_CALLS = '^(pubsub|functions|app|iam service-accounts) ';
const CRON_MINUTES = 5;

/** `stages` begins with the paused deployment of the previous release. */
type Upgrade = Readonly<{ stages: readonly Stage[]; resumed: Stage }>;

async function record(t: TestContext, tool: 'terraform' | 'gcloud'): Promise<Upgrade> {
  const stages: Stage[] = [];
  const recordStage = (): undefined => {
    const stage = stages.length > 0 && readStage(apis.resources);
    if (stage && !isDeepStrictEqual(stage, stages.at(-1))) stages.push(stage);
  };
  const { apis, project } = await openPartlyRealProject(t, tool, REAL_CALLS, recordStage);
  const env = { ...apis.environment, PATH: process.env['PATH'] };
  const runByHand = async (command: string): Promise<unknown> =>
    promisify(execFile)('bash', ['-ec', command], { env });
  const options = tool === 'gcloud' ? ({ with: tool } as const) : undefined;

  await deployPrevious(project, CONFIG, options);
  await runByHand(PAUSE);
  stages.push(readStage(apis.resources));
  let resumeCommands = new Set<string>();
  await assertKeepsData(apis, async () => {
    const { code, output } = await project.deploy(CONFIG, { ...options, yes: true });
    assert.equal(code, 0, output);
    resumeCommands = new Set(output.match(/gcloud pubsub subscriptions modify-push-config .*/g));
    assert.equal(resumeCommands.size, 1, output);
  });
  recordStage();
  const upgradeStages = [...stages];
  for (const command of resumeCommands) await runByHand(command);
  assert.deepEqual(apis.strays, []);
  return { stages: upgradeStages, resumed: readStage(apis.resources) };
}

async function replay(t: TestContext, { stages, resumed }: Upgrade): Promise<void> {
  const project = await startEmulatedProject(t, stages[0]!);
  const sent = { orders: [] as string[], payments: [] as string[] };
  const publish = async (
    topic: keyof typeof sent,
    attributes: Readonly<Record<string, string>> = {},
  ): Promise<string> => {
    const text = `${topic} ${sent[topic].length}`;
    sent[topic].push(text);
    await project.publish(topic, text, { dedupId: text, ...attributes });
    return text;
  };
  const receiveTexts = async (id: string): Promise<string[]> =>
    (await project.receive(id)).map(({ text }) => text).toSorted();

  await project.enter(stages[0]!);
  await project.subscribe('other-reader', 'payments');
  await project.publish('payments', 'report', {
    scheduleKey: 'report',
    scheduleCron: `*/${CRON_MINUTES} * * * *`,
  });
  // A task of the previous release is due in each stage, and the last two are due after the upgrade.
  for (let minute = 1; minute < stages.length + 3; minute += 1) {
    await publish('payments', { delay: `${minute}m` });
    await publish('payments', { delay: `${minute}m`, scheduleKey: `key-${minute}` });
  }
  for (const stage of stages) {
    await project.enter(stage);
    for (const topic of ['orders', 'payments'] as const) await publish(topic);
    await publish('payments', { delay: '10s' });
    await project.run(1);
  }
  await project.run(2 * CRON_MINUTES);
  assert.deepEqual(await receiveTexts('billing'), [], 'the paused function must forward nothing');

  await project.enter(resumed);
  await project.receive('other-reader');
  const delayedText = await publish('payments', { delay: '1m' });
  await project.run(2 * CRON_MINUTES);
  assert.deepEqual(
    await receiveTexts('other-reader'),
    [delayedText],
    'nothing may return through the source',
  );
  assert.deepEqual(await receiveTexts('billing'), sent.orders.toSorted(), project.log());
  const { report = [], other = [] } = Object.groupBy(await project.receive('shipping'), ({ text }) =>
    text === 'report' ? text : 'other',
  );
  assert.deepEqual(other.map(({ text }) => text).toSorted(), sent.payments.toSorted(), project.log());
  const minutes = report
    .map(({ attributes }) => Number(occurrenceMsOf(attributes)) / 60_000)
    .toSorted((a, b) => a - b);
  assert.ok(minutes.length >= Math.floor(stages.length / CRON_MINUTES) + 4, `${minutes.length} occurrences`);
  assert.deepEqual(
    minutes,
    minutes.map((_, index) => minutes[0]! + index * CRON_MINUTES),
  );
  for (const owner of ['orders-once', 'pay', 'republisher'])
    assert.deepEqual(await receiveTexts(`${owner}-dead-letters`), []);
  t.diagnostic(
    `${stages.length} stages, ${sent.orders.length + sent.payments.length} messages, ${minutes.length} occurrences`,
  );
}

// The cases run concurrently, because a deployment spends much of its time waiting.
describe(`an upgrade from ${PREVIOUS.version} with waiting work`, { concurrency: true }, () => {
  for (const tool of ['terraform', 'gcloud'] as const) {
    const skip = needsGcloud.skip || (tool === 'terraform' && needsProvider.skip);

    test(`with ${tool}, the pause stays, and each message, task and occurrence arrives once`, {
      skip,
    }, async (t) => {
      const upgrade = await record(t, tool);
      const [first, last] = [upgrade.stages[0]!, upgrade.stages.at(-1)!];
      for (const [name, { code }] of Object.entries(last.programs))
        assert.notEqual(code, first.programs[name]?.code, `${name} must get today's code`);
      await replay(t, upgrade);
    });
  }
});
