import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { test } from 'node:test';
import { setTimeout as wait } from 'node:timers/promises';
import { systemClock } from '../time/clock.ts';
import { startFirestore } from '../firestore/index.ts';
import { boundedTimeout } from './grpc-timeout.ts';

test("boundedTimeout caps a timeout that exceeds Node's timer limit and leaves other values unchanged", () => {
  for (const value of ['0n', '1m', '60100m', '30M', '2147483S', '596H', '99999999u', 'x', '', '123456789S']) {
    assert.equal(boundedTimeout(value), value);
  }
  for (const value of ['2147484S', '27000H', '99999999H', '597H', '35792M']) {
    assert.equal(boundedTimeout(value), '2147483S');
  }
});

// Truncated to 32 bits, the first timeout would be negative and the second 704 ms.
for (const timeout of ['27000H', '4294968S']) {
  test(`a call with a grpc-timeout of ${timeout} does not expire before its delayed request arrives`, async (t) => {
    const server = await startFirestore({ clock: systemClock() });
    const session = connect(`http://${server.address}`);
    t.after(async () => {
      session.destroy();
      await server.close();
    });
    const call = session.request({
      ':method': 'POST',
      ':path': '/google.firestore.v1.Firestore/BeginTransaction',
      'content-type': 'application/grpc',
      te: 'trailers',
      'grpc-timeout': timeout,
    });
    let status: unknown;
    // A response without a message carries its status in the headers.
    for (const event of ['response', 'trailers'] as const) {
      call.on(event, (headers: Record<string, unknown>) => (status ??= headers['grpc-status']));
    }
    const closed = once(call, 'close');
    call.resume();
    await wait(900);
    // Sends one uncompressed message, whose field 1 is the database.
    const database = Buffer.from('projects/p/databases/d');
    const message = Buffer.concat([Buffer.from([0x0a, database.length]), database]);
    call.end(Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]));
    await closed;
    assert.equal(status, '0');
  });
}
