/** The messages around a config change, and the harm that each reveals. Times are in minutes. */
import { type SubscriberOptions, usesQueue } from '#shared/config/index.ts';
import type { Attributes } from '#shared/core/message.ts';
import { START_MS } from '#shared/testing/virtual-clock.ts';

export const MINUTE_MS = 60_000;
/** The config changes after the first phase, and is rolled back after the second. */
export const PHASE = 6;

export type Harm = 'update lost' | 'copy ran' | 'stream stopped' | 'schedule lost' | 'cancellation lost';

type Publish = Readonly<{ at: number; data: Buffer; attributes: Attributes }>;

/** Messages with one `id`. `isIntact` receives the times at which they were handled. */
export type Probe = Readonly<{
  id: string;
  harm: Harm;
  publishes: readonly Publish[];
  isIntact(runs: readonly number[]): boolean;
}>;

type Fields = Readonly<{ key?: string | null; version?: number; due?: number; attributes?: Attributes }>;

/** The body repeats the attributes for the selectors. A changed selector finds other keys and lower versions. */
function publish(
  id: string,
  at: number,
  { key = id, version = 1, due = at, attributes = {} }: Fields = {},
): Publish {
  const timing = {
    delay: `${(due - at) * MINUTE_MS}ms`,
    deliverAt: new Date(START_MS + due * MINUTE_MS).toISOString(),
  };
  const { scheduleKey = id, sequenceKey = id, sequence = '1' } = attributes;
  const values = (suffix: string, firstVersion: number) => ({
    ...timing,
    ...(key !== null && { key: key + suffix, version: firstVersion + version }),
    dedupId: id + suffix,
    tenant: id + suffix,
    scheduleKey: scheduleKey + suffix,
    sequenceKey: sequenceKey + suffix,
    sequence,
  });
  const data = Buffer.from(JSON.stringify({ id, ...values('', 1_000), other: values('-other', 0) }));
  return { at, data, attributes: { dedupId: id, ...(due > at && { delay: timing.delay }), ...attributes } };
}

const mustRun = (harm: Harm, id: string, at: number, fields: Fields = {}): Probe => ({
  id,
  harm,
  publishes: [publish(id, at, fields)],
  isIntact: (runs) => runs.length > 0 && runs.every((time) => time >= (fields.due ?? at)),
});

const cancel = (id: string): Publish =>
  publish(id, PHASE, { attributes: { scheduleKey: id, cancel: 'true' } });

const ONE_TIME: readonly Probe[] = [
  // Its schedule key is also the debounce key of the updates.
  mustRun('schedule lost', 'reminder', 0, { due: PHASE + 4, attributes: { scheduleKey: 'product' } }),
  mustRun('schedule lost', 'due after the rollback', 0, { due: 2 * PHASE + 1 }),
  {
    id: 'canceled',
    harm: 'cancellation lost',
    publishes: [
      publish('canceled', 0, { due: PHASE + 5, attributes: { scheduleKey: 'canceled' } }),
      cancel('canceled'),
    ],
    isIntact: (runs) => runs.length === 0,
  },
];

/** It is due twice in each of the later phases. */
const recur = (id: string): Publish =>
  publish(id, 0, { attributes: { scheduleKey: id, scheduleCron: '10,11,16,17 * * * *' } });

/** A consumer with `latest` accepts none of these. */
const UNVERSIONED: readonly Probe[] = [
  mustRun('schedule lost', 'without a key', 0, { due: PHASE + 1, key: null }),
  {
    id: 'recurring',
    harm: 'schedule lost',
    publishes: [recur('recurring')],
    isIntact: (runs) => [10, 11, 16, 17].every((due) => runs.some((time) => Math.floor(time) === due)),
  },
  {
    id: 'ended',
    harm: 'cancellation lost',
    publishes: [recur('ended'), cancel('ended')],
    isIntact: (runs) => runs.length === 0,
  },
];

const UPDATES = [0, 1, 2].map((phase) =>
  mustRun('update lost', `update ${phase}`, phase * PHASE, { key: 'product', version: phase }),
);

/** Numbers 3 and 5 are held while the config changes. */
const STREAM = [0, PHASE, PHASE - 1, 2 * PHASE, 2 * PHASE - 1].map((at, index) =>
  mustRun('stream stopped', `number ${index + 1}`, at, {
    attributes: { sequenceKey: 'stream', sequence: String(index + 1) },
  }),
);

const COPY: Probe = {
  id: 'copy',
  harm: 'copy ran',
  publishes: [0, PHASE, 2 * PHASE].map((at) => ({ ...publish('copy', 0), at })),
  isIntact: (runs) => runs.length > 0 && runs.every((time) => time < PHASE),
};

/** A subscriber's handler fails this message in the first phase. With debounce, its burst is open during the change. */
export const FAILING = mustRun('update lost', 'failing', PHASE - 0.125);

type Settings = SubscriberOptions & Readonly<{ kind?: string; env?: Attributes }>;

/** Returns the traffic that is valid under the first config. */
export function probesFor(before: Settings, after: Settings): readonly Probe[] {
  const { kind, select = {}, env = {} } = before;
  const both = [before, after];
  const isPipeline = kind === 'pipeline';
  if (both.some((each) => each.select?.sequence ?? each.select?.sequenceKey)) return STREAM;
  const selectsTiming = [select, after.select].some(
    (each) => each?.delay ?? each?.deliverAt ?? each?.scheduleKey,
  );
  const schedules =
    (usesQueue(before) || isPipeline || kind === 'delay') &&
    !before.debounce &&
    env['DELAY_LEDGER'] !== 'off';
  return [
    ...UPDATES,
    FAILING,
    ...(before.once || before.inbox || isPipeline || kind === 'dedup' ? [COPY] : []),
    ...((isPipeline || both.some((each) => each.inOrder)) && !selectsTiming ? STREAM : []),
    ...(schedules ? ONE_TIME : []),
    ...(schedules && !before.latest ? UNVERSIONED : []),
  ];
}
