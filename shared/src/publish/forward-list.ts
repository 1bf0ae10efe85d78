/** Forwards a list of messages in one Publish request. */
import { PermanentError } from '../core/errors.ts';
import type { Handler } from '../core/handler.ts';
import type { ListedMessage, ListHandler } from '../core/list-handler.ts';
import { LIMITS, type OutgoingMessage } from '../core/message.ts';
import { ack, type Outcome, outcomeOf, retry } from '../core/outcome.ts';
import { observeList, publishSpan } from '../telemetry/stages.ts';
import { withTraceContext } from '../telemetry/trace-context.ts';
import type { Publisher } from './publisher.ts';

type PublishBatch = NonNullable<Publisher['publishBatch']>;
type Copy = ListedMessage & Readonly<{ outgoing: OutgoingMessage }>;

/** `forward` must do no I/O, and must either fail or return one message with the stream's ordering key. */
export function forwardList(forward: Handler, publishBatch: PublishBatch): ListHandler {
  return async (list) => {
    const copies: Copy[] = [];
    const failures: Outcome[] = [];
    for (const listed of list) {
      const outcome = await forward(listed.message, listed.context).catch(outcomeOf);
      const outgoing = outcome.kind === 'ack' ? outcome.publish?.[0] : undefined;
      if (outgoing === undefined) {
        failures.push(outcome);
        break;
      }
      copies.push({ ...listed, outgoing });
    }
    const outcomes = await observeList(
      copies,
      ({ outgoing }) => publishSpan(outgoing),
      (tracedCopies) => publishCopies(publishBatch, tracedCopies),
    );
    const isPublished = outcomes.length === copies.length && outcomes.every(({ kind }) => kind === 'ack');
    return isPublished ? [...outcomes, ...failures] : outcomes;
  };
}

async function publishCopies(publishBatch: PublishBatch, copies: readonly Copy[]): Promise<Outcome[]> {
  const [first] = copies;
  if (first === undefined) return [];
  // A suspended machine may have outlasted the stream's lease, and another process may have moved on.
  if (first.context.signal.aborted) return [retry(first.context.signal.reason)];
  const messages = copies.map(({ outgoing, message, within }) =>
    within(() => withTraceContext(outgoing, message.attributes, LIMITS.messageBytes)),
  );
  try {
    await first.within(() => publishBatch(messages));
    return copies.map(() => ack());
  } catch (error) {
    // Pub/Sub stores nothing of a rejected request. Only separate requests show which message it rejects.
    return error instanceof PermanentError ? [] : [outcomeOf(error)];
  }
}
