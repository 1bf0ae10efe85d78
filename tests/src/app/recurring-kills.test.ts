/**
 * Runs daily and weekly schedules across the start of daylight saving time, and kills the republisher every day. No sweep runs.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { byDepth } from '#shared/fixtures/depth.ts';
import { listDeadLetters } from '../../../emulator/src/project/topics.ts';
import { startPushStack } from './push-stack.ts';
import { open } from './suite.ts';

const KEYS = byDepth(24, 1_000);
const DAYS = byDepth(3, 30);
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const ZONES = ['Europe/Warsaw', 'America/New_York', 'Asia/Kolkata', 'UTC'];
/** Daylight saving skips the first of these in Warsaw and in New York. */
const TIMES = ['02:30', '09:00', '17:30'];

const CONFIG = `
subscribers:
  digests: { topic: digests, later: true, once: true }
services:
  worker: { command: node worker.ts, subscribers: [digests] }
`;

const zoneOf = (key: number): string => ZONES[key % ZONES.length]!;
const timeOf = (key: number): string => TIMES[key % TIMES.length]!;

/** Each group of twelve keys has every zone and time. One group in ten is daily. */
function weekdayOf(key: number): string {
  const group = Math.floor(key / 12);
  return group % 10 === 0 ? '*' : ['Sat', 'Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri'][group % 7]!;
}

/** Finds the half hours at which a key's wall clock reaches its time, without a cron parser. */
function expectedTimes(key: number, fromMs: number, toMs: number): string[] {
  const wallClock = new Intl.DateTimeFormat('en-GB', { timeZone: zoneOf(key), timeStyle: 'short' });
  const calendar = new Intl.DateTimeFormat('en-GB', { timeZone: zoneOf(key), weekday: 'short' });
  const times: string[] = [];
  for (let ms = fromMs + HOUR_MS / 2; ms <= toMs; ms += HOUR_MS / 2) {
    const isReached = wallClock.format(ms - HOUR_MS / 2) < timeOf(key) && wallClock.format(ms) >= timeOf(key);
    if (isReached && ['*', calendar.format(ms)].includes(weekdayOf(key)))
      times.push(new Date(ms).toISOString());
  }
  return times;
}

/** The stack runs in this process, so the republisher is one of its children. */
function killRepublisher(): void {
  const line = execFileSync('ps', ['-A', '-ww', '-o', 'pid=,ppid=,args='], { encoding: 'utf8' })
    .split('\n')
    .map((each) => each.trim().split(/\s+/))
    .find(([, parent, ...args]) => parent === String(process.pid) && args.at(-1)?.includes('appengine'));
  assert.ok(line, 'the republisher is not running');
  process.kill(Number(line[0]), 'SIGKILL');
}

test('each occurrence is handled once although the republisher is killed', {
  timeout: 3_600_000,
}, async (t) => {
  const stack = await startPushStack(CONFIG, await freePort());
  stack.become('service');
  const { clock, addresses, urls } = stack.current();
  clock.freeze();
  await fetch(`${addresses.control}/deployment/sweep:pause`, { method: 'POST' });
  // Europe's clocks change on the last Sunday of March, which is the second day from the end.
  const marchEnd = new Date(Date.UTC(new Date().getUTCFullYear() + 2, 2, 31));
  const endMs = marchEnd.getTime() + (2 - marchEnd.getUTCDay()) * DAY_MS;
  const startMs = endMs - DAYS * DAY_MS;
  await clock.advance(startMs - clock.now());
  const app = open(t);
  t.after(() => stack.close());

  const keys = Array.from({ length: KEYS }, (_, key) => key);
  const handled = keys.map((): string[] => []);
  const counts = { handled: 0, early: 0, kills: 0 };
  let isKillDue = false;
  app.subscribe('digests', (message) => {
    const dueTime = message.attributes['deliveredAfter'] ?? '';
    handled[message.json<number>()]?.push(dueTime);
    counts.handled += 1;
    if (Date.parse(dueTime) > clock.now()) counts.early += 1;
    if (!isKillDue) return;
    // The republisher has just published this message, and has other tasks in progress.
    isKillDue = false;
    counts.kills += 1;
    killRepublisher();
  });
  const set = (key: number) => {
    const [hour, minute] = timeOf(key).split(':').map(Number);
    const scheduleCron = `${minute} ${hour} * * ${weekdayOf(key)}`;
    return app.publish('digests', key, {
      scheduleKey: `k${key}`,
      scheduleCron,
      scheduleTimeZone: zoneOf(key),
    });
  };
  const isHealthy = () =>
    fetch(`${urls().republisher}/health`).then(
      ({ ok }) => ok,
      () => false,
    );
  const isCanceled = (key: number): boolean => key % 5 === 0;
  const cancelMs = startMs + Math.floor(DAYS / 2) * DAY_MS + 21 * HOUR_MS;

  await Promise.all(keys.map(set));
  for (let hour = 1; hour <= DAYS * 24; hour += 1) {
    // The kill and the repeated requests move through the day, so that they meet each of the due times.
    const day = Math.floor(hour / 24);
    if (hour % 24 === 1 + ((day * 5) % 16)) {
      isKillDue = true;
      await Promise.all(keys.filter((key) => key % DAYS === day && !isCanceled(key)).map(set));
    }
    if (clock.now() === cancelMs) {
      const cancel = (key: number) =>
        app.publish('digests', undefined, { scheduleKey: `k${key}`, cancel: true });
      await Promise.all(keys.filter(isCanceled).map(cancel));
    }
    await clock.advance(HOUR_MS);
    await until(isHealthy, () => 'the republisher did not restart');
  }

  t.diagnostic(JSON.stringify(counts));
  for (const consumer of ['digests', 'republisher'])
    assert.deepEqual(listDeadLetters(stack.current(), consumer), []);
  for (const key of keys) {
    const expected = expectedTimes(key, startMs, isCanceled(key) ? cancelMs : endMs);
    assert.deepEqual(handled[key], expected, `key ${key}`);
  }
  assert.deepEqual([counts.early, counts.kills], [0, DAYS]);
});
