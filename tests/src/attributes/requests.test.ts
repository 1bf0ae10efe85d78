/**
 * Sends each guarantee's attributes, right and misspelled and with other teams' attributes, to every kind of consumer.
 * Each message gets what it asked for or is a dead letter, and no correct message is a dead letter.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Attributes } from '#shared/core/message.ts';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { outgoing } from '#shared/publish/compose-message.ts';
import { type Random, randomFrom } from '#shared/testing/engine/random.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { deploy, type Setup } from './deployment.ts';

const MINUTE_MS = 60_000;
const clockAtStart = virtualClock();
const inMinutes = (minutes: number): string =>
  new Date(clockAtStart.now() + minutes * MINUTE_MS).toISOString();

type Guarantee = 'once' | 'later' | 'inOrder';

/** `runs` lists each run as `TEXT@MINUTE`. Each message is published one second after the one before it. */
type Request = Readonly<{
  guarantee?: Guarantee;
  messages: (key: string) => readonly (readonly [text: string, attributes: Attributes])[];
  runs: readonly string[];
}>;

const REQUESTS: Readonly<Record<string, Request>> = {
  nothing: { messages: () => [['a', {}]], runs: ['a@0'] },
  overdue: { messages: () => [['a', { deliverAt: inMinutes(-5) }]], runs: ['a@0'] },
  duplicate: {
    guarantee: 'once',
    messages: (dedupId) => [
      ['a', { dedupId }],
      ['a', { dedupId }],
    ],
    runs: ['a@0'],
  },
  order: {
    guarantee: 'inOrder',
    messages: (sequenceKey) => [
      ['b', { sequenceKey, sequence: '2' }],
      ['a', { sequenceKey, sequence: '1' }],
    ],
    runs: ['a@0', 'b@0'],
  },
  delay: { guarantee: 'later', messages: () => [['a', { delay: '3m' }]], runs: ['a@3'] },
  time: { guarantee: 'later', messages: () => [['a', { deliverAt: inMinutes(3) }]], runs: ['a@3'] },
  replacement: {
    guarantee: 'later',
    messages: (scheduleKey) => [
      ['a', { scheduleKey, delay: '2m' }],
      ['b', { scheduleKey, delay: '3m' }],
    ],
    runs: ['b@3'],
  },
  cancellation: {
    guarantee: 'later',
    messages: (scheduleKey) => [
      ['a', { scheduleKey, delay: '2m' }],
      ['b', { scheduleKey, cancel: '1' }],
    ],
    runs: [],
  },
  recurrence: {
    guarantee: 'later',
    messages: (scheduleKey) => [
      // India is five and a half hours ahead of UTC.
      [
        'a',
        {
          scheduleKey,
          scheduleCron: '32,34 * * * *',
          scheduleTimeZone: 'Asia/Kolkata',
          scheduleUntil: inMinutes(3),
        },
      ],
    ],
    runs: ['a@2'],
  },
};

const separate = (separator: string) => (name: string) =>
  name.replaceAll(/[A-Z]/g, (letter) => separator + letter.toLowerCase());
const MISSPELLERS: readonly ((name: string) => string)[] = [
  separate('_'),
  separate('-'),
  (name) => name.toLowerCase(),
  (name) => separate('_')(name).toUpperCase(),
  (name) => name.charAt(0).toUpperCase() + name.slice(1),
];

/** These ask for nothing beside any request. */
const FOREIGN_ATTRIBUTES: readonly Attributes[] = [
  {},
  { tenant: 'acme', deduplicationId: '7' },
  { Delay: 'minor' },
  { deliver_at: 'front door' },
  { Cancel: 'false' },
  { Sequence: 'ACGT' },
  { dedup_id: '' },
  { schedule_cron: 'nightly' },
];
/** These ask for nothing on a message without a time. */
const FOREIGN_SCHEDULES: readonly Attributes[] = [
  { schedule_cron: '0 3 * * *', schedule_time_zone: 'Europe/Paris', schedule_until: '2031-01-01' },
  { schedule_key: 'night-shift' },
  { scheduleCron: 'nightly' },
  { Cancel: 'true' },
];

function draw(random: Random, request: Request, key: string) {
  const originals = request.messages(key);
  const isCorrect = random.chance(0.3);
  const names = new Set(originals.flatMap(([, attributes]) => Object.keys(attributes)));
  const spellings = new Map(
    [...names].map((name) => [name, isCorrect || random.chance(0.4) ? name : random.pick(MISSPELLERS)(name)]),
  );
  const hasTime = request.guarantee === 'later' || names.has('deliverAt');
  const foreign = { ...random.pick(FOREIGN_ATTRIBUTES), ...(!hasTime && random.pick(FOREIGN_SCHEDULES)) };
  const messages = originals.map(([text, attributes]) => {
    const respelled = Object.entries(attributes).map(([name, value]) => [spellings.get(name), value]);
    return {
      text,
      attributes: { ...foreign, ...Object.fromEntries(respelled) } as Attributes,
      isMisspelled: Object.keys(attributes).some((name) => spellings.get(name) !== name),
    };
  });
  return { key, request, messages };
}

const drawAll = (random: Random) =>
  Object.entries(REQUESTS).flatMap(([name, request]) =>
    Array.from({ length: byDepth(6, 200) }, (_, index) => draw(random, request, `${name}-${index}`)),
  );

