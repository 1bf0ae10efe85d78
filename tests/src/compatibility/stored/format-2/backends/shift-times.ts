import { DOWNTIME_MS, type Dump } from '../scenario.ts';

/** Milliseconds since the epoch. Sort keys pad them to 16 digits. */
const EPOCH_MS = /(?<![\w-])(000)?([1-9]\d{12})(?![\w-])/g;
const TIMESTAMPTZ = /'(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(?:\.\d+)?)\+00'/g;

/**
 * Moves every time in a dump by the same amount, so that the dump is `DOWNTIME_MS` old on any date. Postgres, Redis and
 * MongoDB compare these times with the server's clock, which a test cannot set.
 */
export function shiftTimes({ text, atMs }: Dump): string {
  const shiftMs = Date.now() - DOWNTIME_MS - atMs;
  return text
    .replaceAll(EPOCH_MS, (_match, padding = '', time: string) => `${padding}${Number(time) + shiftMs}`)
    .replaceAll(TIMESTAMPTZ, (_match, time: string) => {
      return `'${new Date(Date.parse(`${time.replace(' ', 'T')}Z`) + shiftMs).toISOString()}'`;
    });
}
