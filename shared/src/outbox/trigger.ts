/**
 * Handles Eventarc events for new rows in the Firestore outbox, so that rows need not wait for the next pass.
 *
 * Eventarc delivers at least once, in any order, and gives up after a day. Duplicate events are harmless, and the next
 * pass publishes the row of a lost event.
 *
 * Only the document name is decoded from the event, which avoids a protobuf dependency.
 */
import {
  type DocumentEvent,
  invalidEventError,
  readCreatedDocument,
  formatForError,
} from '../firestore/document-event.ts';
import { checkOptions, port, text } from '../core/options.ts';
import type { Relay } from './relay.ts';
import type { Tailed } from './tail.ts';

export type OutboxTriggerOptions = Readonly<{
  /** The collection of the outbox rows (default `pubsub-guarantees-outbox-rows`). */
  rows?: string;
  /** The Firestore database of the outbox (default `(default)`). */
  database?: string;
}>;

/**
 * Returns a function that handles one Eventarc event and resolves with the result for its row.
 *
 * The function rejects with PermanentError `EVENT_REFUSED` unless the event reports a new document in `rows`. If it
 * rejects with TransientError or returns `failed`, respond with an error status so that Eventarc redelivers the event.
 * Throws ConfigError `INVALID_OPTION` for an invalid argument.
 *
 * @example
 * const created = outboxTrigger(relay(firestoreOutbox(new Firestore()), publisher));
 * const outcome = await created({ headers: request.headers, rawBody: request.rawBody });
 * response.sendStatus(outcome === 'failed' ? 503 : 204);
 */
export function outboxTrigger(
  relay: Pick<Relay, 'tailRow'>,
  options: OutboxTriggerOptions = {},
): (event: DocumentEvent) => Promise<Tailed> {
  port(['tailRow'], 'an outbox relay, for example relay(store, publisher)')('relay', relay);
  checkOptions<OutboxTriggerOptions>(options, { rows: text, database: text });
  const { rows = 'pubsub-guarantees-outbox-rows', database = '(default)' } = options;
  return async (event) => {
    const createdDocument = readCreatedDocument(event);
    if (createdDocument.database !== database || createdDocument.collection !== rows) {
      const collectionPath = `${createdDocument.database}/${createdDocument.collection}`;
      throw invalidEventError(
        `The document was created in ${formatForError(collectionPath)}. Expected: ${database}/${rows}.`,
      );
    }
    return relay.tailRow(createdDocument.id);
  };
}
