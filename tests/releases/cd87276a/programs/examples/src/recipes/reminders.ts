import { outgoing, type Publisher } from 'pubsub-guarantees';

/** Sets an appointment's reminder. A second call moves it. A subscriber of `delay-out` receives it. */
export const remindAt = (publisher: Publisher, appointment: string, at: Date, text: string) =>
  publisher.publish(outgoing('delay-in', { data: text, scheduleKey: appointment, deliverAt: at }));

/** A reminder that is already being published still arrives, so check that its appointment exists. */
export const cancelReminder = (publisher: Publisher, appointment: string) =>
  publisher.publish(outgoing('delay-in', { scheduleKey: appointment, cancel: true }));

/** Returns the first Tuesday after `now`, at the given hour in UTC. */
export function nextTuesday(now: Date, hour: number): Date {
  const days = (9 - now.getUTCDay()) % 7 || 7;
  return new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth(), now.getUTCDate() + days, hour));
}
