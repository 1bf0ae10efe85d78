/**
 * A sweep is a periodic pass that finds work which no message will trigger. Streams, schedules, payloads and the
 * outbox each have one. Sweeps may crash or overlap safely, because unfinished work stays due.
 */
import type { SweepContext } from './handler.ts';

/** The result of one sweep. Each feature adds its own counts. */
export type Swept<Details extends object = object> = Readonly<
  {
    /** How many streams, schedules, documents or rows were due. */
    due: number;
    /** How many of the due items this sweep completed. */
    done: number;
    /** How many of the due items failed or have an unknown result. They stay due. */
    failed: number;
    /** False if the sweep ran out of time before it checked every due item. The next sweep continues. */
    isWhole: boolean;
  } & Details
>;

/**
 * Runs one pass over the work that is due. It ends by `context.deadline`, or soon after `context.signal` is aborted.
 * Rejects with `STORE_UNAVAILABLE` if the store cannot be reached. `Needs` lists the context fields that it reads.
 *
 * @example
 * const sweeps: Sweep[] = [streams.sweep(book), messages.sweep];
 * for (const sweep of sweeps) await sweep(contextFor(clock, { consumer: 'orders', log }));
 */
export type Sweep<Details extends object = object, Needs extends keyof SweepContext = keyof SweepContext> = (
  context: Pick<SweepContext, Needs>,
) => Promise<Swept<Details>>;

/** A mutable result that a sweep fills in as it runs. */
export type Tally<Details extends object = object> = {
  -readonly [Field in keyof Swept<Details>]: Swept<Details>[Field];
};
