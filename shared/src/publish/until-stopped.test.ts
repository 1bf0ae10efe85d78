import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import type { OutgoingMessage } from '../core/message.ts';
import { untilStopped } from './until-stopped.ts';

const message: OutgoingMessage = { topic: 'projects/p/topics/t', data: new Uint8Array(), attributes: {} };

test('untilStopped passes on the result or error of the wrapped publisher', async () => {
  const { signal } = new AbortController();
  assert.equal(await untilStopped({ publish: async () => '7' }, signal).publish(message), '7');
  const refuses = untilStopped({ publish: async () => Promise.reject(new Error('no')) }, signal);
  await assert.rejects(refuses.publish(message), /no/);
});

test('untilStopped rejects pending and new publishes with PUBLISH_STOPPED after the signal aborts', async () => {
  const end = new AbortController();
  let calls = 0;
  const publisher = untilStopped(
    {
      publish: () => {
        calls += 1;
        return new Promise(() => undefined);
      },
    },
    end.signal,
  );
  const waits = publisher.publish(message);
  end.abort();
  await assert.rejects(waits, { code: 'PUBLISH_STOPPED' });
  await assert.rejects(publisher.publish(message), { code: 'PUBLISH_STOPPED' });
  assert.equal(calls, 1);
});

test('untilStopped rejects a publish that is confirmed in the same tick as the abort', async () => {
  const end = new AbortController();
  const confirmation = Promise.withResolvers<string>();
  const pending = untilStopped({ publish: () => confirmation.promise }, end.signal).publish(message);
  confirmation.resolve('7');
  end.abort();
  await assert.rejects(pending, { code: 'PUBLISH_STOPPED' });
});

test('untilStopped rejects if the wrapped publisher aborts the signal before it returns', async () => {
  const end = new AbortController();
  const publish = async () => {
    end.abort();
    return '7';
  };
  await assert.rejects(untilStopped({ publish }, end.signal).publish(message), { code: 'PUBLISH_STOPPED' });
});

test('untilStopped turns a synchronous throw into a rejection, and leaves no listener', async () => {
  const { signal } = new AbortController();
  const publish = () => {
    throw new Error('closed');
  };
  await assert.rejects(untilStopped({ publish }, signal).publish(message), /closed/);
  assert.equal(getEventListeners(signal, 'abort').length, 0);
});
