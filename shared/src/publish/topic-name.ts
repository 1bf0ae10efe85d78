/** Expands topic names before they are stored. A reader in another project would resolve a short name differently. */
import { PermanentError } from '../core/errors.ts';

const FULL_TOPIC_PATTERN = /^projects\/[^/\s]+\/topics\/[^/\s]+$/;

export const isFullTopicName = (topic: string): boolean => FULL_TOPIC_PATTERN.test(topic);

/** Expands a topic ID with `project`. Throws PermanentError `INVALID_MESSAGE` for an invalid name. */
export function fullTopicName(topic: string, project: string): string {
  const fullName = topic.includes('/') ? topic : `projects/${project}/topics/${topic}`;
  if (isFullTopicName(fullName)) return fullName;
  throw new PermanentError(
    'INVALID_MESSAGE',
    `The topic is ${JSON.stringify(topic.slice(0, 300))}. Expected: a topic ID, or projects/PROJECT/topics/ID.`,
  );
}
