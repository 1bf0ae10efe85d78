/**
 * Lets a worker and its operator handle dead letters while `orders-dead-letters` keeps a second copy of each. That
 * subscription then starts to push to this tree's worker, as it does in an upgrade or if a team removes `desk: false`.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { until } from 'pubsub-guarantees-emulator';
import { startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { folder } from '../../../emulator/src/stack/cli-fixture.ts';
import { systemClock } from '#shared/core/clock.ts';
import { contextFor } from '#shared/core/context.ts';
import { silent } from '#shared/core/log.ts';
import type { sweepPlans } from '#shared/desk/actions/plan-engine.ts';
import type { PlanReport } from '#shared/desk/actions/plan-report.ts';
import type { openDesk } from '#shared/desk/firestore.ts';
import type * as DeskModule from '#shared/desk/index.ts';

/** The code that writes the records before the copies arrive. */
export type DeskCode = Pick<typeof DeskModule, 'keepDeadLetters' | 'parseDescription' | 'perform'> &
  Readonly<{ openDesk: typeof openDesk; sweepPlans: typeof sweepPlans }>;

type WireMessage = Readonly<{
  messageId: string;
  data: string;
  attributes: Readonly<Record<string, string>>;
  publishTime: string;
}>;

const CONFIG = 'functions: { orders: { kind: dedup, from: orders, to: unique } }';
const DEAD_LETTERS = 'orders-dead-letters';
const ACTOR = { name: 'editor', how: 'test', role: 'editor' } as const;
/** More than a record lists in `copies`. */
const MANY_FAILURES = 12;
const FAILURES_BY_KEY = {
  open: 1,
  retried: 1,
  discarded: 1,
  erased: 2,
  'often-open': MANY_FAILURES,
  'often-discarded': MANY_FAILURES,
};

export async function checkLateCopies(t: TestContext, code: DeskCode): Promise<void> {
  const file = folder(t)('shop.yaml');
  const load = (text: string) => (writeFileSync(file, text), loadConfig(file));
  const stack = await startDevStack(load(`${CONFIG}\ndesk: false`), { portBase: 0, log() {}, services: {} });
  Object.assign(process.env, stack.environment, { METADATA_SERVER_DETECTION: 'none' });
  const { control, project: projectId } = stack.addresses;
  const description = code.parseDescription(await (await fetch(`${control}/guarantees.json`)).text());
  const clock = { ...systemClock(), now: stack.clock.now };
  const desk = code.openDesk(description, { environment: process.env, clock, log: silent });
  const firestore = new Firestore({ projectId, databaseId: 'pubsub-guarantees' });
  t.after(async () => {
    await Promise.all([desk.close(), firestore.terminate()]);
    await stack.close();
  });

  async function call(method: string, path: string, body: object) {
    const url = path.startsWith('/') ? control + path : `${control}/v1/projects/${projectId}/${path}`;
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
    const text = await response.text();
    assert.ok(response.ok, text);
    return JSON.parse(text || '{}') as Readonly<{ receivedMessages?: readonly { message: WireMessage }[] }>;
  }
  const fail = (key: string) =>
    call('POST', `topics/${DEAD_LETTERS}:publish`, {
      messages: [{ data: btoa(key), attributes: { dedupId: key, originPublishTime: startedAt } }],
    });
  async function run(action: string, key: string): Promise<void> {
    const { id } = (await code.perform(desk, ACTOR, action, { key })).result as PlanReport;
    await code.perform(desk, ACTOR, 'plans apply', { id, reason: 'test' });
    await code.sweepPlans(desk, { deadline: Infinity, signal: t.signal });
  }
  const readRecords = async () =>
    (await firestore.collection('pubsub-guarantees-dead-letters').get()).docs
      .map((document) => JSON.parse(document.get('json')) as Readonly<Record<string, string | number>>)
      .map(({ key, state, attempts }) => `${key} ${state} ${attempts}`)
      .toSorted();
  const isEmpty = (): boolean =>
    stack.looks.pubsub?.waiting(`projects/${projectId}/subscriptions/${DEAD_LETTERS}`, 1).length === 0;

  const startedAt = new Date(clock.now()).toISOString();
  await call('POST', `subscriptions/${DEAD_LETTERS}-desk:modifyPushConfig`, { pushConfig: {} });
  const storedMessages: WireMessage[] = [];
  async function failAndStore(key: string): Promise<void> {
    await fail(key);
    const { receivedMessages = [] } = await call('POST', `subscriptions/${DEAD_LETTERS}-desk:pull`, {
      maxMessages: 1,
    });
    for (const { message } of receivedMessages) {
      const { messageId: id, data, attributes, publishTime } = message;
      await code.keepDeadLetters(desk)(
        { id, data: Buffer.from(data, 'base64'), attributes, publishTime: new Date(publishTime) },
        contextFor(clock, { consumer: 'orders', log: silent }),
      );
      storedMessages.push(message);
    }
  }
  for (const [key, count] of Object.entries(FAILURES_BY_KEY))
    for (let index = 0; index < count; index += 1) await failAndStore(key);
  await run('dead-letters relaunch', 'retried');
  await run('dead-letters discard', 'discarded');
  await run('dead-letters discard', 'often-discarded');
  await run('dead-letters erase', 'erased');
  await fail('unstored');
  await stack.clock.advance(30 * 86_400_000);

  await (await stack.prepareReload(load(CONFIG)))();
  await until(isEmpty, 'the worker has received every copy', 50);
  // The earlier subscription's pushes can still be in flight.
  for (const message of storedMessages)
    await call('POST', '/desk/dead-letters?consumer=orders', { message, subscription: 'earlier' });
  const expectedRecords = [
    'discarded discarded 1',
    `often-discarded discarded ${MANY_FAILURES}`,
    `often-open open ${MANY_FAILURES}`,
    'open open 1',
    'retried settled 1',
    'unstored open 1',
  ];
  assert.deepEqual(await readRecords(), expectedRecords);

  for (const key of ['erased', 'often-discarded']) await fail(key);
  await until(isEmpty, 'the worker has received the new failures', 50);
  assert.deepEqual(
    (await readRecords()).filter((record) => !expectedRecords.includes(record)),
    ['erased open 1', `often-discarded open ${MANY_FAILURES + 1}`],
    'a new failure must be stored',
  );
}
