/**
 * Builds Firestore documents in the formats of the first release, for cases that need particular values. The tests in
 * `compatibility/stored` upgrade documents that the release itself wrote.
 */
import { type DocumentData, type Firestore, Timestamp } from '@google-cloud/firestore';
import { hashOf } from '#shared/core/hash.ts';
import { encodeMessage } from '#shared/core/stored-message.ts';
import { dumpDocuments } from '../compatibility/stored/documents.ts';

export type OldDocument = readonly [path: string, fields: DocumentData];

export const PROJECT = 'test-project';
export const SOURCE = `projects/${PROJECT}/subscriptions/orders`;
export const PAST_MS = Date.parse('2024-01-01T00:00:00Z');
export const past = (offsetMs = 0): Timestamp => Timestamp.fromMillis(PAST_MS + offsetMs);

const padded = (number: number): string => String(number).padStart(16, '0');
export const messageBytes = (text: string): Buffer =>
  encodeMessage({ id: text, data: Buffer.from(text), attributes: {}, publishTime: new Date(PAST_MS) });

function delayedBytes(text: string): Buffer {
  const times = { instantMs: PAST_MS, scheduleTimeMs: PAST_MS };
  const header = { key: 'k', topic: `projects/${PROJECT}/topics/out`, ...times, attempt: 0, hop: 0 };
  const json = Buffer.from(JSON.stringify(header));
  const prefix = Buffer.from([1, 0, 0, 0, 0]);
  prefix.writeUInt32BE(json.length, 1);
  return Buffer.concat([prefix, json, messageBytes(text)]);
}

export function oldSchedule(prefix: string, key: string, changes: DocumentData = {}): OldDocument {
  const id = hashOf('billing', SOURCE, 'scheduleKey', key);
  const scope = hashOf('billing', SOURCE);
  return [
    `${prefix}-schedules/${id}`,
    {
      v: 1,
      consumer: 'billing',
      source: SOURCE,
      key,
      identity: null,
      state: 'scheduled',
      version: { atMs: PAST_MS, id: '1' },
      floor: null,
      generation: 'g1',
      attempt: 0,
      instantAt: past(),
      delayed: delayedBytes(key),
      token: null,
      until: null,
      underWay: [{ token: 't', untilMs: PAST_MS }],
      at: past(),
      // The sweep time is one hour after the due time, as written with the option `lostAfter: '1h'`.
      sweep: `${hashOf('billing')}/${padded(PAST_MS + 3_600_000)}/${id}`,
      byKey: `${scope}/${key}`,
      byInstant: `${scope}/${padded(PAST_MS)}/${id}`,
      expiresAt: null,
      ...changes,
    },
  ];
}

export function oldRow(prefix: string, key: string, number: number, state = 'pending'): OldDocument {
  const place = `${hashOf('stream', key, 'e')}.${padded(number)}`;
  const times = state === 'pending' ? { pendingAt: past() } : { expiresAt: past(3.2e12) };
  const fields = { v: 1, state, topic: 'out', message: messageBytes(`${key}${number}`), count: 1 };
  return [
    `${prefix}-outbox-rows/${hashOf(key, String(number))}`,
    { ...fields, key, epoch: 'e', number, after: number - 1, place, createdAt: past(), ...times },
  ];
}

export function oldOutboxStream(prefix: string, key: string, sent: number, halted?: object): OldDocument {
  const lease = { owner: null, leaseMs: 0, leasedAt: past() };
  const halt = { halted: halted ?? null, haltedAt: halted === undefined ? null : past() };
  return [
    `${prefix}-outbox-streams/${hashOf('stream', key, 'e')}`,
    { v: 1, key, epoch: 'e', sent, ...lease, attempts: 0, nextTryAt: null, ...halt },
  ];
}

export function oldInboxRow(prefix: string, key: string, position: number, topic = 'out'): OldDocument {
  const message = messageBytes(`${key}${position}`);
  return [
    `${prefix}-outbox/${key}.owner.${String(position).padStart(6, '0')}`,
    { v: 1, state: 'pending', key, topic, message, createdAt: past() },
  ];
}

/**
 * Builds the documents of a stream of the consumer `billing` that has completed messages 1 and 2. Returns the stream
 * document first, and then its held messages.
 */
export function oldStream(
  prefix: string,
  key: string,
  held: readonly number[],
  changes: DocumentData = {},
): readonly [OldDocument, ...OldDocument[]] {
  const id = hashOf('billing', key);
  const path = `${prefix}-order/${hashOf('billing')}/${prefix}-order-keys/${id}`;
  const hasGap = held.length > 0;
  const fields = {
    v: 1,
    consumer: 'billing',
    key,
    last: 2,
    owner: null,
    leasedAt: null,
    leaseMs: 0,
    attempts: 0,
    nextTryAt: null,
    waitingSince: hasGap ? past() : null,
    gapAt: hasGap ? 2 : null,
    readyAt: null,
    run: null,
    skipped: [],
    ring: 'h1 h2',
    ...changes,
  };
  const messages = held.map(
    (number): OldDocument => [
      `${path}/${prefix}-order-held/${hashOf(id, String(number))}`,
      { v: 1, number, hash: `h${number}`, source: SOURCE, message: messageBytes(`${key}${number}`) },
    ],
  );
  return [[path, fields], ...messages];
}

/** One or more documents of every kind. */
export const everyKind = (prefix: string): readonly OldDocument[] => [
  oldSchedule(prefix, 'reminder'),
  oldOutboxStream(prefix, 'a', 0),
  oldRow(prefix, 'a', 1),
  oldInboxRow(prefix, 'in', 0),
  oldInboxRow(prefix, 'in', 1),
  ...oldStream(prefix, 'idle', []),
  ...oldStream(prefix, 'gap', [4, 5]),
];

export async function store(firestore: Firestore, documents: readonly OldDocument[]): Promise<void> {
  const batch = firestore.batch();
  for (const [path, fields] of documents) batch.set(firestore.doc(path), fields);
  await batch.commit();
}

/**
 * Returns all documents with their commit timestamps masked. Timestamps from the builders in this file stay unmasked,
 * because they are all in 2024 or after 2100.
 */
export async function comparableDocuments(firestore: Firestore): Promise<unknown> {
  const json = JSON.stringify(await dumpDocuments(firestore));
  return JSON.parse(json.replaceAll(/"\$timestamp":"20(?!24)[^"]+"/g, '"$timestamp":"commit time"'));
}
