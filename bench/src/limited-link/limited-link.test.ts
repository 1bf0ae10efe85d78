import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { startLink } from './link.ts';
import { Output } from './output.ts';

test('the link performs a queued call after its client has given up', async (t) => {
  const performed: Buffer[] = [];
  const server = createServer().on('stream', (stream) => {
    stream.respond({ 'grpc-status': '9' }, { endStream: true });
    void buffer(stream).then((body) => performed.push(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  using link = await startLink(`127.0.0.1:${(server.address() as AddressInfo).port}`, 1);
  const client = connect(`http://${link.address}`);
  // Each gRPC frame has a commit with one write (field 2): first an update (field 1), then a delete (field 2).
  const commits = [1, 2].map((kind) => Buffer.from([0, 0, 0, 0, 4, 0x12, 2, kind * 8 + 2, 0]));
  const headers = { ':method': 'POST', ':path': '/google.firestore.v1.Firestore/Commit' };
  for (const commit of commits) client.request(headers).end(commit);
  await until(() => link.counts.calls > 0, 'the first call has ended');
  client.destroy();

  await until(() => link.counts.calls === 2 && performed.length === 2, 'both calls have ended');
  assert.deepEqual(performed, commits);
  assert.deepEqual(link.counts, {
    calls: 2,
    conflicts: 2,
    reads: 0,
    writes: 1,
    deletes: 1,
    sentBytes: 18,
    receivedBytes: 0,
  });
});

test('the output counts repeats, gaps and dead letters', () => {
  const output = new Output();
  for (const sequence of ['1', '1', '3', '2'])
    output.record('projects/p/topics/out', { sequenceKey: 'a', sequence });
  output.record('projects/p/topics/dead-letters', { sequenceKey: 'a', sequence: '4' });
  assert.deepEqual(output.counts, { forwarded: 3, repeats: 1, gaps: 1, deadLetters: 1 });
});
