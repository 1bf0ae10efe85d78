/** Runs the packaged programs as Google does: without emulator variables, and with a recorded plan's variables and roles. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { readPlan } from '../../../deploy/checks/src/plans.ts';
import { needsOpenssl } from '../../../tests/src/deployed/certificates.ts';
import { type Deployment, startDeployment } from './deployment.ts';
import { writePackages } from './packages.ts';

const { resources: PLAN } = await readPlan('complete');
const DELAY_MS = 2_000;
const delay = `${DELAY_MS}ms`;
const large = (text: string) => text.padEnd(2_000_000);
const summarize = (text: string) => `${text.trim()} (${text.length} bytes)`;

/** Makes each program call each of its APIs, and asserts the three guarantees. */
async function checkGuarantees(deployment: Deployment, round: string) {
  const { publish, published } = deployment;
  const start = published.length;
  const messagesIn = (topic: string) => published.slice(start).filter((each) => each.topic === topic);
  const sentMs = Date.now();
  await publish('reminders', large('late'), { delay });
  await publish('reminders', 'late', { delay, scheduleKey: round });
  await publish('payments', 'late', { delay, dedupId: `${round}-late` });
  for (const id of 'aba') await publish('orders', id, { dedupId: round + id });
  for (const sequence of '3231') {
    const attributes = { sequenceKey: round, sequence, dedupId: round + sequence };
    await publish('ledger', sequence === '3' ? large(sequence) : sequence, attributes);
    await publish('payments', sequence, attributes);
    // Each message is held or dropped before the next one arrives.
    await deployment.until(deployment.isDrained);
  }
  const counts = { 'orders-unique': 2, 'reminders-due': 2, 'ledger-ordered': 3, 'payments-ready': 4 };
  await deployment.until(() =>
    Object.entries(counts).every(([topic, count]) => messagesIn(topic).length >= count),
  );
  await deployment.until(deployment.isDrained);

  const textsIn = (topic: string) => messagesIn(topic).map(({ text }) => summarize(text));
  assert.deepEqual(textsIn('orders-unique').sort(), ['a', 'b'].map(summarize));
  assert.deepEqual(textsIn('reminders-due').sort(), [large('late'), 'late'].map(summarize));
  assert.deepEqual(textsIn('ledger-ordered'), ['1', '2', large('3')].map(summarize));
  const { late = [], numbered } = Object.groupBy(messagesIn('payments-ready'), ({ text }) =>
    text === 'late' ? 'late' : 'numbered',
  );
  assert.deepEqual([numbered?.map(({ text }) => text), late.length], [['1', '2', '3'], 1]);
  for (const { topic, timeMs } of [...late, ...messagesIn('reminders-due')])
    assert.ok(timeMs >= sentMs + DELAY_MS, `a message reached ${topic} early`);
}

/** Uses the roles that a function needs only rarely: for wake-ups, dead letters and a message that is already due. */
async function checkRareCalls(deployment: Deployment) {
  const { faults, publish, published } = deployment;
  const countMessages = (wanted: string, topics: RegExp) =>
    published.filter(({ text, topic }) => text === wanted && topics.test(topic)).length;
  const failOnce = {
    service: 'pubsub',
    method: 'Publish',
    times: 1,
    action: { type: 'fail', code: 'NOT_FOUND' },
  };
  faults.set({
    rules: ['*/ledger-ordered', '*/payments-ready'].map((resource) => ({ ...failOnce, resource })),
  });
  for (const sequence of '21') {
    for (const topic of ['ledger', 'payments'])
      await publish(topic, 'woken', { sequenceKey: 'woken', sequence });
    await deployment.until(deployment.isDrained);
  }
  for (const topic of ['orders', 'reminders', 'ledger', 'payments'])
    await publish(topic, 'invalid', {
      dedupId: '',
      delay: 'never',
      sequenceKey: 'invalid',
      sequence: 'first',
    });
  await publish('reminders', 'due', { delay: '0s' });
  await deployment.until(() => countMessages('due', /-due$/) === 1);
  await deployment.until(() => countMessages('invalid', /-dead-letters$/) === 4);
  await deployment.until(() => countMessages('woken', /-(ordered|ready)$/) === 4);
  assert.equal(faults.log().length, 2);
}

/** Leaves the requests of an instance's first second without a response. Each client sends its own. */
function createOutage() {
  let startMs: number | undefined;
  return { isUnanswered: () => Date.now() - (startMs ??= Date.now()) < 1_000 };
}

// The tests run together, because two of them mostly wait for a timeout.
describe('over TLS and with tokens', { ...needsOpenssl, concurrency: true }, () => {
  let packages: Awaited<ReturnType<typeof writePackages>>;
  before(async () => (packages = await writePackages()));
  after(() => packages.remove());
  const folderOf = (name: string) => join(packages.path, name);

  test('the functions and the republisher keep their guarantees before and after their tokens expire', async () => {
    await using deployment = await startDeployment(PLAN);
    await deployment.start('republisher', folderOf('republisher'));
    await deployment.start('orders-once', folderOf('functions'));
    const swept = [];
    for (const name of ['reminders', 'ledger-fifo', 'payments-pipe'])
      swept.push(await deployment.start(name, folderOf('functions')));
    await checkGuarantees(deployment, 'first');
    await deployment.tokens.expire();
    for (const program of swept)
      assert.equal((await program.post('/sweep', '')).status, 200, program.output());
    await checkGuarantees(deployment, 'second');
    await checkRareCalls(deployment);
  });

  test('the republisher recovers if the metadata server is silent at its start', async () => {
    await using deployment = await startDeployment(PLAN);
    await deployment.start('reminders', folderOf('functions'));
    await deployment.start('republisher', folderOf('republisher'), createOutage());
    await deployment.publish('reminders', 'late', { deliverAt: new Date(Date.now() + 10_000).toISOString() });
    await deployment.until(() => deployment.published.some(({ topic }) => topic === 'reminders-due'));
  });

  test('a function recovers if its token requests get no response', async () => {
    await using deployment = await startDeployment(PLAN);
    const program = await deployment.start('orders-once', folderOf('functions'), createOutage());
    // Each push has a new message, because a redelivery would also wait for its backoff and its lease.
    const push = () => {
      const message = { messageId: crypto.randomUUID(), data: btoa('new'), publishTime: new Date() };
      const subscription = 'projects/demo-project/subscriptions/orders-once-push';
      return program.post('/', JSON.stringify({ message, subscription }));
    };
    const deadline = AbortSignal.timeout(120_000);
    while ((await push()).status !== 204) assert.ok(!deadline.aborted, program.output());
    assert.equal(deployment.published[0]?.topic, 'orders-unique');
  });

  test('a service recovers if its token requests get no response', async () => {
    const { resources, description } = await readPlan('stack');
    const { app } = description as { app: { account: string; project: string } };
    const env = {
      CLOUD_RUN_WORKER_POOL: 'worker',
      GOOGLE_CLOUD_PROJECT: app.project,
      NODE_OPTIONS: '--conditions=source',
      PUBSUB_GUARANTEES: JSON.stringify({ ...app, version: 2, service: { name: 'worker', alwaysOn: true } }),
      SUBSCRIBER: 'billing',
    };
    await using deployment = await startDeployment(resources);
    const worker = await deployment.start('worker', folderOf('service'), {
      ...createOutage(),
      program: { account: app.account, env },
    });
    await deployment.publish('orders', 'first');
    await deployment.until(() => worker.output().includes('handled first'));
  });
});
