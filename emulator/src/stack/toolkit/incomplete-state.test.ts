/** A state of an earlier release or of another config can lack resources of the stack that loads it. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { startToolkit, type Toolkit } from './toolkit.ts';

let toolkit: Toolkit;
before(async () => {
  toolkit = await startToolkit({ log: () => {} });
});
beforeEach(() => toolkit.reset());
after(() => toolkit?.close());

type Reply = Readonly<{ receivedMessages?: readonly object[]; pushConfig?: { pushEndpoint?: string } }>;

async function call(method: string, path: string, body?: object, { addresses } = toolkit): Promise<Reply> {
  const url = `${addresses.control}/v1/projects/${addresses.project}/${path}`;
  const response = await fetch(url, { method, ...(body && { body: JSON.stringify(body) }) });
  assert.equal(response.status, 200, await response.clone().text());
  return (await response.json()) as Reply;
}

const remove = async (...paths: readonly string[]): Promise<void> => {
  for (const path of paths) await call('DELETE', path);
};
const pause = (id: string) => call('POST', `subscriptions/${id}:modifyPushConfig`, { pushConfig: {} });
const isPushing = async (id: string, stack = toolkit): Promise<boolean> =>
  Boolean((await call('GET', `subscriptions/${id}`, undefined, stack)).pushConfig?.pushEndpoint);

const RETURN = ['subscriptions/pipeline-return-sub', 'topics/pipeline-return'] as const;

async function assertReminderArrives(): Promise<void> {
  const messages = [{ data: btoa('reminder'), attributes: { delay: '1m' } }];
  await call('POST', 'topics/pipeline-in:publish', { messages });
  await toolkit.clock.advance(600_000);
  const request = { maxMessages: 10, returnImmediately: true };
  const { receivedMessages } = await call('POST', 'subscriptions/pipeline-out-sub:pull', request);
  assert.equal(receivedMessages?.length, 1);
}

for (const [subject, paths] of [
  ['the return topic and its subscription, as in 0.16.0', RETURN],
  ['a subscription', [RETURN[0]]],
  ["a subscription's topic", [RETURN[1]]],
] as const) {
  test(`a delayed message arrives after the load of a state without ${subject}`, async () => {
    await remove(...paths);
    await toolkit.load(toolkit.save());
    await assertReminderArrives();
  });
}

test('a delayed message arrives after the load of a state without queues', async () => {
  const saved = toolkit.save();
  await toolkit.load({ ...saved, tasks: { ...saved.tasks, queues: [] } });
  await assertReminderArrives();
});

test('a load that creates a resource resumes no push to a function or to Desk', async () => {
  const paused = ['dedup-in-sub', 'dead-letters-sub'];
  for (const id of paused) await pause(id);
  await remove(...RETURN);
  await toolkit.load(toolkit.save());
  const pushing = await Promise.all([...paused, 'pipeline-return-sub'].map((id) => isPushing(id)));
  assert.deepEqual(pushing, [false, false, true]);
});

test("a function's push stays paused if a stack starts from a state without `pausedPushes`", async (t) => {
  await pause('dedup-in-sub');
  await remove(...RETURN);
  const { pausedPushes: _, ...state } = toolkit.save();
  const other = await startToolkit({ state, log: () => {} });
  t.after(() => other.close());
  const pushing = await Promise.all(
    ['dedup-in-sub', 'pipeline-return-sub'].map((id) => isPushing(id, other)),
  );
  assert.deepEqual(pushing, [false, true]);
});

test('a subscription gets its endpoint if the saving stack did not run its function', async () => {
  await pause('dedup-in-sub');
  await remove(...RETURN);
  const { pausedPushes: _, ...state } = toolkit.save();
  await toolkit.load({ ...state, functions: {} });
  assert.equal(await isPushing('dedup-in-sub'), true);
});

test('a state without a paused push has no field that 0.17.0 would reject', () => {
  assert.equal('pausedPushes' in toolkit.save(), false);
});