const GUARANTEES: readonly Guarantee[] = ['once', 'later', 'inOrder'];
const SUBSETS = Array.from({ length: 8 }, (_, bits) => GUARANTEES.filter((_each, bit) => bits & (2 ** bit)));

const CONSUMERS: readonly (Setup & Readonly<{ applies: readonly Guarantee[]; ignoresDelays?: true }>)[] = [
  { kind: 'function', entry: { kind: 'dedup' }, applies: ['once'] },
  { kind: 'function', entry: { kind: 'delay' }, applies: ['later'] },
  { kind: 'function', entry: { kind: 'fifo' }, applies: ['inOrder'] },
  { kind: 'function', entry: { kind: 'pipeline' }, applies: GUARANTEES },
  { kind: 'function', entry: { kind: 'saga' }, applies: ['once', 'later'] },
  { kind: 'orchestrator', entry: { later: true }, applies: ['once', 'later'] },
  { kind: 'subscriber', entry: { inbox: true }, applies: ['once'] },
  { kind: 'subscriber', entry: { retry: { after: ['1m'] } }, applies: ['later'] },
  { kind: 'subscriber', entry: { once: true, later: false }, applies: ['once'], ignoresDelays: true },
  ...(['subscriber', 'guarded'] as const).flatMap((kind) =>
    SUBSETS.map((applies) => ({
      kind,
      entry: Object.fromEntries(applies.map((name) => [name, true])),
      applies,
    })),
  ),
];

for (const [index, consumer] of CONSUMERS.entries()) {
  const { kind, entry, applies, ignoresDelays = false } = consumer;
  test(`the ${kind} ${JSON.stringify(entry)} applies each request or dead-letters its message`, async () => {
    const { clock, publish, seen } = await deploy(consumer);
    const cases = drawAll(randomFrom(SEED + index));
    for (const position of [0, 1]) {
      for (const { key, request, messages } of cases) {
        const { text, attributes } = messages[position] ?? {};
        // `fifo` requires a number, and drops a copy that has the same one.
        const needsNumber = entry['kind'] === 'fifo' && request.guarantee !== 'inOrder';
        const place = needsNumber && { sequenceKey: `${key} ${text}`, sequence: '1' };
        if (attributes) publish(`${key} ${text}`, { ...attributes, ...place });
      }
      await clock.advance(1_000);
    }
    await clock.advance(5 * MINUTE_MS);

    for (const { key, request, messages } of cases) {
      const { guarantee } = request;
      const isOwn = ({ text }): boolean => text.startsWith(`${key} `);
      const runs = seen.runs
        .filter(isOwn)
        .map(({ text, atMs }) => `${text.at(-1)}@${Math.floor(atMs / MINUTE_MS)}`);
      const deadLetters = seen.deadLetters.filter(isOwn);
      const story = JSON.stringify({ messages, runs, deadLetters });
      const isApplied = guarantee !== undefined && applies.includes(guarantee);
      const isRequired = guarantee === undefined || isApplied || (guarantee === 'later' && !ignoresDelays);

      for (const { text, attributes, isMisspelled } of messages) {
        const isSchedule = 'scheduleKey' in attributes || 'cancel' in attributes;
        const isCorrect =
          guarantee === undefined ||
          (isApplied ? !isMisspelled : guarantee !== 'later' || (ignoresDelays && !isSchedule));
        const isDead = deadLetters.some((letter) => letter.text.endsWith(` ${text}`));
        assert.ok(!isCorrect || !isDead, `a correct message must not be a dead letter: ${story}`);
        if (isDead)
          assert.ok(!runs.some((run) => run.startsWith(text)), `a dead letter must not run: ${story}`);
        if (!isRequired && !isDead) assert.ok(runs.includes(`${text}@0`), `it must run at once: ${story}`);
      }
      if (!isRequired) continue;
      // A schedule keeps its own time if only its cancellation is a dead letter.
      const expectedRuns = [request.runs, ...(key.startsWith('cancellation') ? [['a@2']] : [])];
      if (deadLetters.length === 0) assert.deepEqual(runs, request.runs, story);
      else if (deadLetters.length < messages.length)
        assert.ok(
          expectedRuns.some((expected) => expected.join() === runs.join()),
          story,
        );
    }
    assert.ok(seen.runs.length > 0);
  });
}

test('outgoing rejects exactly the messages that a consumer with every guarantee dead-letters', async () => {
  const { clock, publish, seen } = await deploy({ kind: 'function', entry: { kind: 'pipeline' } });
  const rejectedTexts = [];
  const messages = drawAll(randomFrom(SEED)).flatMap(({ key, messages: drawn }) =>
    drawn.map(({ text, attributes }) => ({ text: `${key} ${text}`, attributes })),
  );
  for (const { text, attributes } of messages) {
    publish(text, attributes);
    try {
      outgoing('orders', { data: text, attributes }, { clock });
    } catch {
      rejectedTexts.push(text);
    }
  }
  await clock.advance(1_000);
  assert.deepEqual(seen.deadLetters.map(({ text }) => text).toSorted(), rejectedTexts.toSorted());
  assert.ok(rejectedTexts.length > 0 && rejectedTexts.length < messages.length);
});
