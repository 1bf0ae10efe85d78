/** A measurement that fades with time, such as a recent rate or a recent maximum. */
import type { Clock } from '../core/clock.ts';

export type DecayingValue = Readonly<{ get(): number; set(value: number): void }>;

/** Starts at zero, and falls by a factor of e in each `timeConstantMs`. */
export function decayingValue(clock: Clock, timeConstantMs: number): DecayingValue {
  let [value, atMs] = [0, -Infinity];
  return {
    get: () => value * Math.exp((atMs - clock.monotonic()) / timeConstantMs),
    set(newValue) {
      value = newValue;
      atMs = clock.monotonic();
    },
  };
}
