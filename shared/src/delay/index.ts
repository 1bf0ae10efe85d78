/**
 * `pubsub-guarantees/delay`: delayed delivery. See `/tasks` for task queues and `/schedules` for the schedule ledger.
 */
export { type DelayOptions, delay } from './delay.ts';
export { republish, type RepublishOptions, type RepublishPorts } from './republish.ts';
export { type RetryLaterOptions, retryLater } from './retry-later.ts';
