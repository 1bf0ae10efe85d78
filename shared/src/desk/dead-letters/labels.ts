/**
 * The labels under which Look up finds a dead letter: a hash of each ID and key that its message has had. They are the
 * hashes of the log, so the hash in a log line also finds the dead letter.
 */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { identifierHash } from '../../core/hash.ts';
import type { Message } from '../../core/message.ts';
import { idInDedupId } from '../../publish/position.ts';
import { publishingEntryIdOf } from '../../schedules/mark.ts';
import { applyEdit, type Edit } from './dead-letter.ts';

export const messageIdLabel = (id: string): string => identifierHash(`messageId/${id}`);

/** For a message that a schedule has published. */
export const entryLabel = (entryId: string): string => identifierHash(`entry/${entryId}`);

export const numberLabel = (sequenceKey: string, number: number | string): string =>
  identifierHash(`${sequenceKey}#${number}`);

/** The message as it arrived, and after each edit. */
function formsOf(message: Message, edits: readonly Edit[]): readonly Message[] {
  const forms = [message];
  for (const edit of edits) forms.push(applyEdit(forms.at(-1) ?? message, edit));
  return forms;
}

/** Omits the keys that many messages share, but includes the schedule that published the message. */
export const idLabelsOf = (message: Message, edits: readonly Edit[]): readonly string[] =>
  formsOf(message, edits).flatMap((form) => {
    const { attributes } = form;
    const [dedupId, key, number] = [ATTRIBUTE.dedupId, ATTRIBUTE.sequenceKey, ATTRIBUTE.sequence].map(
      (name) => attributes[name],
    );
    const entryId = publishingEntryIdOf(attributes);
    return [
      ...[form.id, attributes[ATTRIBUTE.originMessageId], idInDedupId(attributes)].flatMap((id) =>
        id ? messageIdLabel(id) : [],
      ),
      ...(dedupId ? [identifierHash(dedupId)] : []),
      ...(entryId ? [entryLabel(entryId)] : []),
      ...(key && number ? [numberLabel(key, number)] : []),
    ];
  });

export function labelsOf(
  message: Message,
  edits: readonly Edit[] = [],
  earlierLabels: readonly string[] = [],
): readonly string[] {
  const keys = formsOf(message, edits).flatMap(({ attributes }) =>
    [ATTRIBUTE.sequenceKey, ATTRIBUTE.scheduleKey].flatMap((name) => attributes[name] ?? []),
  );
  return [...new Set([...earlierLabels, ...idLabelsOf(message, edits), ...keys.map(identifierHash)])];
}
