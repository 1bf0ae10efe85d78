/** Each call takes the value of its arguments, so a program can reuse them while the call is still in progress. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Pool } from 'pg';
import { AppJobs } from './app/jobs.ts';
import { silent } from './core/log.ts';
import type { OutgoingMessage } from './core/message.ts';
import { ack } from './core/outcome.ts';
import { checkJobs } from './jobs/job.ts';
import { complete } from './jobs/outcome.ts';
import { rawJson } from './input/json.ts';
import { memoryOutbox } from './outbox/memory/index.ts';
import { outbox } from './outbox/outbox.ts';
import { outgoingOf } from './outbox/rows.ts';
import { outgoing } from './publish/compose-message.ts';
import { memoryCounters } from './sequence/memory.ts';
import { sequencer } from './sequence/sequencer.ts';
import { memoryPublisher, virtualClock } from './testing/index.ts';

type Sent = readonly OutgoingMessage[] | undefined;

const clock = virtualClock();
const ROUTES: Readonly<Record<string, (message: OutgoingMessage) => Promise<Sent>>> = {
  outgoing: async ({ topic, ...parts }) => [outgoing(topic, parts)],
  ack: async (message) => Reflect.get(ack('handled', [message]), 'publish'),
  complete: async (message) => Reflect.get(complete({ publish: [message] }), 'publish'),
  sequencer: async (message) => [await sequencer(memoryCounters()).number('key', message)],
  async memoryPublisher(message) {
    const publisher = memoryPublisher();
    await publisher.publish(message);
    return publisher.published;
  },
};

const aMessage = () => ({ topic: 'levels', data: Buffer.from('10'), attributes: { lamp: 'desk' } });

function overwrite(message: ReturnType<typeof aMessage>): void {
  message.data.write('99');
  message.attributes.lamp = 'hall';
}

const contentOf = (sent: Sent) => sent?.map(({ data, attributes }) => [String(data), attributes['lamp']]);

for (const [name, send] of Object.entries(ROUTES)) {
  test(`${name} takes the bytes and the attributes at the call`, async () => {
    const message = aMessage();
    const sending = send(message);
    overwrite(message);
    assert.deepEqual(contentOf(await sending), [['10', 'desk']]);
  });
}

test("the outbox's send takes the bytes and the attributes at the call", async () => {
  const store = memoryOutbox({ clock });
  const message = aMessage();
  await store.transact((transaction) => {
    const sending = outbox(store).send(transaction, message);
    overwrite(message);
    return sending;
  });
  assert.deepEqual(contentOf(store.rows().map(({ row }) => outgoingOf(row))), [['10', 'desk']]);
});

test('a job has the payload and the start time of its call', () => {
  const job = { role: 'lamps', kind: 'dim', payload: { levels: [10] }, at: new Date(1_000) };
  const expected = structuredClone(job);
  const [checkedJob] = checkJobs([job]);
  const outcome = complete({ enqueue: [job] });
  job.payload.levels.push(99);
  job.at.setTime(2_000);
  assert.deepEqual(checkedJob?.payload, expected.payload);
  assert.deepEqual(Reflect.get(outcome, 'enqueue'), [expected]);
});

test("an app's job keeps the start time of its call until its transaction writes it", async () => {
  const appJobs = new AppJobs({ pool: () => new Pool() } as never, { log: silent, closeTimeout: '1s' });
  const at = new Date(1_000);
  const job = await appJobs.compose('dim', null, undefined, { at });
  at.setTime(2_000);
  assert.deepEqual(job.at, new Date(1_000));
});

test('the copy of a payload keeps the digits of a number that a job has received raw', () => {
  const payload = [rawJson('9007199254740993'), rawJson('0.12345678901234567891'), 0.1 + 0.2] as never;
  const [job] = checkJobs([{ role: 'lamps', kind: 'dim', payload }]);
  assert.equal(JSON.stringify(job?.payload), JSON.stringify(payload));
});
