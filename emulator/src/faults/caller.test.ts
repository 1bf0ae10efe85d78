import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { after, before, type TestContext, test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { startStack } from '../stack/stack.ts';
import type { Stack } from '../stack/stack-types.ts';

let stack: Stack<'pubsub' | 'firestore'>;
before(async () => {
  stack = await startStack({ services: ['pubsub', 'firestore'] });
});
after(() => stack.close());

const killing = (when: string) => ({
  rules: [{ service: 'pubsub', method: 'CreateTopic', nth: 1, action: { type: 'kill-caller', when } }],
});

/**
 * A script that makes one gRPC call and exits on the response. It avoids a client library, which would take a second to
 * load.
 */
const CREATE_TOPIC = `
  const [address, name] = process.argv.slice(1);
  const headers = { ':method': 'POST', ':path': '/google.pubsub.v1.Publisher/CreateTopic', 'content-type': 'application/grpc' };
  require('node:http2').connect('http://' + address).request(headers)
    .on('response', () => process.exit(0))
    .end(Buffer.concat([Buffer.from([0, 0, 0, 0, name.length + 2, 10, name.length]), Buffer.from(name)]));`;

for (const [when, isCreated] of [
  ['before', false],
  ['after', true],
] as const) {
  test(`a kill-caller fault kills the client process ${when} its call is applied, without a response`, async (t) => {
    const topic = `projects/demo-project/topics/${when}`;
    const child = spawn(process.execPath, ['-e', CREATE_TOPIC, stack.addresses.pubsub, topic]);
    const exited = once(child, 'exit');
    const kill = () => {
      child.kill('SIGKILL');
      return exited;
    };
    t.after(stack.faults.attachCaller({ kill }));
    stack.faults.set(killing(when));
    assert.deepEqual(await exited, [null, 'SIGKILL']);
    assert.equal(JSON.stringify(stack.save()).includes(topic), isCreated);
  });
}

test('a kill-caller fault rule needs a client registered with attachCaller, and only one may register', (t) => {
  assert.throws(() => stack.faults.set(killing('before')), /rules\[0\].*no caller is attached/);
  t.after(stack.faults.attachCaller({ kill: async () => {} }));
  assert.throws(() => stack.faults.attachCaller({ kill: async () => {} }), /already attached/);
});

function client(t: TestContext): Firestore {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const firestore = new Firestore({ projectId: 'demo-project', host: stack.addresses.firestore, ssl: false });
  t.after(() => firestore.terminate());
  return firestore;
}

test("the onCall hook chooses a fault for each call and gets the call's status even if the reply is lost", async (t) => {
  const seen: string[] = [];
  t.after(
    stack.faults.attachCaller({
      kill: async () => {},
      onCall: async ({ method }) => ({
        action: seen.length === 0 ? { type: 'lose-reply' } : undefined,
        applied: (status) => void seen.push(`${method} ${status}`),
      }),
    }),
  );
  await assert.rejects(client(t).doc('orders/one').create({ total: 5 }), { code: 6 });
  assert.deepEqual(seen, ['Commit OK', 'Commit ALREADY_EXISTS']);
  assert.deepEqual(stack.documents(), { 'orders/one': { total: 5 } });
});
