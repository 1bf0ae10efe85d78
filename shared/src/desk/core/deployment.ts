/**
 * What look-up, windows, doctor and traffic may see of a deployment. No method here writes, takes a lease or
 * pulls a message, so an account with viewer roles can use all of them.
 */
import type { Clock } from '../../core/clock.ts';
import type { Duration } from '../../core/duration.ts';
import { duration, optional } from '../../environment/index.ts';
import { codeOf, PermanentError, refused } from '../../core/errors.ts';
import { isMongoError } from '../../core/faults.ts';
import { oneOf } from '../../core/options.ts';
import type { CounterStart } from '../../order/options.ts';
import type { StreamAdmin, StreamStore } from '../../order/stream-store.ts';
import type { LatestStore } from '../../policies/latest/store.ts';
import type { Ledger } from '../../schedules/ledger.ts';
import { propertyOf } from '../../core/shown-value.ts';
import type { DescribedFunction, Description } from './description.ts';
import type { Cloud } from './cloud.ts';

export type Deployment = Readonly<{
  description: Description;
  clock: Clock;
  cloud: Cloud;
  storesOf(described: DescribedFunction): ReadStores;
}>;

/** The stores of one function. Each call settles within seconds, and rejects where its store does not answer. */
export type ReadStores = Readonly<{
  claim: ReadClaim;
  streams: Pick<StreamStore, 'read' | 'held'> & Pick<StreamAdmin, 'list'>;
  ledger: Pick<Ledger, 'read'>;
  /** Only for a consumer that uses newest wins. */
  latest?: Pick<LatestStore, 'read'> | undefined;
  counters: CounterStart;
  /** Only checked for unmigrated data. */
  outbox?: object;
  /** Only for a function whose claims are in Redis. */
  redis(): Promise<RedisState>;
}>;

/** The record under a key of `identify`; undefined where there is none. Rejects for one that is not this library's. */
type ReadClaim = (key: string) => Promise<SeenClaim | undefined>;

/** A field is absent where the store does not keep it. */
export type SeenClaim = Readonly<{
  state: 'claimed' | 'done';
  /** How long the lease or the record still counts, by the store's clock; not above 0 once it has ended. */
  leftMs: number;
  /** Milliseconds since the epoch. */
  doneAtMs?: number;
  /** Of the data. Redis keeps only its beginning. */
  fingerprint?: string;
  messageId?: string;
  owner?: string;
  fencingToken?: string;
}>;

export type RedisState = Readonly<{
  /** The fields of https://redis.io/docs/latest/commands/info/. For a cluster, the worst values among its primaries. */
  info: Readonly<Record<string, string>>;
  /** When a function first connected to this data, milliseconds since the epoch. */
  markedAtMs: number | undefined;
}>;

/** The desk lacks a permission or an address: this says nothing about the deployment. */
export const notReadable = (text: string): PermanentError => new PermanentError('NOT_READABLE', text);

const PERMISSION_DENIED = 7;
/** Of Postgres. STORE_DENIED also covers a refused password, and the functions may have the same one. */
const INSUFFICIENT_PRIVILEGE = '42501';

export const isNotReadable = (error: unknown): boolean =>
  codeOf(error) === 'NOT_READABLE' ||
  propertyOf(error, 'code') === INSUFFICIENT_PRIVILEGE ||
  // The first word of an error of Redis is its code.
  (error instanceof Error && error.message.startsWith('NOPERM ')) ||
  // In MongoDB, 7 is HostNotFound.
  (propertyOf(error, 'code') === PERMISSION_DENIED && !isMongoError(error)) ||
  (error instanceof Error && isNotReadable(error.cause));

/** The last part of a resource's name. */
export const idOf = (name: string): string => name.slice(name.lastIndexOf('/') + 1);

/** The bound on one read of a claim, as the stores of claims have it by default. */
export const CALL_MS = 5_000;

export const unrecognised = (what: string): PermanentError =>
  notReadable(`the record is not one that this version wrote: ${what}`);

/** The function of that consumer, or all of them. Throws ConfigError for a consumer that is not described. */
export function functionsOf({ functions }: Description, consumer?: string): readonly DescribedFunction[] {
  if (consumer === undefined) return functions;
  if (functions.length === 0)
    throw refused('consumer', consumer, 'none, because the description has no function or subscriber');
  oneOf(...functions.map((each) => each.consumer))('consumer', consumer);
  return functions.filter((each) => each.consumer === consumer);
}

export const usesLatest = ({ environment }: DescribedFunction): boolean =>
  optional(environment, 'LATEST_KEY') !== undefined;

/** The defaults of the functions, as docs/reference.md lists them. */
const DEFAULTS = {
  HANDLER_TIMEOUT: '60s',
  DEDUP_LEASE: '30s',
  DEDUP_RETENTION: '8d',
  ORDER_GAP_TIMEOUT: '5m',
  OUTBOX_RETENTION: '8d',
} as const;

export const settingOf = ({ environment }: DescribedFunction, variable: keyof typeof DEFAULTS): Duration =>
  duration(environment, variable, DEFAULTS[variable]);
