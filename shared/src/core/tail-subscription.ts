/** The name of the temporary subscription of `tail`. A `tail` that was killed leaves its subscription for a day. */
import { randomUUID } from 'node:crypto';

export const newTailSubscription = (project: string): string =>
  `projects/${project}/subscriptions/tail-${randomUUID()}`;

export const isTailSubscription = (name: string): boolean => /\/tail-[0-9a-f-]{36}$/.test(name);
