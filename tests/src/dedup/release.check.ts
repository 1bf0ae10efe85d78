/** A healthy message costs the functions `dedup` and `pipeline` the same calls as in 0.14.0. It needs the Git history. */
import assert from 'node:assert/strict';
import { mkdirSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { silent } from '#shared/core/log.ts';
import type { Handler } from '#shared/core/handler.ts';
import type { Attributes } from '#shared/core/message.ts';
import type * as Receive from '#shared/receive/index.ts';
import type * as Claims from '#shared/dedup/document-claims.ts';
import { memoryDocuments } from '#shared/dedup/memory.ts';
import { memoryStreams } from '#shared/order/memory.ts';
import { memoryPayloads } from '#shared/payload/memory.ts';
import { memoryLedger } from '#shared/schedules/memory.ts';
import { memoryTasks } from '#shared/tasks/memory.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { commitOf } from '../support/release-table.ts';
import { checkOutRelease } from '../support/releases.ts';

const THIS_TREE = resolve(import.meta.dirname, '../../..');
const RELEASED = checkOutRelease(commitOf('0.14.0'), ['shared', 'functions']);
// Without this link, the release's functions would import this tree's library.
mkdirSync(join(RELEASED, 'node_modules'));
symlinkSync(join(RELEASED, 'shared'), join(RELEASED, 'node_modules/pubsub-guarantees'), 'junction');

type Functions = Readonly<{
  readConfig(environment: object, name: string): unknown;
  createPipeline(config: unknown, ports: object): Promise<{ handler: Handler }>;
}>;

const ENVIRONMENT = {
  GOOGLE_CLOUD_PROJECT: 'p',
  TARGET_TOPIC: 'out',
  DEAD_LETTER_TOPIC: 'dead-letters',
  SOURCE_TOPIC: 'source',
  SOURCE_SUBSCRIPTION: 'billing',
  RETURN_TOPIC: 'return',
  RETURN_SUBSCRIPTION: 'return',
  DELAY_QUEUE: 'later',
  TASKS_LOCATION: 'us-central1',
};

/** Delivers one message to a function of the tree at `root`, and returns every call to a port with its arguments. */
async function recordCalls(root: string, name: string, variables: object, attributes: Attributes) {
  const load = <Module>(file: string) => import(join(root, file)) as Promise<Module>;
  const { readConfig } = await load<Functions>('functions/src/config/index.ts');
  const { createPipeline } = await load<Functions>('functions/src/pipelines.ts');
  const { documentClaims } = await load<typeof Claims>('shared/src/dedup/document-claims.ts');
  const { deliver } = await load<typeof Receive>('shared/src/receive/index.ts');
  const clock = virtualClock();
  const calls: string[] = [];
  const recorded = <Port extends object>(portName: string, port: Port): Port =>
    new Proxy(port, {
      get(target, key) {
        const member: unknown = Reflect.get(target, key);
        if (typeof member !== 'function') return member;
        return (...args: unknown[]): unknown => {
          // The owner of a lease and the ID of a commit are random.
          const text = JSON.stringify(args).replaceAll(/"(owner|commit)":"[^"]+"/g, '"$1":""');
          calls.push(`${portName}.${String(key)} ${text}`);
          return member(...args);
        };
      },
    });
  const { handler } = await createPipeline(readConfig({ ...ENVIRONMENT, ...variables }, name), {
    clock,
    log: silent,
    publisher: recorded('publisher', memoryPublisher()),
    claims: documentClaims(recorded('claims', memoryDocuments({ clock })), clock, 5_000),
    tasks: recorded('tasks', memoryTasks({ clock })),
    streams: recorded('streams', memoryStreams({ clock })),
    ledger: recorded('ledger', memoryLedger({ clock })),
    payloads: recorded('payloads', memoryPayloads({ clock })),
    subscriptionWindows: async () => undefined,
    evictionPolicy: Promise.resolve(undefined),
  });
  const message = {
    id: '1',
    data: Buffer.from('{"id":"order-7"}'),
    attributes,
    publishTime: new Date(clock.now()),
    subscription: 'projects/p/subscriptions/billing',
  };
  await clock.until(
    deliver(handler, message, { consumer: 'billing', clock, log: silent, handlerTimeout: '60s' }),
  );
  await clock.advance(60_000);
  return calls;
}

const SELECTOR = { SELECT_DEDUP_ID: 'body:/id' };
const FORWARDED = /^publisher\.publish .*topics\/out/;

for (const [name, subject, variables, attributes, expectedCall] of [
  ['dedup', 'a message with a dedupId', {}, { dedupId: 'a' }, FORWARDED],
  ['dedup', 'a message without a dedupId', {}, {}, FORWARDED],
  ['dedup', 'a message with a selected ID', SELECTOR, {}, FORWARDED],
  ['pipeline', 'a message with a dedupId', {}, { dedupId: 'a' }, FORWARDED],
  ['pipeline', 'a message with a selected ID', SELECTOR, {}, FORWARDED],
  ['pipeline', 'a numbered message', {}, { sequenceKey: 'k', sequence: '1' }, FORWARDED],
  ['pipeline', 'a delayed message with a selected ID', SELECTOR, { delay: '1h' }, /^tasks\.create /],
] as const) {
  test(`${name} makes the same calls for ${subject} as in 0.14.0`, async () => {
    const calls = await recordCalls(THIS_TREE, name, variables, attributes);
    assert.equal(calls.filter((call) => expectedCall.test(call)).length, 1, calls.join('\n'));
    assert.deepEqual(calls, await recordCalls(RELEASED, name, variables, attributes));
  });
}
