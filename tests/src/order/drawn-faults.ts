/** Generates a simulation's faults and process crashes from its seed. */
import type { Clock } from '#shared/core/clock.ts';
import { type Fault, randomFault } from '#shared/testing/engine/faults.ts';
import type { Tally } from '../engine/places.ts';
import { type Place, PLACES } from './places.ts';
import type { Schedule } from './schedule.ts';
import type { Random } from '#shared/testing/engine/random.ts';

export type Faults = Readonly<{
  /** The number of faults so far. */
  count(): number;
  /** Whether faults are still injected. After they stop, every invariant must hold. */
  on(): boolean;
  ofRequest(place: Place): Fault;
  /** Decides whether this handler call is slow and whether its process crashes. */
  ofHandler(): Readonly<{ isSlow: boolean; dies: boolean }>;
}>;

export const FAULTS_END_MS = 120_000;

export function drawnFaults(
  plan: Schedule,
  random: Random,
  clock: Clock,
  crashes: Tally | undefined,
): Faults {
  if (plan.crashSite !== undefined && !PLACES.includes(plan.crashSite))
    throw new Error(`No crash point is named "${plan.crashSite}".`);
  let count = 0;
  const on = (): boolean => clock.monotonic() < FAULTS_END_MS;
  const goesWrong = (share: number): boolean => on() && random.chance(share);
  return {
    count: () => count,
    on,
    ofRequest(place) {
      // An update uses a transaction only after its commits have failed repeatedly.
      if (plan.crashSite === 'update: transact' && place === 'update: commit' && on())
        return { kind: 'refused' };
      // An unchecked hold creates a leftover only if it arrives after the stream has passed its number.
      if (plan.crashSite?.startsWith('leftovers') && place === 'hold' && on())
        return { kind: 'delayed', byMs: 20_000 };
      const isTarget = place === plan.crashSite && goesWrong(0.5);
      if (!isTarget && !goesWrong(plan.faultRate)) {
        return { kind: 'none', beforeMs: random.upTo(20), afterMs: random.upTo(20) };
      }
      count += 1;
      const fault = isTarget
        ? ({ kind: 'crash', when: random.pick<'before' | 'after'>(['before', 'after']) } as const)
        : randomFault(random);
      if (fault.kind === 'crash') crashes?.add(place);
      return fault;
    },
    ofHandler() {
      const isSlow = goesWrong(plan.faultRate / 2);
      const dies = goesWrong(plan.crashSite === 'handler' ? 0.5 : plan.faultRate / 4);
      count += Number(isSlow) + Number(dies);
      if (dies) crashes?.add('handler');
      return { isSlow, dies };
    },
  };
}
