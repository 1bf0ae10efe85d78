/** The checker expects each event once, so it takes a healthy recurring schedule for a fault. */
import { LANES } from './lanes.ts';
import { UsageError } from './options.ts';

type Line = Readonly<{ line: number; topic: string; attributes: object }>;

/** Throws UsageError if an event has `scheduleCron` on a topic whose function reads it. */
export function rejectRecurringSchedules(events: readonly Line[]): void {
  for (const { line, topic, attributes } of events)
    if ('scheduleCron' in attributes && LANES.some(({ source, later }) => later && source === topic))
      throw new UsageError(
        `The demo cannot check a recurring schedule. Remove scheduleCron from the file (first on line ${line}), and run it again.`,
      );
}
