import assert from 'node:assert/strict';
import { test } from 'node:test';
import { contextFor } from '../core/context.ts';
import { silent } from '../core/log.ts';
import type { Attributes } from '../core/message.ts';
import { aMessage, memoryLog } from '../fixtures/deliveries.ts';
import { virtualClock } from '../testing/index.ts';
import { withHandlerScope } from './handler-scope.ts';
import { composeMessage, type PublishOptions } from './publish.ts';

const SUBSCRIBER = { once: true, inbox: false, topic: 'own', returnSubscription: 'return' };
const NUMBERED = { dedupId: 'order-1', sequence: '3', sequenceKey: 'a', sequenceEpoch: 'e' };
const TRACED = { ...NUMBERED, googclient_traceparent: 't' };
const OCCURRENCE_ID = `${'a'.repeat(43)}/2030-01-01T09:00:00.000Z`;
const DAILY = { scheduleKey: 'k', scheduleCron: '0 9 * * *' };
const clock = virtualClock();

type Call = PublishOptions & Readonly<{ topic?: string; transaction?: object }>;

/** Runs a handler that passes its attributes to each call, with a different body. */
async function copyInto(attributes: Attributes, ...calls: readonly Call[]) {
  await clock.advance(60_000);
  const log = memoryLog();
  const sent: Attributes[] = [];
  const handler = async (): Promise<void> => {
    for (const [body, { topic = 'lines', ...options }] of calls.entries())
      sent.push((await composeMessage(topic, body, { attributes, ...options }, clock, silent)).attributes);
  };
  const message = { ...aMessage('1'), attributes, orderingKey: 'o' };
  await withHandlerScope(
    handler,
    SUBSCRIBER,
    'shop',
  )(message, contextFor(clock, { consumer: 'copying', log }));
  return { sent, warnings: log.lines.map(({ fields }) => fields['reason']), log };
}

const CASES: readonly (readonly [string, Attributes, readonly Call[], readonly Attributes[]])[] = [
  [
    "a new ID replaces a publisher's ID",
    { dedupId: 'a', tenant: 'n' },
    [{ dedupId: 'b' }],
    [{ dedupId: 'b', tenant: 'n' }],
  ],
  [
    "a new end replaces an occurrence's end",
    { dedupId: OCCURRENCE_ID, scheduleUntil: '2030-01-01' },
    [{ ...DAILY, scheduleUntil: '2031-01-01' }],
    [{ ...DAILY, scheduleUntil: '2031-01-01' }],
  ],
  ['a new ID drops the copied number', NUMBERED, [{ dedupId: 'b' }], [{ dedupId: 'b' }]],
  [
    'a reminder leaves the ID and the number to a later forward',
    NUMBERED,
    [{ delay: 5 }, {}],
    [{ delay: '5' }, NUMBERED],
  ],
  [
    'a new number keeps the copied stream without its epoch',
    NUMBERED,
    [{ sequence: 9 }],
    [{ sequence: '9', sequenceKey: 'a' }],
  ],
  [
    'a sequenceKey in a transaction leaves the number to the outbox',
    NUMBERED,
    [{ sequenceKey: 'a', transaction: {} }],
    [{}],
  ],
  [
    'a sequenceKey in a transaction drops a copied delay',
    { delay: '5' },
    [{ sequenceKey: 'a', transaction: {} }],
    [{}],
  ],
  ['a number without its ordering key is dropped', { sequence: '3' }, [{}], [{}]],
  ["a forward loses only Google's attribute", TRACED, [{}], [NUMBERED]],
  ['only the first part of a split keeps the ID and the number', TRACED, [{}, {}], [NUMBERED, {}]],
  ['a requeue keeps neither the ID nor the number', TRACED, [{ topic: 'own' }], [{}]],
  [
    'a new schedule drops a copied cancel',
    { scheduleKey: 'a', cancel: 'true' },
    [{ scheduleKey: 'b' }],
    [{ scheduleKey: 'b' }],
  ],
];

for (const [title, attributes, calls, expected] of CASES) {
  test(title, async () => {
    const { sent, warnings } = await copyInto(attributes, ...calls);
    const dropsNumber = expected.some(({ sequence }) => sequence !== attributes['sequence']);
    assert.deepEqual([sent, warnings], [expected, dropsNumber ? ['droppedSequence'] : []]);
  });
}

test('the warning names message.ownAttributes', async () => {
  const { log } = await copyInto(NUMBERED, { delay: 5 });
  assert.match(JSON.stringify(log.lines), /message\.ownAttributes/);
});

test("a call still fails for the user's own attributes and options", async () => {
  await assert.rejects(copyInto({ ...TRACED, note: 'x'.repeat(1_025) }, {}), { code: 'LIMIT_EXCEEDED' });
  await assert.rejects(copyInto({ delay: 'minor' }, {}), /minor/);
  await assert.rejects(copyInto(NUMBERED, { attributes: { dedupId: 'a' }, dedupId: 'b' }), /given twice/);
  await assert.rejects(copyInto(NUMBERED, { sequenceKey: 'b' }), /sequenceKey without a sequence/);
});
