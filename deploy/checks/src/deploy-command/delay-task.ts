/** A delayed message's task, as the REST API of Cloud Tasks returns it. */
import { encodeDelayed } from 'pubsub-guarantees/src/tasks/task-body.ts';
import type { JsonObject } from '../module.ts';

export function taskTo(topicId: string, fields: object = {}): JsonObject {
  const message = { id: '1', data: Buffer.from('x'), attributes: {}, publishTime: new Date(1) };
  const times = { dueTimeMs: 1, scheduleTimeMs: 1, attempt: 0, hop: 0 };
  const topic = `projects/demo-project/topics/${topicId}`;
  const body = encodeDelayed({ key: 'k', topic, message, ...times, ...fields }).toString('base64');
  return { appEngineHttpRequest: { body } };
}
