/**
 * The desk on a running toolkit: over HTTP. What needs a browser is in `../browser`.
 */
import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { startToolkit, type Toolkit, until } from 'pubsub-guarantees-emulator';

const DAY_MS = 86_400_000;

let toolkit: Toolkit;

before(async () => {
  toolkit = await startToolkit({ outcomes: true });
});
after(async () => {
  await toolkit.close();
});
beforeEach(() => toolkit.reset());

const urlOf = (path: string): string => `${toolkit.addresses.control}${path}`;
const read = async (path: string): Promise<string> => (await fetch(urlOf(path))).text();
const send = async (path: string, fields: Readonly<Record<string, string>>): Promise<string> =>
  (await fetch(urlOf(path), { method: 'POST', body: new URLSearchParams(fields) })).text();
const topic = (id: string): string => `projects/demo-project/topics/${id}`;

async function shows(path: string, what: RegExp): Promise<string> {
  let text = '';
  await until(
    async () => {
      text = await read(path);
      return what.test(text);
    },
    () => `${path} shows ${what}; it is ${text}`,
    50,
  );
  return text;
}

test('a delayed message waits, the clock is moved to its time, and it arrives', async () => {
  await send('/desk/publish', { topic: topic('delay-in'), data: 'remind me', attributes: 'delay=3888000' });
  const waits = await shows('/desk/', /in 4[45] days[\s\S]*remind me/);
  const [, at = ''] = /name="at" value="(\d+)"/.exec(waits) ?? [];
  const moved = await send('/desk/clock/to', { at });
  assert.match(moved, /The clock was moved by 4[45] days/);
  await shows('/desk/subscriptions/demo-project/delay-out-sub', /ready, published[\s\S]*remind me/);
  await shows('/desk/', /delay-in-sub<\/a>[\s\S]*acknowledged by its endpoint/);
  assert.ok(toolkit.clock.now() >= Date.now() + 44 * DAY_MS);
});

test('a duplicate, a message ahead of its turn and a stale one are lines of the log', async () => {
  const twice = { topic: topic('dedup-in'), data: 'pay', attributes: 'dedupId=order-1', copies: '2' };
  await send('/desk/publish', twice);
  await shows('/desk/log', /a duplicate: acknowledged without a run/);
  const numbered = (sequence: number) => ({
    topic: topic('fifo-in'),
    data: `number ${sequence}`,
    attributes: `sequenceKey=customer-7\nsequence=${sequence}`,
  });
  await send('/desk/publish', numbered(2));
  await shows('/desk/log', /ahead of its turn: held/);
  await shows('/desk/streams', /customer-7[\s\S]*waits<\/strong> for number 1/);
  await send('/desk/publish', numbered(1));
  await shows('/desk/streams', /customer-7[\s\S]*up to date/);
  await send('/desk/publish', numbered(1));
  await shows('/desk/log', /stale: acknowledged without a run/);
  const arrived = await read('/desk/subscriptions/demo-project/dedup-out-sub');
  assert.match(arrived, /1 waiting, 0 in flight/);
});

test('a schedule is listed by its key, and is replaced', async () => {
  const call = (seconds: number) => ({
    topic: topic('delay-in'),
    data: 'the call',
    attributes: `delay=${seconds}\nscheduleKey=call-7`,
  });
  await send('/desk/publish', call(3_600));
  await shows('/desk/waiting', /call-7[\s\S]*scheduled/);
  await send('/desk/publish', call(7_200));
  await shows('/desk/waiting', /in 1 hour [45]\d minutes[\s\S]*call-7[\s\S]*scheduled/);
  await shows('/desk/documents', /pubsub-guarantees-schedules/);
});

test('looking at every page fires no fault, counts no call and takes no message', async () => {
  await send('/desk/publish', { topic: topic('dedup-out'), data: 'waits here' });
  await shows('/desk/', /waits here/);
  toolkit.faults.set({
    seed: 1,
    rules: [{ service: 'pubsub', method: '*', action: { type: 'fail' } }],
  });
  for (const path of ['/', '/topics', '/waiting', '/streams', '/documents', '/faults', '/log']) {
    assert.equal((await fetch(urlOf(`/desk${path}`))).status, 200);
  }
  const page = await read('/desk/subscriptions/demo-project/dedup-out-sub');
  assert.match(page, /ready, published/);
  assert.deepEqual(toolkit.faults.log(), []);
});

// Last, because it starts the sweep of plans, whose calls a plan of faults would count.
test('the first page shows a moved schedule at its new time, and marks its old task', async () => {
  await send('/desk/publish', {
    topic: topic('delay-in'),
    data: 'the visit',
    attributes: 'delay=3600\nscheduleKey=visit',
  });
  await shows('/desk/waiting', /visit[\s\S]*>scheduled/);
  assert.doesNotMatch(await read('/desk/'), /an old task/);
  const draft = await send('/desk/schedules/move', { consumer: 'delay', keys: 'visit', by: '3d' });
  await send('/desk/plans/apply', { id: /name="id" value="(\w+)"/.exec(draft)![1]!, reason: 'a holiday' });
  await shows(
    '/desk/',
    /an old task that delivers nothing[\s\S]*in 3 days(?![\s\S]*an old task)[\s\S]*the visit/,
  );
});
