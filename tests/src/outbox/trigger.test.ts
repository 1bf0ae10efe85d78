/**
 * Tests the outbox trigger on the local stack with rows from a crashed writer. Events are delivered, lost or
 * duplicated. No relay loop runs, and a test sweeps only explicitly.
 */
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, before, suite, test } from 'node:test';
import type { Firestore } from '@google-cloud/firestore';
import { type Stack, startStack, until } from 'pubsub-guarantees-emulator';
import { TransientError } from '#shared/core/errors.ts';
import { silent } from '#shared/core/log.ts';
import type { OutgoingMessage } from '#shared/core/message.ts';
import { firestoreOutbox } from '#shared/outbox/firestore/index.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { type Relay, relay } from '#shared/outbox/relay.ts';
import { outboxTrigger } from '#shared/outbox/trigger.ts';
import { clientOf } from '../support/firestore-servers.ts';
import type { DyingTask } from './dying-writer.ts';
import { message } from './world.ts';

const ROWS = 'rows';
const STREAMS = 'streams';

suite('a trigger on the outbox publishes rows, even if its events are duplicated or redelivered', () => {
  let stack: Stack<'firestore'>;
  let firestore: Firestore;
  let relayed: Relay;
  const outcomes: string[] = [];
  const published: string[] = [];
  let isDown = false;
  const publisher = {
    async publish({ data }: OutgoingMessage) {
      if (isDown) throw new TransientError('PUBSUB_UNAVAILABLE', 'down');
      return String(published.push(Buffer.from(data).toString()));
    },
  };
  const texts = (): string[] => published.splice(0);

  const endpoint = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    void bodyOf(request)
      .then((rawBody) => created({ headers: request.headers, rawBody }))
      .catch((error: unknown) => String(error))
      .then((outcome) => {
        outcomes.push(outcome);
        response.writeHead(outcome === 'sent' || outcome === 'left' ? 204 : 503).end();
      });
  });
  let created: ReturnType<typeof outboxTrigger>;

  before(async () => {
    await new Promise<void>((resolve) => endpoint.listen(0, '127.0.0.1', resolve));
    const url = `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}/outbox`;
    stack = await startStack({ services: ['firestore'], triggers: [{ collection: ROWS, url }] });
    // With the clock frozen, an unacknowledged event is redelivered only when a test advances it.
    stack.clock.freeze();
    firestore = clientOf(stack.addresses.firestore);
    const store = firestoreOutbox(firestore, { rows: ROWS, streams: STREAMS });
    relayed = relay(store, publisher, { log: silent });
    created = outboxTrigger(relayed, { rows: ROWS });
  });
  after(async () => {
    await firestore?.terminate();
    await stack?.close();
    endpoint.close();
    endpoint.closeAllConnections();
  });

  /** Simulates a writer that commits a row, holds its lease and never publishes it. */
  const commitAndDie = async (text: string, sequenceKey?: string): Promise<void> => {
    const box = outbox(firestoreOutbox(firestore, { rows: ROWS, streams: STREAMS }), { relay: relayed });
    await firestore.runTransaction(async (transaction) =>
      (await box.reserve(transaction, sequenceKey === undefined ? {} : { sequenceKey })).add(message(text)),
    );
  };
  const answers = async (count: number): Promise<string[]> => {
    await until(() => outcomes.length >= count);
    return outcomes.splice(0).toSorted();
  };

  test("the trigger publishes a crashed writer's rows in order, without a sweep", async () => {
    const task: DyingTask = { firestore: stack.addresses.firestore, rows: ROWS, streams: STREAMS };
    const writer = fork(new URL('./dying-writer.ts', import.meta.url), [JSON.stringify(task)], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    const [, signal] = await once(writer, 'exit');
    assert.equal(signal, 'SIGKILL');
    // One event for each row: three in a stream, one unordered, and a group of two from an inbox delivery.
    const found = await answers(6);
    assert.deepEqual(new Set(found), new Set(['left', 'sent']));
    const all = texts();
    assert.deepEqual(all.toSorted(), ['1', '2', '3', 'loose', 'reply 1', 'reply 2']);
    assert.deepEqual(
      all.filter((text) => /^\d$/.test(text)),
      ['1', '2', '3'],
    );
    assert.deepEqual(
      all.filter((text) => text.startsWith('reply')),
      ['reply 1', 'reply 2'],
    );
  });

  test('the sweep publishes a row whose trigger event was lost, after its writer’s lease has expired', async () => {
    stack.faults.set({ rules: [{ service: 'firestore', method: 'trigger', action: { type: 'lose' } }] });
    await commitAndDie('a');
    await until(() => stack.faults.log().length === 1);
    stack.faults.clear();
    assert.deepEqual([texts(), outcomes.length], [[], 0]);
    await stack.clock.advance(31_000);
    const swept = await relayed.sweep({ signal: new AbortController().signal });
    assert.deepEqual([texts(), swept.done], [['a'], 1]);
  });

  test('a duplicated trigger event publishes its row once', async () => {
    stack.faults.set({ rules: [{ service: 'firestore', method: 'trigger', action: { type: 'duplicate' } }] });
    await commitAndDie('a');
    assert.deepEqual(await answers(2), ['left', 'sent']);
    await commitAndDie('b', 'k');
    const both = await answers(2);
    stack.faults.clear();
    assert.ok(both.includes('sent'), both.join());
    assert.deepEqual(texts(), ['a', 'b']);
  });

  test('an event that is redelivered after a lost response does not publish its row again', async () => {
    const lost = { service: 'firestore', method: 'trigger', nth: 1, action: { type: 'lose-reply' } };
    stack.faults.set({ rules: [lost] });
    await commitAndDie('a');
    assert.deepEqual(await answers(1), ['sent']);
    await stack.clock.advance(10_000);
    assert.deepEqual(await answers(1), ['left']);
    stack.faults.clear();
    assert.deepEqual(texts(), ['a']);
  });

  test('a trigger event whose publish fails is redelivered and then publishes its row', async () => {
    isDown = true;
    await commitAndDie('a');
    assert.deepEqual(await answers(1), ['failed']);
    isDown = false;
    assert.deepEqual(texts(), []);
    await stack.clock.advance(10_000);
    assert.deepEqual(await answers(1), ['sent']);
    assert.deepEqual(texts(), ['a']);
  });
});

async function bodyOf(request: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of request as AsyncIterable<Buffer>) chunks.push(chunk);
  return Buffer.concat(chunks);
}
