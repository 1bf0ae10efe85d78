/**
 * Runs the deduplication simulation on the in-memory model of the Postgres claim statements. If a rule is removed from
 * the model, the simulation must detect the resulting bug.
 */
import type { Clock } from '#shared/core/clock.ts';
import { storeUnavailable } from '#shared/core/errors.ts';
import { type ClaimRows, rowClaims } from '#shared/dedup/row-claims.ts';
import { send } from '#shared/testing/engine/faults.ts';
import { through } from '#shared/fixtures/simulated-port.ts';
import type { Invariant } from './invariants.ts';
import { toRowPlace } from './places.ts';
import { dedupOver, type Died, type Kind, playOver, type Way } from './play.ts';
import type { Recorded } from './recorded.ts';
import { modelRows, type Rule } from './row-model.ts';
import type { Schedule } from './schedule.ts';

/**
 * A variant to simulate. `without` is the rule to remove from the Postgres model, if any. `way` builds a process's
 * deduplication middleware.
 */
export type RowWay = Readonly<{ without?: Rule; way: Way<ClaimRows> }>;

const dedupOverRows = dedupOver(rowClaims);

export const rowsAsBuilt: RowWay = { way: dedupOverRows };

export const playRows = (
  { without, way }: RowWay,
  schedule: Schedule,
  died?: Died,
): ReturnType<typeof playOver> => playOver(rowsKind(without), way, schedule, died);

function rowsKind(without?: Rule): Kind<ClaimRows> {
  return {
    recorded: (clock) => recordedRows(clock, without),
    faulty(rows, clock, fault) {
      const sent = <Value>(apply: () => Promise<Value>): Promise<Value> =>
        send(clock, fault(), apply, storeUnavailable);
      return {
        take: (request) => sent(() => rows.take(request)),
        renew: (request) => sent(() => rows.renew(request)),
        finish: (held) => sent(() => rows.finish(held)),
        free: (request) => sent(() => rows.free(request)),
      };
    },
    through: (call, rows) =>
      through(call, rows, { take: 'take', renew: 'renew', finish: 'finish', free: 'free' }),
    toPlace: toRowPlace,
  };
}

/** Records the table's actual state, from the statements' results and from the rows. */
function recordedRows(clock: Clock, without?: Rule): Recorded & Readonly<{ records: ClaimRows }> {
  const rows = modelRows(clock, without);
  const owners = new Map<string, string>();
  const done = new Set<string>();
  return {
    records: {
      ...rows,
      async take(request) {
        const taking = await rows.take(request);
        if (taking.token !== undefined) owners.set(`${request.key} ${taking.token}`, request.owner);
        return taking;
      },
      async finish(held) {
        const isDone = await rows.finish(held);
        if (isDone) done.add(held.request.key);
        return isDone;
      },
    },
    holderOf(key) {
      const row = rows.rowOf(key);
      const isHeld = row?.state === 'claimed' && row.untilMs > clock.monotonic();
      return isHeld ? row.owner : undefined;
    },
    ownerOf: (key, token) => owners.get(`${key} ${token}`),
    wasDone: (key) => done.has(key),
  };
}

type RowMutant = Readonly<{ name: string; breaks: Invariant; way: RowWay }>;

const withoutRule = (without: Rule, breaks: Invariant): RowMutant => ({
  name: `without "${without}"`,
  breaks,
  way: { without, way: dedupOverRows },
});

const over = (change: (rows: ClaimRows) => ClaimRows): Way<ClaimRows> =>
  dedupOver((rows, clock, timeoutMs) => rowClaims(change(rows), clock, timeoutMs));

export const rowMutants: readonly RowMutant[] = [
  withoutRule('a claim leaves a lease that runs to its owner', 'two live leases'),
  withoutRule('a claim leaves what is done', 'run after done'),
  withoutRule('a token is greater than the last one', 'token not greater'),
  withoutRule('a release keeps the row', 'token not greater'),
  withoutRule('a renewal leaves what is done', 'run after done'),
  withoutRule('a release is for its owner alone', 'two live leases'),
  withoutRule('a completion counts for the retention', 'run after done'),
  {
    name: 'a claim that was refused counts as had',
    breaks: 'two live leases',
    way: {
      way: over((rows) => ({
        ...rows,
        async take(request) {
          const { token, seen } = await rows.take(request);
          const given = token ?? seen?.token;
          return { ...(given !== undefined && { token: given }), ...(seen !== undefined && { seen }) };
        },
      })),
    },
  },
  {
    name: 'a renewal that confirms itself',
    breaks: 'two live leases',
    way: { way: over((rows) => ({ ...rows, renew: async () => true })) },
  },
  {
    name: 'a release after a completion of unknown outcome, without "a release leaves what is done"',
    breaks: 'run after done',
    way: {
      without: 'a release leaves what is done',
      way: over((rows) => ({
        ...rows,
        async finish(held) {
          try {
            return await rows.finish(held);
          } catch (error) {
            await rows.free(held.request);
            throw error;
          }
        },
      })),
    },
  },
];
