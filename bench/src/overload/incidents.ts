/** The events that overload the modeled store. A load is a multiple of the message rate that the store can serve. */

/** In seconds since the start of the run. */
export type Period = Readonly<{ from: number; to: number }>;

export type Incident = Readonly<{
  loadAt(second: number): number;
  /** The store is up, and even a perfect function has a backlog. The traffic ends with this period. */
  busy: Period;
  outage?: Period;
}>;

export const isWithin = ({ from, to }: Period, second: number): boolean => second >= from && second < to;

const STEADY_LOAD = 0.5;

/** The excess is 150 seconds of the store's capacity, which takes 300 seconds beside the steady load. */
export const BURST: Incident = {
  loadAt: (second) => (isWithin({ from: 30, to: 105 }, second) ? 3 : STEADY_LOAD),
  busy: { from: 30, to: 405 },
};

/** Leaves the same excess as the burst. */
export const OUTAGE: Incident = {
  loadAt: () => STEADY_LOAD,
  outage: { from: 30, to: 330 },
  busy: { from: 330, to: 630 },
};

export const TWO_HOURS: Incident = { loadAt: () => 1.1, busy: { from: 0, to: 7_200 } };
