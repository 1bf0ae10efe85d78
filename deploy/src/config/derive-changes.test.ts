import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';
import { deriveTopology, describeChangeObstacles } from './index.ts';

const delay = (keys = '') => `functions: { remind: { kind: delay, from: reminders, to: due, ${keys} } }\n`;
const subscriber = (keys: string) => `subscribers: { mail: { topic: reminders, ${keys} } }\n`;
const filterOf = (bytes: number) => `attributes.a = "é${'x'.repeat(bytes - 19)}"`;

function derive(text: string) {
  const config = load(text);
  const subscriptions = deriveTopology(config).changeSubscriptions.map(
    ({ name, source, topic, filter }) => `${name} beside ${source} on ${topic}: ${filter}`,
  );
  return { subscriptions, notes: describeChangeObstacles(config) };
}

test("a consumer of schedules gets a subscription for their changes, with the consumer's topic and filter", () => {
  const beside = (name: string, source: string) =>
    `${name}-schedule-changes beside ${source} on reminders: attributes:scheduleKey`;
  for (const [text, expected] of [
    [delay(), beside('remind', 'remind-push')],
    [delay().replace('delay', 'pipeline'), beside('remind', 'remind-push')],
    [delay(`filter: '${filterOf(227)}'`), `${beside('remind', 'remind-push')} AND (${filterOf(227)})`],
    [subscriber('later: true, subscription: old-mail'), beside('mail', 'old-mail')],
    [subscriber('retry: { after: [1m] }'), beside('mail', 'mail')],
  ])
    assert.deepEqual(derive(text), { subscriptions: [expected], notes: [] });
});

test('a consumer without schedules gets neither that subscription nor a note', () => {
  for (const text of [
    delay().replace('delay', 'dedup'),
    delay('env: { DELAY_LEDGER: "off" }'),
    delay('debounce: { key: attribute:user, wait: 1m, maxWait: 5m }'),
    subscriber('once: true'),
  ])
    assert.deepEqual(derive(`${text}desk: false`), { subscriptions: [], notes: [] });
});

test('a note says why a consumer of schedules cannot have that subscription', () => {
  for (const [text, reason] of [
    [`${delay()}desk: false`, /^While remind is down.*`desk: false`/],
    [subscriber('later: true, existing: true'), /^While mail is down.*`existing`/],
    [delay('select: { scheduleKey: attribute:cart }'), /selects its `scheduleKey`/],
    [delay(`filter: '${filterOf(228)}'`), /more than 227 bytes/],
  ] as const) {
    const { subscriptions, notes } = derive(text);
    assert.deepEqual(subscriptions, []);
    assert.match(notes.join(), reason);
  }
});

test('the name of that subscription is reserved only if the file needs it', async () => {
  const text = `${delay()}subscriptions: { remind-schedule-changes: { topic: due } }\n`;
  await assertProblems(text, /taken by the subscription for the changes to the schedules of remind/);
  assert.deepEqual(derive(`${text}desk: false`).subscriptions, []);
});
