/** Runs the step against the local stack of each route's config file, and against subscriptions that break the order. */
import assert from 'node:assert/strict';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { pubsubClient } from '#shared/publish/pubsub.ts';
import { startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { checkDeclaredSubscription } from './declared-subscription.ts';
import { DECLARED, Deployment } from './deployment.ts';

/** Starts only `fifo`, and shortens the wait for a redelivery. */
async function startFifo(t: TestContext, route: Deployment['route']) {
  const resources = new AsyncDisposableStack();
  t.after(async () => resources.disposeAsync());
  const { path: folder } = resources.use(await mkdtempDisposable(join(tmpdir(), 'declared-')));
  const { config } = new Deployment(
    { project: 'demo-project', region: 'us-central1', folder, route },
    true,
    t.signal,
  );
  const functions = Object.fromEntries(
    Object.entries(config.functions).filter(([, { kind }]) => kind === 'fifo'),
  );
  const stack = await startDevStack({ ...config, functions, subscribers: {} }, { log: () => {} });
  resources.defer(async () => stack.close());
  const pubsub = pubsubClient({ projectId: config.project, emulatorHost: stack.addresses.pubsub });
  resources.defer(async () => pubsub.close());
  await pubsub.subscription(DECLARED.subscription).setMetadata({ ackDeadlineSeconds: 10, retryPolicy: null });
  return { stack, pubsub, check: async () => checkDeclaredSubscription({ pubsub }, t.signal) };
}

describe('the check of the declared subscription', { concurrency: true }, () => {
  test('reports the rate and cleans up, despite an older message and pulls that time out', async (t) => {
    const { stack, pubsub, check } = await startFifo(t, 'terraform');
    const topic = pubsub.topic(DECLARED.topic);
    await topic.publishMessage({ attributes: { sequenceKey: 'older', sequence: '7' } });
    const action = { type: 'fail', code: 'DEADLINE_EXCEEDED' };
    stack.faults.set({
      rules: [
        { service: 'pubsub', method: 'Pull', resource: `*/${DECLARED.subscription}`, times: 2, action },
      ],
    });

    assert.match(await check(), /held back its key .* 99 messages followed in order at \d+\.\d messages\/s/);
    assert.equal(stack.faults.log().length, 2);
    const [subscriptions] = await topic.getSubscriptions();
    assert.deepEqual(
      subscriptions.map(({ name }) => name),
      [pubsub.subscription(DECLARED.subscription).name],
    );
  });

  test('fails if the subscription is unordered', async (t) => {
    const { pubsub, check } = await startFifo(t, 'gcloud');
    await pubsub.subscription(DECLARED.subscription).delete();
    await pubsub.createSubscription(DECLARED.topic, DECLARED.subscription);
    await assert.rejects(check(), /Message 2 arrived while message 1 was unacknowledged/);
  });

  test('fails if a later message is missing', async (t) => {
    const { pubsub, check } = await startFifo(t, 'gcloud');
    await pubsub.subscription(DECLARED.subscription).delete();
    const options = { enableMessageOrdering: true, filter: 'attributes.sequence != "50"' };
    await pubsub.createSubscription(DECLARED.topic, DECLARED.subscription, options);
    await assert.rejects(check(), /Message 51 arrived before message 50/);
  });
});
