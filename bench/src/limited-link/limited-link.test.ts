import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { startLink } from './link.ts';
import { Output } from './output.ts';

test('the link performs a queued call after its client has given up', async (t) => {
  const performed: string[] = [];
  const server = createServer().on('stream', (stream) => {
    stream.respond({ 'grpc-status': '9' }, { endStream: true });
    void text(stream).then((body) => performed.push(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  using link = await startLink(`127.0.0.1:${(server.address() as AddressInfo).port}`, 1);
  const client = connect(`http://${link.address}`);
  for (const body of ['first', 'second']) client.request({ ':method': 'POST' }).end(body);
  await until(() => link.counts.calls > 0, 'the first call has ended');
  client.destroy();

  await until(() => link.counts.calls === 2 && performed.length === 2, 'both calls have ended');
  assert.deepEqual(performed, ['first', 'second']);
  assert.equal(link.counts.conflicts, 2);
});

test('the output counts repeats, gaps and dead letters', () => {
  const output = new Output();
  for (const sequence of ['1', '1', '3', '2'])
    output.record('projects/p/topics/out', { sequenceKey: 'a', sequence });
  output.record('projects/p/topics/dead-letters', { sequenceKey: 'a', sequence: '4' });
  assert.deepEqual(output.counts, { forwarded: 3, repeats: 1, gaps: 1, deadLetters: 1 });
});
