/** Cancels and moves reminders during a fault, and counts the outdated reminders that arrive. */
import { deployRoute, type Route, WORK, WORK_MS } from './route.ts';

const MINUTE_MS = 60_000;
const START_MS = 10 * MINUTE_MS;

/** The length of each fault. Exactly an hour without Firestore would hide the wait of the sweep's task. */
export const FAULT_MS = {
  healthy: 30 * MINUTE_MS,
  down: 60 * MINUTE_MS,
  behind: 30 * MINUTE_MS,
  firestore: 67 * MINUTE_MS + 23_000,
} as const;
export type Fault = keyof typeof FAULT_MS;

export const CHANGED = 60;
const KEPT = 20;

export type FaultResult = Readonly<{
  outdated: number;
  /** Both count the wanted reminders, which include the moved ones at their new time. */
  missing: number;
  repeats: number;
  /** The longest time until an unchanged reminder arrived, from its due time or from the end of a fault that delays it. */
  lateMs: number;
}>;

/** Each reminder is due between the start of the fault, or two seconds after its change, and ten minutes after the fault. */
export async function runFault(
  route: Route,
  fault: Fault,
  seed: number,
  hasNotices = true,
): Promise<FaultResult> {
  const openDeliveries = fault === 'behind' ? 1 : 100;
  const deployment = await deployRoute(route, { seed, openDeliveries, hasNotices });
  const { clock, random, arrivals, publish, setOutage } = deployment;
  const faultMs = FAULT_MS[fault];
  const endMs = START_MS + faultMs;
  const movedMs = endMs + 30 * MINUTE_MS;
  const dueAfter = (fromMs: number): number => fromMs + random.upTo(endMs + 10 * MINUTE_MS - fromMs);
  const schedule = (text: string, scheduleKey: string, dueMs: number): void =>
    publish(text, {
      scheduleKey,
      deliverAt: new Date(clock.now() - clock.monotonic() + dueMs).toISOString(),
    });

  const keptDueMs = new Map(
    Array.from({ length: KEPT }, (_, index) => [`kept ${index}`, dueAfter(START_MS)]),
  );
  for (const [text, dueMs] of keptDueMs) schedule(text, text, dueMs);
  const wanted = [...keptDueMs.keys()];
  for (let index = 0; index < CHANGED; index += 1) {
    const [scheduleKey, changeMs] = [`key ${index}`, START_MS + 1 + random.upTo(faultMs - 2)];
    schedule('outdated', scheduleKey, dueAfter(changeMs + 2_000));
    const movedText = index % 2 === 0 ? `moved ${index}` : undefined;
    if (movedText) wanted.push(movedText);
    clock.after(changeMs, () =>
      movedText ? schedule(movedText, scheduleKey, movedMs) : publish('', { scheduleKey, cancel: 'true' }),
    );
  }

  await clock.advance(START_MS);
  if (fault === 'behind') for (let index = 0; index < faultMs / WORK_MS; index += 1) publish(WORK);
  else if (fault !== 'healthy') await setOutage(fault === 'down' ? 'consumer' : 'firestore');
  await clock.advance(faultMs);
  await setOutage(undefined);
  await clock.advance(movedMs + 10 * MINUTE_MS - endMs);

  const countOf = (text: string): number => arrivals.filter((arrival) => arrival.text === text).length;
  const earliestMs = fault === 'healthy' ? 0 : endMs;
  const latenesses = arrivals.map(
    ({ text, atMs }) => atMs - Math.max(keptDueMs.get(text) ?? atMs, earliestMs),
  );
  return {
    outdated: countOf('outdated'),
    missing: wanted.filter((text) => countOf(text) === 0).length,
    repeats: wanted.filter((text) => countOf(text) > 1).length,
    lateMs: Math.max(0, ...latenesses),
  };
}
