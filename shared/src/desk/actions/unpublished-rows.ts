/** Finds the outbox row that still holds a missing number, before an irreversible skip or fill. */
import type { StreamDetails } from '../../order/admin.ts';
import type { UnpublishedPlainRows } from '../../outbox/outbox-store.ts';
import { idOf } from '../core/deployment.ts';
import type { DescribedFunction, Description } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import { findOutboxStream, type NumberRange } from './stream-outbox.ts';

/** Returns why a number in the range must not be skipped or filled, or undefined. */
export type UnpublishedRowCheck = (stream: StreamDetails, range: NumberRange) => Promise<string | undefined>;

/** Each row costs one read. A healthy outbox has only a few unpublished rows. */
const MAX_READ_ROWS = 10_000;

/** The check reads the plain rows once for all streams, and rejects if that read fails. */
export function createUnpublishedRowCheck(desk: Desk, receiver: DescribedFunction): UnpublishedRowCheck {
  const topicIds = upstreamTopicIds(desk.description, receiver);
  let plainRows: Promise<UnpublishedPlainRows> | undefined;
  return async (stream, range) => {
    plainRows ??= desk.storesOf(receiver).outbox.listUnpublishedPlainRows?.(MAX_READ_ROWS);
    const { rows = [], isComplete = true } = (await plainRows) ?? {};
    const row = rows.find(
      ({ key, number, topic }) =>
        key === stream.key &&
        number >= range.from &&
        number <= range.to &&
        // An operator may correct an invalid topic to any topic.
        (topic === undefined || topicIds.has(idOf(topic))),
    );
    if (row?.isFailed)
      return `number ${row.number} is a failed outbox row: use outbox reopen or outbox skip first`;
    if (row)
      return `number ${row.number} waits in the outbox as a plain row: let a relay publish it, and set "outbox: true" on its topic if no relay runs`;
    // A skip or a fill must also work without access to Postgres.
    const pendingText = await describePendingRow(desk, receiver, stream, range).catch(() => undefined);
    if (pendingText !== undefined || isComplete) return pendingText;
    return `the outbox has over ${MAX_READ_ROWS} unpublished rows, too many to search for the number: run outbox status, and let the outbox drain first`;
  };
}

/** Includes the topics that other functions forward. It returns IDs, because a row may name its project by number. */
function upstreamTopicIds({ functions }: Description, receiver: DescribedFunction): ReadonlySet<string> {
  const ids = new Set([receiver.sourceTopic, receiver.returnTopic ?? receiver.sourceTopic].map(idOf));
  // The loop also visits the IDs that it adds.
  for (const id of ids)
    for (const { sourceTopic, targetTopic } of functions)
      if (targetTopic !== undefined && idOf(targetTopic) === id) ids.add(idOf(sourceTopic));
  return ids;
}

/** Describes a pending row that the library or SQL has numbered. */
async function describePendingRow(
  desk: Desk,
  receiver: DescribedFunction,
  details: StreamDetails,
  { from, to }: NumberRange,
): Promise<string | undefined> {
  const stream = await findOutboxStream(desk, receiver, details);
  if (stream === undefined) return undefined;
  const sent = (await stream.outbox.readStream(stream.ref)).state?.sent ?? 0;
  const [row] = await stream.outbox.after(stream.ref, Math.max(from - 1, sent), 1);
  return row && !row.isSent && row.place.number <= to
    ? `number ${row.place.number} waits in the outbox`
    : undefined;
}
