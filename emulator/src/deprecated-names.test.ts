import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { manualClock } from './time/manual-clock.ts';
import { testServer, until } from './pubsub/test-server.ts';

test('the deprecated underWay() counts pushes that have no response yet', async (t) => {
  const open: ServerResponse[] = [];
  const endpoint = createServer((_, response) => void open.push(response));
  await once(endpoint.listen(0, '127.0.0.1'), 'listening');
  t.after(() => endpoint.close().closeAllConnections());
  const pubsub = await testServer(t, manualClock());
  const pushEndpoint = `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}/`;
  await pubsub.create('orders', 'pushed', { pushConfig: { pushEndpoint } });
  await pubsub.publish('orders', { data: Buffer.from('a') });
  await until(() => open.length === 1);
  assert.equal(pubsub.server.underWay(), 1);
  open[0]?.writeHead(204).end();
  await until(() => pubsub.server.underWay() === 0);
});
