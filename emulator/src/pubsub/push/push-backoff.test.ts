import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test, type TestContext } from 'node:test';
import { PubSub } from '@google-cloud/pubsub';
import { manualClock } from '../../time/manual-clock.ts';
import { startPubsub } from '../index.ts';
import { until } from '../test-server.ts';

process.env['METADATA_SERVER_DETECTION'] = 'none';

/** Sends `nacks` messages that the endpoint rejects, then one that it would accept. */
async function publishAfterNacks(t: TestContext, nacks: number, pushBackoff: boolean) {
  let requests = 0;
  const endpoint = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    request.resume();
    requests += 1;
    response.writeHead(requests <= nacks ? 503 : 204).end();
  });
  await once(endpoint.listen(0, '127.0.0.1'), 'listening');
  const clock = manualClock(Date.UTC(2030, 0, 1));
  const server = await startPubsub({ clock, pushBackoff });
  const pubsub = new PubSub({ projectId: 'shop', apiEndpoint: server.address });
  t.after(async () => {
    await pubsub.close();
    await server.close();
    endpoint.close();
  });
  const [topic] = await pubsub.createTopic('orders');
  await topic.createSubscription('orders-push', {
    pushEndpoint: `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}/`,
    retryPolicy: { minimumBackoff: { seconds: 600 }, maximumBackoff: { seconds: 600 } },
  });
  topic.setPublishOptions({ batching: { maxMessages: nacks, maxMilliseconds: 1_000 } });
  await Promise.all(Array.from({ length: nacks }, () => topic.publishMessage({ data: Buffer.from('bad') })));
  await until(() => requests === nacks && server.stats().pushing === 0);
  topic.setPublishOptions({ batching: { maxMessages: 1 } });
  await topic.publishMessage({ data: Buffer.from('good') });
  return { clock, isSent: () => server.stats().pushing > 0 || requests > nacks };
}

for (const [nacks, minMs, maxMs] of [
  [1, 499, 500],
  [5, 30_000, 60_000],
  [20, 59_999, 60_000],
] as const) {
  test(`with pushBackoff, ${nacks} nacks in a second delay other pushes by ${minMs} to ${maxMs} ms`, async (t) => {
    const { clock, isSent } = await publishAfterNacks(t, nacks, true);
    clock.advance(minMs);
    assert.equal(isSent(), false);
    clock.advance(maxMs - minMs);
    await until(isSent);
  });
}

test('without pushBackoff, nacks do not delay other messages', async (t) => {
  const { isSent } = await publishAfterNacks(t, 5, false);
  await until(isSent);
});
