/** Finds a stream's missing messages in the outbox that numbered them, and publishes them again. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { TransientError } from '../../core/errors.ts';
import type { StreamDetails } from '../../order/admin.ts';
import { loadRowMessage } from '../../outbox/large-messages.ts';
import type { RelayStore } from '../../outbox/outbox-store.ts';
import { relay } from '../../outbox/relay.ts';
import type { StreamRef } from '../../outbox/rows.ts';
import { annotateIfRoom } from '../../publish/annotate.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';

type OutboxStream = Readonly<{ outbox: RelayStore; ref: StreamRef }>;
export type NumberRange = Readonly<{ from: number; to: number }>;

/** The relay's page size. Each row may hold 1 MB. */
const PAGE_SIZE = 25;

/** Firestore and Postgres can both have the key, for example after a move. The stream's epoch then decides. */
export async function findOutboxStream(
  desk: Desk,
  receiver: DescribedFunction,
  { key, epoch }: StreamDetails,
): Promise<OutboxStream | undefined> {
  for (const open of [async () => desk.storesOf(receiver).outbox, desk.postgresOutbox]) {
    const outbox = await open?.();
    const ref = await outbox?.streamOf(key);
    if (outbox && ref && ref.epoch === (epoch ?? ref.epoch)) return { outbox, ref };
  }
  return undefined;
}

/** Returns the rows' topics and the numbers that an operator has skipped, or undefined without the first number. */
export async function inspectOutboxRange(
  desk: Desk,
  receiver: DescribedFunction,
  details: StreamDetails,
  { from, to }: NumberRange,
) {
  const stream = await findOutboxStream(desk, receiver, details);
  if (stream === undefined) return undefined;
  const skipped: number[] = [];
  const topics = new Set<string>();
  for (let lastNumber = from - 1; lastNumber < to; ) {
    const rows = await stream.outbox.after(stream.ref, lastNumber, Math.min(PAGE_SIZE, to - lastNumber));
    if (lastNumber < from && rows[0]?.place.number !== from) return undefined;
    for (const { isSkipped, place, topic } of rows.filter((row) => row.place.number <= to)) {
      topics.add(topic);
      if (isSkipped) skipped.push(place.number);
    }
    lastNumber = rows.at(-1)?.place.number ?? to;
  }
  return { skipped, topics };
}

/** A deployed Desk cannot publish to a subscriber's own topic. A row of another topic must not bypass that topic. */
export function repairTopicOf(
  { description }: Desk,
  { kind, sourceTopic, returnTopic }: DescribedFunction,
  topic: string,
): string {
  // A row from SQL may have only a topic ID.
  const isSource = [topic, `projects/${description.project}/topics/${topic}`].includes(sourceTopic);
  return kind === 'subscriber' && isSource ? (returnTopic ?? topic) : topic;
}

/** Republishes the start of a gap, and returns the numbers. Rejects with `OUTBOX_PENDING` if a row must wait for the relay. */
export async function republishGap(
  desk: Desk,
  receiver: DescribedFunction,
  { outbox, ref }: OutboxStream,
  { from, to }: NumberRange,
): Promise<readonly number[]> {
  const { publisher, clock, log, storesOf } = desk;
  const { payloads } = storesOf(receiver);
  if (receiver.kind !== 'subscriber')
    return relay(outbox, publisher, { clock, log, payloads }).repair.republish(ref.key, { from, to });
  // A relay would mark a pending row as sent, although the other subscribers have not received it.
  const numbers: number[] = [];
  for (const row of await outbox.after(ref, from - 1, Math.min(PAGE_SIZE, to - from + 1))) {
    const { number } = row.place;
    if (number > to || row.problem !== undefined) break;
    // The return topic must not accept a row that its own topic has rejected.
    if (!row.isSent && (await outbox.readStream(ref)).state?.blocked !== undefined)
      throw new TransientError('OUTBOX_PENDING', `Number ${number} is waiting for the relay.`);
    const message = await loadRowMessage(row, payloads);
    const topic = repairTopicOf(desk, receiver, row.topic);
    // Otherwise the return topic would skip the subscriber's delay selectors.
    const arrival = topic === row.topic ? {} : { [ATTRIBUTE.resentAs]: 'arrival' };
    await publisher.publish(annotateIfRoom({ ...message, topic }, [arrival]));
    numbers.push(number);
  }
  return numbers;
}
