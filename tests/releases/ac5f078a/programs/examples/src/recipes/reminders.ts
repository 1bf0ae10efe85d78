import { outgoing, type Publisher } from 'pubsub-guarantees';

/** Sets the reminder of an appointment. A second call moves it. */
export const remindAt = (publisher: Publisher, appointment: string, at: Date, text: string) =>
  publisher.publish(outgoing('delay-in', { data: text, scheduleKey: appointment, deliverAt: at }));

export const cancelReminder = (publisher: Publisher, appointment: string) =>
  publisher.publish(outgoing('delay-in', { scheduleKey: appointment, cancel: true }));

/** The first Tuesday after today, at that hour in UTC. */
export function nextTuesday(now: Date, hour: number): Date {
  const days = (9 - now.getUTCDay()) % 7 || 7;
  return new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth(), now.getUTCDate() + days, hour));
}
