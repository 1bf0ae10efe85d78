declare module 'ac5f078a:pubsub-guarantees' {
export * from 'ac5f078a/pubsub-guarantees/src/index';
}
declare module 'ac5f078a:pubsub-guarantees/attributes' {
export * from 'ac5f078a/pubsub-guarantees/src/wire-contract';
}
declare module 'ac5f078a:pubsub-guarantees/dead-letters' {
export * from 'ac5f078a/pubsub-guarantees/src/dead-letter/index';
}
declare module 'ac5f078a:pubsub-guarantees/dedup' {
export * from 'ac5f078a/pubsub-guarantees/src/dedup/index';
}
declare module 'ac5f078a:pubsub-guarantees/dedup/firestore' {
export * from 'ac5f078a/pubsub-guarantees/src/dedup/firestore';
}
declare module 'ac5f078a:pubsub-guarantees/dedup/postgres-inbox' {
export * from 'ac5f078a/pubsub-guarantees/src/dedup/postgres-inbox';
}
declare module 'ac5f078a:pubsub-guarantees/dedup/postgres' {
export * from 'ac5f078a/pubsub-guarantees/src/dedup/postgres';
}
declare module 'ac5f078a:pubsub-guarantees/dedup/redis' {
export * from 'ac5f078a/pubsub-guarantees/src/dedup/redis';
}
declare module 'ac5f078a:pubsub-guarantees/delay' {
export * from 'ac5f078a/pubsub-guarantees/src/delay/index';
}
declare module 'ac5f078a:pubsub-guarantees/desk' {
export * from 'ac5f078a/pubsub-guarantees/src/desk/index';
}
declare module 'ac5f078a:pubsub-guarantees/desk/firestore' {
export * from 'ac5f078a/pubsub-guarantees/src/desk/firestore';
}
declare module 'ac5f078a:pubsub-guarantees/environment' {
export * from 'ac5f078a/pubsub-guarantees/src/environment';
}
declare module 'ac5f078a:pubsub-guarantees/order' {
export * from 'ac5f078a/pubsub-guarantees/src/order/index';
}
declare module 'ac5f078a:pubsub-guarantees/jobs' {
export * from 'ac5f078a/pubsub-guarantees/src/jobs/index';
}
declare module 'ac5f078a:pubsub-guarantees/jobs/mongodb' {
export * from 'ac5f078a/pubsub-guarantees/src/jobs/mongodb';
}
declare module 'ac5f078a:pubsub-guarantees/jobs/postgres' {
export * from 'ac5f078a/pubsub-guarantees/src/jobs/postgres';
}
declare module 'ac5f078a:pubsub-guarantees/order/firestore' {
export * from 'ac5f078a/pubsub-guarantees/src/order/firestore';
}
declare module 'ac5f078a:pubsub-guarantees/outbox' {
export * from 'ac5f078a/pubsub-guarantees/src/outbox/index';
}
declare module 'ac5f078a:pubsub-guarantees/outbox/firestore' {
export * from 'ac5f078a/pubsub-guarantees/src/outbox/firestore';
}
declare module 'ac5f078a:pubsub-guarantees/outbox/postgres' {
export * from 'ac5f078a/pubsub-guarantees/src/outbox/postgres';
}
declare module 'ac5f078a:pubsub-guarantees/payload' {
export * from 'ac5f078a/pubsub-guarantees/src/payload/index';
}
declare module 'ac5f078a:pubsub-guarantees/payload/firestore' {
export * from 'ac5f078a/pubsub-guarantees/src/payload/firestore';
}
declare module 'ac5f078a:pubsub-guarantees/publish' {
export * from 'ac5f078a/pubsub-guarantees/src/publish/index';
}
declare module 'ac5f078a:pubsub-guarantees/publish/pubsub' {
export * from 'ac5f078a/pubsub-guarantees/src/publish/pubsub';
}
declare module 'ac5f078a:pubsub-guarantees/receive' {
export * from 'ac5f078a/pubsub-guarantees/src/receive/index';
}
declare module 'ac5f078a:pubsub-guarantees/receive/pubsub' {
export * from 'ac5f078a/pubsub-guarantees/src/receive/pubsub';
}
declare module 'ac5f078a:pubsub-guarantees/sagas' {
export * from 'ac5f078a/pubsub-guarantees/src/sagas/index';
}
declare module 'ac5f078a:pubsub-guarantees/sagas/firestore' {
export * from 'ac5f078a/pubsub-guarantees/src/sagas/firestore';
}
declare module 'ac5f078a:pubsub-guarantees/sagas/postgres' {
export * from 'ac5f078a/pubsub-guarantees/src/sagas/postgres';
}
declare module 'ac5f078a:pubsub-guarantees/schedules' {
export * from 'ac5f078a/pubsub-guarantees/src/schedules/index';
}
declare module 'ac5f078a:pubsub-guarantees/schedules/firestore' {
export * from 'ac5f078a/pubsub-guarantees/src/schedules/firestore';
}
declare module 'ac5f078a:pubsub-guarantees/sequence' {
export * from 'ac5f078a/pubsub-guarantees/src/sequence/index';
}
declare module 'ac5f078a:pubsub-guarantees/tasks' {
export * from 'ac5f078a/pubsub-guarantees/src/tasks/index';
}
declare module 'ac5f078a:pubsub-guarantees/tasks/cloud-tasks' {
export * from 'ac5f078a/pubsub-guarantees/src/tasks/cloud-tasks';
}
declare module 'ac5f078a:pubsub-guarantees/testing' {
export * from 'ac5f078a/pubsub-guarantees/src/testing/index';
}
declare module 'ac5f078a:pubsub-guarantees/testing/stack' {
export * from 'ac5f078a/pubsub-guarantees/src/testing/stack/index';
}
declare module 'ac5f078a/pubsub-guarantees/src/index' {
export type { BodySchema, TypedHandler, TypedMessage } from 'ac5f078a/pubsub-guarantees/src/body-schema';
export { type Clock, sleep, systemClock } from 'ac5f078a/pubsub-guarantees/src/clock';
export { contextFor } from 'ac5f078a/pubsub-guarantees/src/context';
export { type Duration, toMilliseconds } from 'ac5f078a/pubsub-guarantees/src/duration';
export { ConfigError, PermanentError, TransientError } from 'ac5f078a/pubsub-guarantees/src/errors';
export { guarded, type GuardedHandler, type GuardedOptions } from 'ac5f078a/pubsub-guarantees/src/guarded';
export { compose, type Context, type Handler, type Middleware, type SweepContext } from 'ac5f078a/pubsub-guarantees/src/handler';
export { identifierHash } from 'ac5f078a/pubsub-guarantees/src/hash';
export { consoleLog, jsonLog, type JsonLogOptions, type Log, type LogFields, silent } from 'ac5f078a/pubsub-guarantees/src/log';
export type { Attributes, Message, OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
export { ack, type AckReason, deadLetter, type Outcome, retry } from 'ac5f078a/pubsub-guarantees/src/outcome';
export { type MessageParts, outgoing } from 'ac5f078a/pubsub-guarantees/src/publish/compose-message';
export type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
export type { Sweep, Swept } from 'ac5f078a/pubsub-guarantees/src/sweep';
}
declare module 'ac5f078a/pubsub-guarantees/src/wire-contract' {
export { ATTRIBUTE, LONGEST_DELAY_SECONDS, parseDeliveryOptions, type Sequence, type DeliveryOptions, } from 'ac5f078a/pubsub-guarantees/src/attributes';
export { checkAttributes, type CheckAttributesOptions, type AppliedOption } from 'ac5f078a/pubsub-guarantees/src/check-attributes';
}
declare module 'ac5f078a/pubsub-guarantees/src/dead-letter/index' {
export { decodeMessage } from 'ac5f078a/pubsub-guarantees/src/stored-message';
export { type DeadLetteringOptions, deadLettering, WHOLE_MESSAGE } from 'ac5f078a/pubsub-guarantees/src/dead-letter/dead-lettering';
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/index' {
export type { ClaimAnswer, ClaimRequest, ClaimStore, HeldClaim, RenewalAnswer } from 'ac5f078a/pubsub-guarantees/src/dedup/claim-store';
export { dedup } from 'ac5f078a/pubsub-guarantees/src/dedup/dedup';
export { inbox, type InboxOptions } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox';
export type { InboxContext, InboxHandler } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-run';
export type { Completion, InboxStore } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-store';
export type { DedupOptions } from 'ac5f078a/pubsub-guarantees/src/dedup/settings';
export { checkWindows, type ConfigurationProblem, type SubscriptionWindows, type Windows, } from 'ac5f078a/pubsub-guarantees/src/dedup/windows';
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/firestore' {
import type { Firestore } from '@google-cloud/firestore';
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import type { ClaimStore } from 'ac5f078a/pubsub-guarantees/src/dedup/claim-store';
export { type FirestoreInboxOptions, firestoreInbox } from 'ac5f078a/pubsub-guarantees/src/dedup/firestore-inbox';
export type FirestoreClaimsOptions = Readonly<{
	collection?: string;
	callTimeout?: Duration;
	clock?: Clock;
}>;
export function firestoreClaims(firestore: Firestore, options?: FirestoreClaimsOptions): ClaimStore;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/postgres-inbox' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { PostgresOutbox } from 'ac5f078a/pubsub-guarantees/src/outbox/postgres';
import { type PostgresPool } from 'ac5f078a/pubsub-guarantees/src/postgres/connection';
import type { PostgresTransaction } from 'ac5f078a/pubsub-guarantees/src/postgres/transaction';
import type { InboxStore } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-store';
export { inTransaction, type PostgresTransaction } from 'ac5f078a/pubsub-guarantees/src/postgres/transaction';
export type PostgresInboxOptions = Readonly<{
	outbox: PostgresOutbox;
	schema?: string;
	callTimeout?: Duration;
	attemptTimeout?: Duration;
	maxAttempts?: number;
	clock?: Clock;
	log?: Log;
}>;
export type PostgresInbox = InboxStore<PostgresTransaction> & Readonly<{
	tidy(): Promise<number>;
}>;
export function migrateInbox(pool: PostgresPool, options?: Readonly<{
	schema?: string;
	clock?: Clock;
}>): Promise<void>;
export function postgresInbox(pool: PostgresPool, options: PostgresInboxOptions): PostgresInbox;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/postgres' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import { type PostgresPool } from 'ac5f078a/pubsub-guarantees/src/postgres/connection';
import type { ClaimStore } from 'ac5f078a/pubsub-guarantees/src/dedup/claim-store';
export type PostgresClaimsOptions = Readonly<{
	schema?: string;
	callTimeout?: Duration;
	clock?: Clock;
	log?: Log;
}>;
export type MigrateClaimsOptions = Readonly<{
	schema?: string;
	grants?: readonly string[];
	clock?: Clock;
}>;
export type PostgresClaims = ClaimStore & Readonly<{
	tidy(): Promise<number>;
}>;
export function migrateClaims(pool: PostgresPool, options?: MigrateClaimsOptions): Promise<void>;
export function postgresClaims(pool: PostgresPool, options?: PostgresClaimsOptions): PostgresClaims;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/redis' {
import type { Cluster, Redis, RedisOptions } from 'ioredis';
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import type { ClaimStore } from 'ac5f078a/pubsub-guarantees/src/dedup/claim-store';
export type RedisClaimsOptions = Readonly<{
	prefix?: string;
	callTimeout?: Duration;
	clock?: Clock;
}>;
export type RedisLookOptions = Readonly<{
	callTimeout?: Duration;
	clock?: Clock;
}>;
export function redisClaims(redis: Redis | Cluster, options?: RedisClaimsOptions): ClaimStore;
export function evictionWarning(redis: Redis, options?: RedisLookOptions): Promise<string | undefined>;
export function evictionPolicy(redis: Redis, options?: RedisLookOptions): Promise<string | undefined>;
export function redisTls(url: string): Pick<RedisOptions, 'tls'>;
}
declare module 'ac5f078a/pubsub-guarantees/src/delay/index' {
export { type DelayOptions, delay } from 'ac5f078a/pubsub-guarantees/src/delay/delay';
export { republish, type RepublishOptions, type RepublishPorts } from 'ac5f078a/pubsub-guarantees/src/delay/republish';
export { type RetryLaterOptions, retryLater } from 'ac5f078a/pubsub-guarantees/src/delay/retry-later';
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/index' {
export { type Action, type Actor, type Role, ROLES } from 'ac5f078a/pubsub-guarantees/src/desk/core/action';
export { keepDeadLetters } from 'ac5f078a/pubsub-guarantees/src/desk/dead-letters/keep';
export { type DescribedFunction, type Description, parseDescription } from 'ac5f078a/pubsub-guarantees/src/desk/core/description';
export type { Desk } from 'ac5f078a/pubsub-guarantees/src/desk/core/desk';
export type { Parameter } from 'ac5f078a/pubsub-guarantees/src/desk/core/parameters';
export { ACTIONS, perform, type Performed } from 'ac5f078a/pubsub-guarantees/src/desk/perform';
export { sweepPlans } from 'ac5f078a/pubsub-guarantees/src/desk/actions/plan-engine';
export type { Block, Call, Cell, Link, Table, Values } from 'ac5f078a/pubsub-guarantees/src/desk/core/view';
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/firestore' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Environment } from 'ac5f078a/pubsub-guarantees/src/environment';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { Description } from 'ac5f078a/pubsub-guarantees/src/desk/core/description';
import type { Desk } from 'ac5f078a/pubsub-guarantees/src/desk/core/desk';
export type DeskOptions = Readonly<{
	environment?: Environment;
	clock?: Clock;
	log?: Log;
}>;
export type OpenedDesk = Desk & Readonly<{
	close(): Promise<void>;
}>;
export function openDesk(description: Description, options?: DeskOptions): OpenedDesk;
}
declare module 'ac5f078a/pubsub-guarantees/src/environment' {
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type ConfigError } from 'ac5f078a/pubsub-guarantees/src/errors';
export const DEFAULT_COLLECTION_PREFIX = "pubsub-guarantees";
export type Environment = Readonly<Record<string, string | undefined>>;
export function optional(environment: Environment, variable: string): string | undefined;
export function required(environment: Environment, variable: string, accepted: string): string;
export function topic(environment: Environment, projectId: string, variable: string): string;
export function fullName(project: string, kind: 'topics' | 'subscriptions', variable: string, value: string): string;
export function choice<Value extends string>(environment: Environment, variable: string, accepted: readonly [Value, ...Value[]]): Value;
export function duration(environment: Environment, variable: string, standard: Duration, limits?: Readonly<{
	least?: Duration;
	most?: Duration;
}>): Duration;
export type Emulators = Readonly<{
	pubsub?: string;
	firestore?: string;
	tasks?: string;
}>;
export function emulators(environment: Environment): Emulators;
export function email(variable: string, value: string, accepted?: string): string;
export function delayQueues(environment: Environment, project: string): readonly string[];
export function drainingQueues(environment: Environment, project: string): readonly string[];
export const taskQueue: (environment: Environment, project: string, variable: string) => string;
export function republisherService(environment: Environment): string | undefined;
export const firestoreNames: (environment: Environment) => Readonly<{
	database: string;
	collectionPrefix: string;
}>;
export function redisNames(environment: Environment): Readonly<{
	prefix: string;
	marker: string;
}>;
export function declaredWindows(environment: Environment, isDelayed: boolean): Readonly<{
	publisherRepeatsWithin: Duration;
	delaySpread?: Duration;
	republisherOutage?: Duration;
}>;
export const isHttpUrl: (url: string) => boolean;
export function calledUrl(environment: Environment, variable: string, value: string | undefined): string;
export function project(environment: Environment): string;
export function bad(variable: string, value: string | undefined, accepted: string): ConfigError;
export function badSecret(variable: string, what: string, accepted: string): ConfigError;
export function maxBytesInFlight(environment: Environment): number;
}
declare module 'ac5f078a/pubsub-guarantees/src/order/index' {
export type { StreamListing, StreamListOptions, StreamName, StreamOperations } from 'ac5f078a/pubsub-guarantees/src/order/admin';
export { type OrderedDelivery, orderedDelivery } from 'ac5f078a/pubsub-guarantees/src/order/in-order';
export type { CounterStart, GapOptions, RetryOptions, StreamOptions } from 'ac5f078a/pubsub-guarantees/src/order/options';
export type { ListedState, StreamAdmin, StreamRef, StreamStore } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
export type { StreamDetails, StreamStatus, StreamView } from 'ac5f078a/pubsub-guarantees/src/order/admin';
export type { StreamSweep } from 'ac5f078a/pubsub-guarantees/src/order/sweep';
export type { StreamWake, Woken } from 'ac5f078a/pubsub-guarantees/src/order/wake';
export { readWake, type WakeCall, type WakeStream, type WakeTasks, wakeTasks, type WakeTasksOptions, } from 'ac5f078a/pubsub-guarantees/src/order/wake';
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/index' {
export { enqueueing } from 'ac5f078a/pubsub-guarantees/src/jobs/enqueueing';
export type { Health, HealthOptions, HealthProblem, Snapshot, Vitals } from 'ac5f078a/pubsub-guarantees/src/jobs/health';
export { JOB_LIMITS } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
export type { Enqueued, Job, JobError, JobState, Json, NewJob, Priority } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
export type { DeadJob, DeadPage, Depths, JobStore, JobTransaction, JobWriter, Recur, RecurrenceId, Rescued, Tidied, } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
export { type Jobs, jobs, type JobsOptions } from 'ac5f078a/pubsub-guarantees/src/jobs/jobs';
export { type MemoryJobs, memoryJobs, type MemoryJobsOptions, type MemoryJobTransaction } from 'ac5f078a/pubsub-guarantees/src/jobs/memory';
export type { RoleLimits } from 'ac5f078a/pubsub-guarantees/src/jobs/limits';
export { complete, type JobContext, type JobHandler, type JobOutcome } from 'ac5f078a/pubsub-guarantees/src/jobs/outcome';
export type { Recurrence } from 'ac5f078a/pubsub-guarantees/src/jobs/recurrence';
export { type Worker, worker } from 'ac5f078a/pubsub-guarantees/src/jobs/worker';
export type { RoleOptions, WorkerOptions } from 'ac5f078a/pubsub-guarantees/src/jobs/worker-options';
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/mongodb' {
import type { ClientSession, Db } from 'mongodb';
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { JobOutboxOf, JobStore } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
export type MongodbJobsOptions = Readonly<{
	collection?: string;
	outbox?: JobOutboxOf<ClientSession>;
	callTimeout?: Duration;
	rescueAfterStart?: Duration;
	clock?: Clock;
	log?: Log;
}>;
export function migrateMongodbJobs(db: Db, options?: Pick<MongodbJobsOptions, 'collection'>): Promise<void>;
export function mongodbJobs(db: Db, options?: MongodbJobsOptions): JobStore<ClientSession>;
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/postgres' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import { type PostgresPool } from 'ac5f078a/pubsub-guarantees/src/postgres/connection';
import { type ListeningClient } from 'ac5f078a/pubsub-guarantees/src/postgres/listen';
import type { PostgresTransaction } from 'ac5f078a/pubsub-guarantees/src/postgres/transaction';
import type { JobStore } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
import { type JobOutbox } from 'ac5f078a/pubsub-guarantees/src/jobs/postgres-transaction';
export { inTransaction, type PostgresTransaction } from 'ac5f078a/pubsub-guarantees/src/postgres/transaction';
export type { PostgresClient, PostgresPool, PostgresQueries } from 'ac5f078a/pubsub-guarantees/src/postgres/connection';
export type { ListeningClient } from 'ac5f078a/pubsub-guarantees/src/postgres/listen';
export { jobOutbox } from 'ac5f078a/pubsub-guarantees/src/jobs/job-outbox';
export type { JobOutbox } from 'ac5f078a/pubsub-guarantees/src/jobs/postgres-transaction';
export type PostgresJobsOptions = Readonly<{
	schema?: string;
	listen?: () => ListeningClient;
	outbox?: JobOutbox;
	callTimeout?: Duration;
	rescueAfterStart?: Duration;
	clock?: Clock;
	log?: Log;
}>;
export type MigrateOptions = Readonly<{
	schema?: string;
	grants?: Readonly<Record<string, '*' | readonly string[]>>;
	clock?: Clock;
}>;
export function migrate(pool: PostgresPool, options?: MigrateOptions): Promise<void>;
export function postgresJobs(pool: PostgresPool, options?: PostgresJobsOptions): JobStore<PostgresTransaction>;
}
declare module 'ac5f078a/pubsub-guarantees/src/order/firestore' {
import type { Firestore } from '@google-cloud/firestore';
import { type CallOptions } from 'ac5f078a/pubsub-guarantees/src/firestore/calls';
import { type FirestoreCountersOptions } from 'ac5f078a/pubsub-guarantees/src/sequence/firestore';
import type { CounterStart } from 'ac5f078a/pubsub-guarantees/src/order/options';
import type { StreamAdmin, StreamStore } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
export { type FirestoreCountersOptions, firestoreCounters } from 'ac5f078a/pubsub-guarantees/src/sequence/firestore';
export type FirestoreStreamsOptions = CallOptions & Readonly<{
	collection?: string;
	shards?: number;
}>;
export function firestoreStreams(firestore: Firestore, options?: FirestoreStreamsOptions): StreamStore & StreamAdmin;
export function firestoreCounterStart(firestore: Firestore, options?: FirestoreCountersOptions): CounterStart;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/index' {
export type { GapRepair } from 'ac5f078a/pubsub-guarantees/src/outbox/gap-repair';
export { type Added, type Outbox, outbox, type OutboxOptions, type OutboxSlot, type SlotOptions, } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox';
export type { OutboxStore, RelayStore, OutboxFailures } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
export type { OutboxSwept } from 'ac5f078a/pubsub-guarantees/src/outbox/pass';
export type { PassContext } from 'ac5f078a/pubsub-guarantees/src/outbox/pass-work';
export { type Relay, relay, type RelayOptions } from 'ac5f078a/pubsub-guarantees/src/outbox/relay';
export type { DocumentEvent } from 'ac5f078a/pubsub-guarantees/src/firestore/document-event';
export { outboxTrigger, type OutboxTriggerOptions } from 'ac5f078a/pubsub-guarantees/src/outbox/trigger';
export type { Tailed } from 'ac5f078a/pubsub-guarantees/src/outbox/tail';
export { type OutboxSender, outboxSender } from 'ac5f078a/pubsub-guarantees/src/outbox/sender';
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/firestore' {
import type { Firestore, Transaction } from '@google-cloud/firestore';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type CallOptions } from 'ac5f078a/pubsub-guarantees/src/firestore/calls';
import type { OutboxStore } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
export type FirestoreOutboxOptions = Pick<CallOptions, 'callTimeout' | 'clock'> & Readonly<{
	rows?: string;
	streams?: string;
	counters?: string;
	scope?: string;
	retention?: Duration;
	shards?: number;
}>;
export function firestoreOutbox(firestore: Firestore, options?: FirestoreOutboxOptions): OutboxStore<Transaction>;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/postgres' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type PostgresPool } from 'ac5f078a/pubsub-guarantees/src/postgres/connection';
import type { PostgresTransaction } from 'ac5f078a/pubsub-guarantees/src/postgres/transaction';
import type { OutboxStore } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
export { inTransaction, type PostgresTransaction } from 'ac5f078a/pubsub-guarantees/src/postgres/transaction';
export type PostgresOutboxOptions = Readonly<{
	projectId: string;
	schema?: string;
	shards?: number;
	retention?: Duration;
	callTimeout?: Duration;
	clock?: Clock;
}>;
export type PostgresOutbox = OutboxStore<PostgresTransaction> & Readonly<{
	written(tx: PostgresTransaction): Promise<void>;
	tidy(): Promise<number>;
}>;
export function migrateOutbox(pool: PostgresPool, options?: Readonly<{
	schema?: string;
	clock?: Clock;
}>): Promise<void>;
export function postgresOutbox(pool: PostgresPool, options: PostgresOutboxOptions): PostgresOutbox;
}
declare module 'ac5f078a/pubsub-guarantees/src/payload/index' {
export { lazyPayloads } from 'ac5f078a/pubsub-guarantees/src/payload/lazy-payloads';
export type { PayloadRef, PayloadStore, PayloadSweep } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
}
declare module 'ac5f078a/pubsub-guarantees/src/payload/firestore' {
import type { Firestore } from '@google-cloud/firestore';
import { type CallOptions } from 'ac5f078a/pubsub-guarantees/src/firestore/calls';
import { type PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
export type FirestorePayloadsOptions = CallOptions & Readonly<{
	collection?: string;
}>;
export function firestorePayloads(firestore: Firestore, options?: FirestorePayloadsOptions): PayloadStore;
}
declare module 'ac5f078a/pubsub-guarantees/src/publish/index' {
export { checkOutgoing, LIMITS } from 'ac5f078a/pubsub-guarantees/src/message';
export { type ForwardOptions, forward } from 'ac5f078a/pubsub-guarantees/src/publish/forward';
export { type PublishingOptions, publishing } from 'ac5f078a/pubsub-guarantees/src/publish/publishing';
export { type MessageSchema, schemaOf } from 'ac5f078a/pubsub-guarantees/src/publish/schema';
export { untilStopped } from 'ac5f078a/pubsub-guarantees/src/publish/until-stopped';
}
declare module 'ac5f078a/pubsub-guarantees/src/publish/pubsub' {
import { PubSub } from '@google-cloud/pubsub';
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
export type PubsubPublisherOptions = Readonly<{
	publishTimeout?: Duration;
	batchDelay?: Duration;
	batchMessages?: number;
	maxBytes?: number;
	clock?: Clock;
	log?: Log;
}>;
export type PubsubPublisher = Publisher & Readonly<{
	close(): Promise<void>;
}>;
export function pubsubPublisher(client: PubSub, options?: PubsubPublisherOptions): PubsubPublisher;
export function pubsubClient(options: Readonly<{
	projectId: string;
	emulatorHost?: string | undefined;
}>): PubSub;
}
declare module 'ac5f078a/pubsub-guarantees/src/receive/index' {
export { type BytesInFlight, bytesFor, bytesInFlight, payloadsThatFit } from 'ac5f078a/pubsub-guarantees/src/receive/bytes-in-flight';
export { type DeliverOptions, deliver } from 'ac5f078a/pubsub-guarantees/src/receive/deliver';
export { type HttpEndpointOptions, type HttpRequest, type HttpResponse, httpEndpoint, } from 'ac5f078a/pubsub-guarantees/src/receive/http-endpoint';
export { settle } from 'ac5f078a/pubsub-guarantees/src/receive/settle';
}
declare module 'ac5f078a/pubsub-guarantees/src/receive/pubsub' {
import { type Subscription } from '@google-cloud/pubsub';
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import type { Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import { type RetryPauses } from 'ac5f078a/pubsub-guarantees/src/options';
export { subscriptionWindows } from 'ac5f078a/pubsub-guarantees/src/receive/pubsub-windows';
export type ReceiveOptions = Readonly<{
	consumer: string;
	source?: string;
	clock?: Clock;
	log?: Log;
	handlerTimeout?: Duration;
	concurrency?: number;
	retry?: RetryPauses;
	maxWaiting?: number;
	maxExtension?: Duration;
	closeTimeout?: Duration;
	drainOnSigterm?: boolean;
	reopenAfter?: Duration;
}>;
export type Receiver = Readonly<{
	close(): Promise<void>;
}>;
export function receive(subscription: Subscription, handler: Handler, options: ReceiveOptions): Receiver;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/index' {
export { type CompensableStage, type CompensableStep, defineSaga, type OpenStage, type PivotStep, type RetriableStage, type RetriableStep, type Saga, type SagaDefinition, type SagaOptions, type StartOptions, type StepFunctions, } from 'ac5f078a/pubsub-guarantees/src/sagas/definition';
export { type Decision, decide, type SagaAnswer, type SagaEvent } from 'ac5f078a/pubsub-guarantees/src/sagas/decide';
export type { Instance, SagaRef, SagaState, StepKind, StepPlan, StepState, StepStatus } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
export { orchestrator, type OrchestratorOptions } from 'ac5f078a/pubsub-guarantees/src/sagas/orchestrator';
export { type OutsideContext, type OutsideOptions, outsideParticipant, type OutsideStep, type Voided, voided, } from 'ac5f078a/pubsub-guarantees/src/sagas/outside-participant';
export { type Done, done, participant, type ParticipantOptions, type ParticipantStep, type Refused, refused, type SagaStep, type StepContext, type Undone, undone, } from 'ac5f078a/pubsub-guarantees/src/sagas/participant';
export type { FoundInstance, SagaStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-store';
export { type CallAnswer, type CallOptions, type SagaList, type SagaListOptions, type Sagas, sagas, type SagasOptions, type SettleOptions, } from 'ac5f078a/pubsub-guarantees/src/sagas/sagas';
export type { StepRecord, StepRecords, StepRef, StepRule } from 'ac5f078a/pubsub-guarantees/src/sagas/step-records';
export type { TraceEnd, TraceHead, TraceRow, TraceStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-traces';
export { type CorrelatedHandler, type CorrelatedOptions, type Correlation, correlated, type Part, } from 'ac5f078a/pubsub-guarantees/src/sagas/correlated';
export { type OpenOptions, type OpenTrace, sagaTraces, type TraceNode, type Traces, type TraceView, } from 'ac5f078a/pubsub-guarantees/src/sagas/traces';
export { type SagaSweepOptions, sweepSagas } from 'ac5f078a/pubsub-guarantees/src/sagas/sweep';
export type { SagaStepView, SagaView } from 'ac5f078a/pubsub-guarantees/src/sagas/view';
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/firestore' {
import type { Firestore, Transaction } from '@google-cloud/firestore';
import { type CallOptions } from 'ac5f078a/pubsub-guarantees/src/firestore/calls';
import { type SagaStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-store';
import { type StepRecords } from 'ac5f078a/pubsub-guarantees/src/sagas/step-records';
export { type FirestoreLocks, firestoreLocks, type FirestoreLocksOptions, reread, type SemanticLock, versionOf, } from 'ac5f078a/pubsub-guarantees/src/sagas/firestore-locks';
export { firestoreTraces, type FirestoreTracesOptions } from 'ac5f078a/pubsub-guarantees/src/sagas/firestore-traces';
export type FirestoreSagasOptions = CallOptions & Readonly<{
	collection?: string;
	shards?: number;
}>;
export type FirestoreStepRecordsOptions = CallOptions & Readonly<{
	collection?: string;
}>;
export function firestoreSagas(firestore: Firestore, options?: FirestoreSagasOptions): SagaStore<Transaction>;
export function firestoreStepRecords(firestore: Firestore, options?: FirestoreStepRecordsOptions): StepRecords<Transaction>;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/postgres' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type PostgresPool } from 'ac5f078a/pubsub-guarantees/src/postgres/connection';
import type { PostgresTransaction } from 'ac5f078a/pubsub-guarantees/src/postgres/transaction';
import { type PostgresSagasOptions } from 'ac5f078a/pubsub-guarantees/src/sagas/postgres-calls';
import { type SagaStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-store';
import { type StepRecords } from 'ac5f078a/pubsub-guarantees/src/sagas/step-records';
export type { PostgresSagasOptions } from 'ac5f078a/pubsub-guarantees/src/sagas/postgres-calls';
export { postgresTraces } from 'ac5f078a/pubsub-guarantees/src/sagas/postgres-traces';
export type PostgresSagas = SagaStore<PostgresTransaction> & Readonly<{
	tidy(): Promise<number>;
}>;
export function migrateSagas(pool: PostgresPool, options?: Readonly<{
	schema?: string;
	clock?: Clock;
}>): Promise<void>;
export function postgresSagas(pool: PostgresPool, options?: PostgresSagasOptions): PostgresSagas;
export function postgresStepRecords(pool: PostgresPool, options?: PostgresSagasOptions): StepRecords<PostgresTransaction>;
}
declare module 'ac5f078a/pubsub-guarantees/src/schedules/index' {
export type { EntryState, LedgerTimes } from 'ac5f078a/pubsub-guarantees/src/schedules/entry';
export { lazyLedger } from 'ac5f078a/pubsub-guarantees/src/schedules/lazy-ledger';
export type { Ledger, TransactionalLedger } from 'ac5f078a/pubsub-guarantees/src/schedules/ledger';
export { type Change, type ScheduleParts, type Schedules, schedules, type SchedulesOptions, type Slot, } from 'ac5f078a/pubsub-guarantees/src/schedules/schedules';
export { type ScheduleSweep, sweepSchedules } from 'ac5f078a/pubsub-guarantees/src/schedules/sweep';
export type { ListOptions, ScheduleList, ScheduleView } from 'ac5f078a/pubsub-guarantees/src/schedules/views';
}
declare module 'ac5f078a/pubsub-guarantees/src/schedules/firestore' {
import type { Firestore, Transaction } from '@google-cloud/firestore';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type CallOptions } from 'ac5f078a/pubsub-guarantees/src/firestore/calls';
import { type TransactionalLedger } from 'ac5f078a/pubsub-guarantees/src/schedules/ledger';
export type FirestoreLedgerOptions = CallOptions & Readonly<{
	collection?: string;
	retention?: Duration;
	lostAfter?: Duration;
	shards?: number;
}>;
export function firestoreLedger(firestore: Firestore, options?: FirestoreLedgerOptions): TransactionalLedger<Transaction>;
}
declare module 'ac5f078a/pubsub-guarantees/src/sequence/index' {
export type { CounterStore } from 'ac5f078a/pubsub-guarantees/src/sequence/counter-store';
export { type Numbered, type Sequencer, type SequencerOptions, sequencer } from 'ac5f078a/pubsub-guarantees/src/sequence/sequencer';
}
declare module 'ac5f078a/pubsub-guarantees/src/tasks/index' {
export { decodeDelayed, type Delayed } from 'ac5f078a/pubsub-guarantees/src/tasks/task-body';
export { type NamedQueue, severalQueues } from 'ac5f078a/pubsub-guarantees/src/tasks/several-queues';
export { taskHeaders } from 'ac5f078a/pubsub-guarantees/src/tasks/task-headers';
export type { CreateLimits, Task, TaskQueue } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
}
declare module 'ac5f078a/pubsub-guarantees/src/tasks/cloud-tasks' {
import { CloudTasksClient } from '@google-cloud/tasks';
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import type { TaskQueue } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
export type TaskTarget = Readonly<{
	appEngine: Readonly<{
		service?: string;
	}>;
}> | Readonly<{
	url: string;
	serviceAccount: string;
	audience?: string;
}>;
export type CloudTasksOptions = Readonly<{
	queue: string;
	target: TaskTarget;
	callTimeout?: Duration;
	retryTimeout?: Duration;
	clock?: Clock;
	random?: () => number;
}>;
export function cloudTasksQueue(client: CloudTasksClient, options: CloudTasksOptions): TaskQueue;
export function cloudTasksClient(options?: Readonly<{
	projectId?: string;
	emulatorHost?: string | undefined;
}>): CloudTasksClient;
export function timestampOf(milliseconds: number): {
	seconds: number;
	nanos: number;
};
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/index' {
export { type MemoryInbox, memoryInbox, type MemoryTransaction } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-memory';
export { memoryClaims } from 'ac5f078a/pubsub-guarantees/src/dedup/memory';
export { type MemoryStreams, memoryStreams, type MemoryStreamsOptions } from 'ac5f078a/pubsub-guarantees/src/order/memory';
export { type MemoryOutbox, memoryOutbox, type MemoryOutboxTransaction } from 'ac5f078a/pubsub-guarantees/src/outbox/memory';
export { type MemoryPayloads, memoryPayloads } from 'ac5f078a/pubsub-guarantees/src/payload/memory';
export { type MemorySagas, memorySagas, type MemoryStepRecords, memoryStepRecords, } from 'ac5f078a/pubsub-guarantees/src/sagas/memory';
export { memoryTraces } from 'ac5f078a/pubsub-guarantees/src/sagas/memory-traces';
export { type MemoryLedger, memoryLedger, type MemoryLedgerOptions } from 'ac5f078a/pubsub-guarantees/src/schedules/memory';
export { memoryCounters } from 'ac5f078a/pubsub-guarantees/src/sequence/memory';
export { type MemoryTasks, memoryTasks } from 'ac5f078a/pubsub-guarantees/src/tasks/memory';
export { checkCommutes, type CommutesOptions } from 'ac5f078a/pubsub-guarantees/src/testing/check-commutes';
export { type AppliedCall, type AppliedCalls, type Doubles, type Effect, effect, type EffectOptions, type Effects, } from 'ac5f078a/pubsub-guarantees/src/testing/explore/effect';
export { explore, type ExploreOptions, type HandlerOf, type StageName, } from 'ac5f078a/pubsub-guarantees/src/testing/explore/explore';
export { ExploreError } from 'ac5f078a/pubsub-guarantees/src/testing/explore/failure';
export type { GivenMessage } from 'ac5f078a/pubsub-guarantees/src/testing/explore/messages';
export type { SearchOptions, SeenOf } from 'ac5f078a/pubsub-guarantees/src/testing/explore/options';
export type { HandlerParts } from 'ac5f078a/pubsub-guarantees/src/testing/explore/play';
export type { Explored } from 'ac5f078a/pubsub-guarantees/src/testing/explore/search';
export type { JobService } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/jobs';
export type { OutboxContext, OutboxHandler } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/outbox';
export type { PlainHandler, PlainMessage } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/plain';
export type { SagaService } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/saga';
export type { Invariant, Seen } from 'ac5f078a/pubsub-guarantees/src/testing/explore/verdict';
export { type MemoryPublisher, memoryPublisher } from 'ac5f078a/pubsub-guarantees/src/testing/memory-publisher';
export { recorded } from 'ac5f078a/pubsub-guarantees/src/testing/recorded';
export { type VirtualClock, virtualClock } from 'ac5f078a/pubsub-guarantees/src/testing/virtual-clock';
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/stack/index' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Sweep } from 'ac5f078a/pubsub-guarantees/src/sweep';
import type { Effects } from 'ac5f078a/pubsub-guarantees/src/testing/explore/effect';
import { type SearchOptions } from 'ac5f078a/pubsub-guarantees/src/testing/explore/options';
import type { Explored } from 'ac5f078a/pubsub-guarantees/src/testing/explore/search';
import { type LocalStack } from 'ac5f078a/pubsub-guarantees/src/testing/stack/local-stack';
export type { LocalStack } from 'ac5f078a/pubsub-guarantees/src/testing/stack/local-stack';
export type StackService<Doubles = Readonly<Record<string, object>>> = (effects: Doubles, parts: Readonly<{
	clock: Clock;
}>) => Readonly<{
	handler: Handler;
	sweep?: Sweep;
}>;
export type StackExploreOptions<Given extends Effects> = SearchOptions<Given> & Readonly<{
	module: URL;
}>;
export function exploreOnStack<Given extends Effects = Record<never, never>>(stack: LocalStack, options: StackExploreOptions<Given>): Promise<Explored>;
}
declare module 'ac5f078a/pubsub-guarantees/src/body-schema' {
import type { Context, Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import type { Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
export type BodySchema<Body> = Readonly<{
	'~standard': Readonly<{
		version: 1;
		vendor: string;
		validate(value: unknown): Verdict<Body> | Promise<Verdict<Body>>;
		types?: Readonly<{
			input: unknown;
			output: Body;
		}> | undefined;
	}>;
}>;
type Verdict<Body> = Readonly<{
	value: Body;
	issues?: undefined;
}> | Readonly<{
	issues: readonly Issue[];
}>;
type Issue = Readonly<{
	message: string;
	path?: readonly (PropertyKey | Readonly<{
		key: PropertyKey;
	}>)[] | undefined;
}>;
export type TypedMessage<Body> = Message & Readonly<{
	body: Body;
}>;
export type TypedHandler<Body> = (message: TypedMessage<Body>, context: Context) => Promise<Outcome>;
export function withBody<Body>(schema: BodySchema<Body>, handler: TypedHandler<Body>): Handler;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/clock' {
export type Cancel = () => void;
export type Clock = Readonly<{
	now(): number;
	monotonic(): number;
	after(milliseconds: number, callback: () => void): Cancel;
}>;
export type Moment = Readonly<{
	monotonicMs: number;
	wallMs: number;
}>;
export const momentOf: (clock: Clock) => Moment;
export const elapsedMs: (clock: Clock, since: Moment) => number;
export function systemClock(): Clock;
export function sleep(clock: Clock, milliseconds: number, signal?: AbortSignal): Promise<void>;
}
declare module 'ac5f078a/pubsub-guarantees/src/context' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Context } from 'ac5f078a/pubsub-guarantees/src/handler';
export function contextFor(clock: Clock, parts: Readonly<{
	consumer: string;
}> & Partial<Context>): Context;
}
declare module 'ac5f078a/pubsub-guarantees/src/duration' {
export type Duration = `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`;
export const DURATION_FORM = "a whole number and a unit of ms, s, m, h or d, for example \"30s\"";
export function toMilliseconds(duration: string, name?: string): number;
export function parseDuration(duration: unknown): number | undefined;
}
declare module 'ac5f078a/pubsub-guarantees/src/errors' {
import { type Fault } from 'ac5f078a/pubsub-guarantees/src/faults';
type Options = Readonly<{
	cause?: unknown;
}>;
abstract class CodedError extends Error {
	readonly code: string;
	constructor(code: string, message: string, options?: Options);
}
export class PermanentError extends CodedError {
}
export class TransientError extends CodedError {
	readonly retryAfterMs: number | undefined;
	constructor(code: string, message: string, options?: Options & Readonly<{
		retryAfterMs?: number;
	}>);
}
export type RefusedOption = Readonly<{
	path: string;
	value: string;
	accepted: string;
}>;
export class ConfigError extends CodedError {
	readonly option: RefusedOption | undefined;
	constructor(code: string, message: string, options?: Options & Readonly<{
		option?: RefusedOption;
	}>);
}
export const refused: (path: string, value: unknown, accepted: string) => ConfigError;
export function refusedAs(path: string, value: string, accepted: string): ConfigError;
export const inProgressElsewhere: (message: string) => TransientError;
export const leaseLost: (message: string, cause?: unknown) => TransientError;
export const storeUnavailable: (message: string, cause?: unknown) => TransientError;
export function faultOf(error: unknown): Fault;
export const countsAsAttempt: (error: unknown) => boolean;
export function codeOf(error: unknown): string;
export function textOf(error: unknown): string;
export function stackOf(error: unknown): string | undefined;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/guarded' {
import { type BodySchema, type TypedHandler } from 'ac5f078a/pubsub-guarantees/src/body-schema';
import { type Handler, type Middleware } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
export type GuardedOptions = Readonly<{
	publisher: Publisher;
	deadLetterTopic: string;
	attributes?: Middleware;
	retryLater?: Middleware;
	later?: Middleware;
	inOrder?: Middleware;
	once?: Middleware;
}>;
export type GuardedHandler = Handler & Readonly<{
	inner: Handler;
}>;
export function guarded<Body>(handler: Handler | Readonly<{
	schema: BodySchema<Body>;
	handle: TypedHandler<Body>;
}>, options: GuardedOptions): GuardedHandler;
}
declare module 'ac5f078a/pubsub-guarantees/src/handler' {
import { PermanentError, TransientError } from 'ac5f078a/pubsub-guarantees/src/errors';
import type { Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import { type Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
export type Context = Readonly<{
	consumer: string;
	source: string;
	now(): number;
	deadline: number;
	signal: AbortSignal;
	log: Log;
	fencingToken?: string;
	isLastTry?: boolean;
	possibleDuplicate?: boolean;
}>;
export type SweepContext = Omit<Context, 'source' | 'fencingToken' | 'possibleDuplicate'>;
export type Handler = (message: Message, context: Context) => Promise<Outcome>;
export type Middleware = (next: Handler) => Handler;
export function compose(handler: Handler, middleware: readonly Middleware[]): Handler;
export type LeastTime = Readonly<{
	milliseconds: number;
	option: string;
}>;
export function withLeastTime(handler: Handler, least: LeastTime): Handler;
export const leastTimeOf: (handler: Handler) => LeastTime | undefined;
export function noOutcome(value: unknown, isLastTry: boolean): TransientError | PermanentError;
}
declare module 'ac5f078a/pubsub-guarantees/src/hash' {
export function hashOf(...parts: readonly (string | Uint8Array)[]): string;
export function identifierHash(identifier: string): string;
}
declare module 'ac5f078a/pubsub-guarantees/src/log' {
export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;
export type Log = Readonly<{
	debug?(message: string, fields?: LogFields): void;
	info(message: string, fields?: LogFields): void;
	warn(message: string, fields?: LogFields): void;
	error(message: string, fields?: LogFields): void;
}>;
export const silent: Log;
export type JsonLogOptions = Readonly<{
	projectId?: string;
	labels?: Readonly<Record<string, string>>;
	debug?: boolean;
}>;
export function jsonLog(write: (line: string) => void, options?: JsonLogOptions): Log;
export function withoutIdentifiers(log: Log): Log;
export function withFields(log: Log, fields: LogFields): Log;
export function consoleLog(): Log;
export function fullConsoleLog(): Log;
}
declare module 'ac5f078a/pubsub-guarantees/src/message' {
export type Attributes = Readonly<Record<string, string>>;
export type Message = Readonly<{
	id: string;
	data: Buffer;
	attributes: Attributes;
	orderingKey?: string;
	publishTime: Date;
	assumedPublishTime?: 'not set' | 'too far ahead';
	deliveryAttempt?: number;
	subscription?: string;
}>;
export type OutgoingMessage = Readonly<{
	topic: string;
	data: Uint8Array;
	attributes: Attributes;
	orderingKey?: string;
}>;
export const LIMITS: {
	readonly attributes: 100;
	readonly attributeKeyBytes: 256;
	readonly attributeValueBytes: 1024;
	readonly orderingKeyBytes: 1024;
	readonly messageBytes: 10000000;
};
export const byteLength: (text: string) => number;
export const isReserved: (key: string) => boolean;
export function messageBytes(message: Pick<OutgoingMessage, 'data' | 'attributes' | 'orderingKey'>): number;
export const hasRoom: (message: OutgoingMessage, maxBytes: number) => boolean;
export function checkTypes(message: OutgoingMessage): void;
export function checkOutgoing(message: OutgoingMessage, maxBytes?: number): void;
}
declare module 'ac5f078a/pubsub-guarantees/src/outcome' {
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import type { OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
export type AckReason = 'handled' | 'duplicate' | 'scheduled' | 'held' | 'stale' | 'cancelled';
export type Outcome = Readonly<{
	kind: 'ack';
	reason: AckReason;
	publish?: readonly OutgoingMessage[];
}> | Readonly<{
	kind: 'retry';
	error: unknown;
	after?: Duration;
}> | Readonly<{
	kind: 'deadLetter';
	error: unknown;
	published?: true;
}>;
export function ack(reason?: AckReason, publish?: readonly OutgoingMessage[]): Outcome;
export const retry: (error: unknown, after?: Duration) => Outcome;
export const deadLetter: (error: unknown) => Outcome;
export const outcomeOf: (error: unknown) => Outcome;
export const isOutcome: (value: unknown) => value is Outcome;
export function askedPauseMs(outcome: Exclude<Outcome, {
	kind: 'ack';
}>): number;
export const askedPauseOf: (error: unknown) => number;
}
declare module 'ac5f078a/pubsub-guarantees/src/publish/compose-message' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Attributes, type OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
export type MessageParts = Readonly<{
	data?: string | Uint8Array | undefined;
	attributes?: Attributes | undefined;
	orderingKey?: string | undefined;
	dedupId?: string | undefined;
	delay?: Duration | number | undefined;
	deliverAt?: Date | string | undefined;
	scheduleKey?: string | undefined;
	cancel?: true | undefined;
	sequence?: number | undefined;
	sequenceKey?: string | undefined;
	sequenceEpoch?: string | undefined;
}>;
export type ComposeOptions = Readonly<{
	clock?: Pick<Clock, 'now'>;
	maxBytes?: number;
}>;
export function outgoing(topic: string, parts: MessageParts, options?: ComposeOptions): OutgoingMessage;
}
declare module 'ac5f078a/pubsub-guarantees/src/publish/publisher' {
import type { OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
export type Publisher = Readonly<{
	publish(message: OutgoingMessage): Promise<string>;
}>;
}
declare module 'ac5f078a/pubsub-guarantees/src/sweep' {
import type { SweepContext } from 'ac5f078a/pubsub-guarantees/src/handler';
export type Swept<Details extends object = object> = Readonly<{
	due: number;
	done: number;
	failed: number;
	isWhole: boolean;
} & Details>;
export type Sweep<Details extends object = object, Needs extends keyof SweepContext = keyof SweepContext> = (context: Pick<SweepContext, Needs>) => Promise<Swept<Details>>;
export type Tally<Details extends object = object> = {
	-readonly [Field in keyof Swept<Details>]: Swept<Details>[Field];
};
}
declare module 'ac5f078a/pubsub-guarantees/src/attributes' {
import { type Attributes, type Message } from 'ac5f078a/pubsub-guarantees/src/message';
export const ATTRIBUTE: {
	readonly dedupId: 'dedupId';
	readonly delay: 'delay';
	readonly deliverAt: 'deliverAt';
	readonly scheduleKey: 'scheduleKey';
	readonly cancel: 'cancel';
	readonly sequence: 'sequence';
	readonly sequenceKey: 'sequenceKey';
	readonly sequenceEpoch: 'sequenceEpoch';
	readonly originPublishTime: 'originPublishTime';
	readonly deliveredAfter: 'deliveredAfter';
	readonly fencingToken: 'fencingToken';
	readonly sourceSchemaName: 'sourceSchemaName';
	readonly sourceSchemaRevisionId: 'sourceSchemaRevisionId';
	readonly sourceSchemaEncoding: 'sourceSchemaEncoding';
	readonly retryAttempt: 'retryAttempt';
	readonly deadLetterReason: 'deadLetterReason';
	readonly deadLetterError: 'deadLetterError';
	readonly deadLetterConsumer: 'deadLetterConsumer';
	readonly deadLetterSource: 'deadLetterSource';
	readonly deadLetterEncoding: 'deadLetterEncoding';
	readonly traceparent: 'traceparent';
	readonly tracestate: 'tracestate';
};
export const PUBLISHED_ATTRIBUTES: readonly string[];
export const LONGEST_DELAY_SECONDS = 315360000;
export type Sequence = Readonly<{
	number: number;
	key: string;
	epoch?: string;
}>;
export type DeliveryOptions = Readonly<{
	dedupId?: string;
	deliverAtMs?: number;
	scheduleKey?: string;
	cancel?: true;
	sequence?: Sequence;
}>;
export function parseDeliveryOptions(message: Pick<Message, 'attributes' | 'publishTime' | 'orderingKey'>): DeliveryOptions;
export function refuseSchedule({ scheduleKey }: DeliveryOptions): void;
export function without(attributes: Attributes, names: readonly string[]): Attributes;
}
declare module 'ac5f078a/pubsub-guarantees/src/check-attributes' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Middleware } from 'ac5f078a/pubsub-guarantees/src/handler';
export type AppliedOption = 'later' | 'inOrder';
export type CheckAttributesOptions = Readonly<{
	clock?: Clock;
	applied: readonly AppliedOption[];
	expectsSequence?: boolean;
	strict?: boolean;
}>;
export function checkAttributes(options: CheckAttributesOptions): Middleware;
}
declare module 'ac5f078a/pubsub-guarantees/src/stored-message' {
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
export function encodeMessage(message: Message): Buffer;
export function decodeMessage(bytes: Uint8Array): Message;
}
declare module 'ac5f078a/pubsub-guarantees/src/dead-letter/dead-lettering' {
import type { Middleware } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
export type DeadLetteringOptions = Readonly<{
	maxBytes?: number;
}>;
export const WHOLE_MESSAGE = "message-v1";
export function deadLettering(publisher: Publisher, topic: string, options?: DeadLetteringOptions): Middleware;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/claim-store' {
export type ClaimRequest = Readonly<{
	key: string;
	owner: string;
	fingerprint: string;
	messageId: string;
	leaseMs: number;
	retentionMs: number;
	mayTakeOver: boolean;
}>;
export type HeldClaim = Readonly<{
	request: ClaimRequest;
	revision: string;
}>;
export type ClaimAnswer = Readonly<{
	kind: 'claimed';
	held: HeldClaim;
	fencingToken: string;
	adopted: boolean;
	recovered?: true;
}> | Readonly<{
	kind: 'inProgress';
	remainingMs: number;
}> | Readonly<{
	kind: 'duplicate';
	fingerprint: string;
	messageId: string;
}> | Readonly<{
	kind: 'conflict';
	fingerprint: string;
	messageId: string;
}> | Readonly<{
	kind: 'unrecognised';
	what: string;
}>;
export type RenewalAnswer = Readonly<{
	kind: 'renewed';
	held: HeldClaim;
	nonce: number;
}> | Readonly<{
	kind: 'lost';
}>;
export type ClaimStore = Readonly<{
	claim(request: ClaimRequest): Promise<ClaimAnswer>;
	renew(held: HeldClaim, nonce: number): Promise<RenewalAnswer>;
	complete(held: HeldClaim): Promise<'completed' | 'stolen'>;
	release(held: HeldClaim): Promise<void>;
}>;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/dedup' {
import { type Middleware } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { ClaimStore } from 'ac5f078a/pubsub-guarantees/src/dedup/claim-store';
import { type DedupOptions } from 'ac5f078a/pubsub-guarantees/src/dedup/settings';
export function dedup(claims: ClaimStore, options?: DedupOptions): Middleware;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/inbox' {
import { type Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import { type InboxHandler } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-run';
import type { InboxStore } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-store';
import { type DedupOptions } from 'ac5f078a/pubsub-guarantees/src/dedup/settings';
export type InboxOptions = Omit<DedupOptions, 'onConflict' | 'onStoreUnavailable'> & Readonly<{
	onConflict?: 'deadLetter' | 'ack';
	publisher?: Publisher;
	maxBytes?: number;
	projectId?: string;
}>;
export function inbox<Tx>(store: InboxStore<Tx>, options?: InboxOptions): (handler: InboxHandler<Tx>) => Handler;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/inbox-run' {
import type { Clock, Moment } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Context } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import { type Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
import type { Row } from 'ac5f078a/pubsub-guarantees/src/outbox/rows';
import type { Claimed, Received } from 'ac5f078a/pubsub-guarantees/src/dedup/claiming';
import type { InboxStore } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-store';
import type { DedupSettings } from 'ac5f078a/pubsub-guarantees/src/dedup/settings';
export type InboxContext<Tx> = Context & Readonly<{
	transaction: Tx;
	afterCommit(work: () => void): void;
}>;
export type InboxHandler<Tx> = (message: Message, context: InboxContext<Tx>) => Promise<Outcome>;
type Ran = Readonly<{
	kind: 'committed';
	outcome: Outcome;
	rows?: readonly Row[];
}> | Readonly<{
	kind: 'rolledBack';
	outcome: Outcome;
}>;
export type RunInTransaction = (received: Received, claimed: Claimed, sentAt: Moment) => Promise<Ran>;
export type InboxRunOptions = Readonly<{
	clock: Clock;
	settings: DedupSettings;
	hasPublisher: boolean;
	maxBytes: number;
	project: string | undefined;
}>;
export function runInTransaction<Tx>(store: InboxStore<Tx>, handler: InboxHandler<Tx>, options: InboxRunOptions): RunInTransaction;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/inbox-store' {
import type { OutboxWriter, RelayStore } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
import type { Row } from 'ac5f078a/pubsub-guarantees/src/outbox/rows';
import type { ClaimStore, HeldClaim } from 'ac5f078a/pubsub-guarantees/src/dedup/claim-store';
export type Completion = Readonly<{
	held: HeldClaim;
	rows: readonly Row[];
}>;
type InboxOutbox = RelayStore & Pick<OutboxWriter<never>, 'project'>;
export type ClaimStatus = Readonly<{
	kind: 'held';
	held: HeldClaim;
}> | Readonly<{
	kind: 'completed';
}> | Readonly<{
	kind: 'lost';
}>;
export type InboxStore<Tx> = ClaimStore & Readonly<{
	transactionMs: number;
	maxMessageBytes: number;
	outbox: InboxOutbox;
	transact(attempt: (transaction: Tx) => Promise<Completion>): Promise<void>;
	look(held: HeldClaim): Promise<ClaimStatus>;
	withdraw(held: HeldClaim): Promise<'withdrawn' | 'completed' | 'lost'>;
}>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/settings' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import type { LeastTime } from 'ac5f078a/pubsub-guarantees/src/handler';
import { type Shape } from 'ac5f078a/pubsub-guarantees/src/options';
export type DedupOptions = Readonly<{
	clock?: Clock;
	lease?: Duration;
	retention?: Duration;
	waitBudget?: Duration;
	minimumHandlerTime?: Duration;
	onConflict?: 'deadLetter' | 'ack' | 'process';
	onStoreUnavailable?: 'retry' | 'process';
	newId?: () => string;
}>;
export type DedupSettings = Readonly<{
	leaseMs: number;
	retentionMs: number;
	waitBudgetMs: number;
	minimumHandlerMs: number;
	onConflict: 'deadLetter' | 'ack' | 'process';
	onStoreUnavailable: 'retry' | 'process';
	newId: () => string;
}>;
export const SUBSCRIPTION_RETENTION_MS: number;
export const DEDUP_SHAPE: Shape<Required<DedupOptions>>;
export function dedupSettings(options: DedupOptions): DedupSettings;
export const leastTime: ({ minimumHandlerMs }: DedupSettings) => LeastTime;
export function dedupWindows({ lease, retention, waitBudget, minimumHandlerTime, }: DedupOptions): Pick<DedupSettings, 'leaseMs' | 'retentionMs' | 'waitBudgetMs' | 'minimumHandlerMs'>;
export function checkStore(store: unknown, methods: readonly string[], example: string): void;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/windows' {
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type DedupOptions } from 'ac5f078a/pubsub-guarantees/src/dedup/settings';
export type Windows = Readonly<{
	dedup?: Pick<DedupOptions, 'lease' | 'retention' | 'waitBudget' | 'minimumHandlerTime'>;
	handlerTimeout?: Duration;
	functionTimeout?: Duration;
	deliveryType?: 'push' | 'pull';
	subscription?: SubscriptionWindows;
	evictionPolicy?: string;
	publisherRepeatsWithin?: Duration;
	delaySpread?: Duration;
	republisherOutage?: Duration;
}>;
export type SubscriptionWindows = Readonly<{
	ackDeadlineMs?: number;
	messageRetentionMs?: number;
	topicRetentionMs?: number;
	hasSnapshots?: boolean;
	maxDeliveryAttempts?: number;
	minimumBackoffMs?: number;
	maximumBackoffMs?: number;
}>;
export type ConfigurationProblem = Readonly<{
	code: string;
	text: string;
}>;
export type Quantity = 'record lifetime' | 'lease' | 'message retention' | 'reach of a seek' | 'latest copy' | 'outage of the republisher' | 'handler timeout' | 'function timeout' | 'least time for a handler' | 'least time to wait and handle' | 'ack deadline' | 'delivery attempts' | 'attempts during one claim' | 'pauses of all attempts' | 'a short outage' | 'eviction policy' | 'the safe policy' | 'outbox retention' | 'latest repair' | 'gap timeout' | 'two sweeps' | 'wait for a lost task' | 'dead-letter retention' | 'longest retention' | 'lateness of the queue' | 'twice the p99 of a delivery';
type Side = readonly [name: Quantity, value: string];
export type Comparison = ConfigurationProblem & Readonly<{
	left: Side;
	must: '≥' | '>' | '=';
	right: Side;
	holds: boolean;
}>;
type Length = readonly [name: Quantity, milliseconds: number];
export const compareLengths: (left: Length, must: '≥' | '>', right: Length) => Omit<Comparison, keyof ConfigurationProblem>;
export function checkWindows(windows: Windows): readonly ConfigurationProblem[];
export function compareWindows(windows: Windows): readonly Comparison[];
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/firestore-inbox' {
import type { Firestore, Transaction } from '@google-cloud/firestore';
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import type { InboxStore } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-store';
import type { OutboxStore } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
export type FirestoreInboxOptions = Readonly<{
	collection?: string;
	outbox?: OutboxStore<Transaction>;
	callTimeout?: Duration;
	attemptTimeout?: Duration;
	maxAttempts?: number;
	clock?: Clock;
}>;
export function firestoreInbox(firestore: Firestore, options?: FirestoreInboxOptions): InboxStore<Transaction>;
}
declare module 'ac5f078a/pubsub-guarantees/src/postgres/connection' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
export type PostgresRow = Readonly<Record<string, unknown>>;
export type PostgresQueries = Readonly<{
	query(text: string, values?: unknown[]): Promise<Readonly<{
		rows: PostgresRow[];
	}>>;
}>;
export type PostgresClient = PostgresQueries & Readonly<{
	release(destroy?: boolean): void;
	on?(event: 'error', listener: (error: Error) => void): unknown;
	off?(event: 'error', listener: (error: Error) => void): unknown;
}>;
export type PostgresPool = PostgresQueries & Readonly<{
	connect(): Promise<PostgresClient>;
	on?(event: 'error' | 'connect', listener: (subject: unknown) => void): unknown;
}>;
export type Statement = (what: string, text: string, values?: readonly unknown[]) => Promise<readonly PostgresRow[]>;
export type Connection = Readonly<{
	query: Statement;
	own: PostgresQueries;
	isBusy(): boolean;
	release(destroy?: boolean): void;
}>;
export type Connections = Readonly<{
	query: Statement;
	take(): Promise<Connection>;
	kept: Statement;
	keepUntil(signal: AbortSignal): void;
}>;
export function connectionsOf(pool: PostgresPool, clock: Clock, limitMs: number): Connections;
export function jsonOf<Value>(row: PostgresRow | undefined, column: string): Value;
}
declare module 'ac5f078a/pubsub-guarantees/src/postgres/transaction' {
import { type PostgresPool, type PostgresQueries } from 'ac5f078a/pubsub-guarantees/src/postgres/connection';
export type PostgresTransaction = PostgresQueries;
export function inTransaction<Result>(pool: PostgresPool, work: (tx: PostgresTransaction) => Promise<Result>): Promise<Result>;
}
declare module 'ac5f078a/pubsub-guarantees/src/delay/delay' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Middleware } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import type { Ledger } from 'ac5f078a/pubsub-guarantees/src/schedules/ledger';
import type { TaskQueue } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
export type DelayOptions = Readonly<{
	clock?: Clock;
	topic: string;
	maxTaskBytes?: number;
	payloads?: PayloadStore;
	ledger?: Ledger;
	ledgerFor?: 'keys' | 'all';
}>;
export function delay(queue: TaskQueue, options: DelayOptions): Middleware;
}
declare module 'ac5f078a/pubsub-guarantees/src/delay/republish' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Middleware } from 'ac5f078a/pubsub-guarantees/src/handler';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import type { Ledger } from 'ac5f078a/pubsub-guarantees/src/schedules/ledger';
import { type TaskAnswer } from 'ac5f078a/pubsub-guarantees/src/delay/task-answer';
import type { TaskQueue } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
export type RepublishPorts = Readonly<{
	publisher: Publisher;
	queue: TaskQueue;
	deadLetters: Middleware;
}>;
export type RepublishOptions = Readonly<{
	clock?: Clock;
	log?: Log;
	payloads?: PayloadStore;
	ledger?: Ledger;
	allowedTopics: readonly string[];
	publishTimeout?: Duration;
	maxAttempts?: number;
	stop?: AbortSignal;
}>;
export type TaskRequest = Readonly<{
	body: Uint8Array;
	etaMs?: number;
	retryCount?: number;
}>;
export function republish(ports: RepublishPorts, options: RepublishOptions): (request: TaskRequest) => Promise<TaskAnswer>;
}
declare module 'ac5f078a/pubsub-guarantees/src/delay/retry-later' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import type { Middleware } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import type { TaskQueue } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
export type RetryLaterOptions = Readonly<{
	clock?: Clock;
	topic: string;
	maxAttempts?: number;
	inProgress?: Duration;
	contention?: Duration;
	payloads?: PayloadStore;
	maxTaskBytes?: number;
}>;
export function retryLater(queue: TaskQueue, options: RetryLaterOptions): Middleware;
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/core/action' {
import type { Desk } from 'ac5f078a/pubsub-guarantees/src/desk/core/desk';
import type { InputOf, Parameters } from 'ac5f078a/pubsub-guarantees/src/desk/core/parameters';
import type { Call, Link, View } from 'ac5f078a/pubsub-guarantees/src/desk/core/view';
export const ROLES: readonly ['viewer', 'reader', 'operator', 'editor'];
export type Role = (typeof ROLES)[number];
export type Actor = Readonly<{
	name: string;
	how: string;
	role: Role;
	hidesData?: boolean;
}>;
export const hasRole: ({ role }: Actor, needed: Role) => boolean;
export const seesData: (actor: Actor) => boolean;
export type Download = Readonly<{
	name: string;
	bytes: Uint8Array;
}>;
export type Action<Declared extends Parameters = Parameters, Result extends object = object> = Readonly<{
	name: string;
	title: string;
	summary: string;
	role: Role;
	isInMenu?: true;
	isLive?: true | 'slowly';
	parameters: Declared;
	operand?: string;
	isDraft?: true;
	run(desk: Desk, input: InputOf<Declared>, actor: Actor): Promise<Result>;
	view(result: Result, input: InputOf<Declared>): View;
	outcome?(result: Result): string;
	next?(result: Result): Call;
	download?(result: Result): Download | undefined;
	exitCode?(result: Result): number;
}>;
export type Watch = Readonly<{
	subject: string;
	link: Link;
	holds(): Promise<boolean>;
}>;
export const action: <Declared extends Parameters, Result extends object>(declared: Action<Declared, Result>) => Action;
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/dead-letters/keep' {
import type { Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Desk } from 'ac5f078a/pubsub-guarantees/src/desk/core/desk';
export function keepDeadLetters(desk: Desk): Handler;
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/core/description' {
import type { Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
const KINDS: readonly ['dedup', 'delay', 'fifo', 'pipeline', 'saga'];
type Variables = Readonly<Record<string, string>>;
type PlannedSubscription = Readonly<{
	ackDeadline?: Duration;
	retention?: Duration;
	topicRetention?: Duration;
	minimumBackoff?: Duration;
	maximumBackoff?: Duration;
	maxDeliveryAttempts?: number;
	filter?: string;
}>;
type Service = Readonly<{
	environment: Variables;
	url?: string;
	service?: string;
	account?: string;
}>;
type FunctionEntry = Service & Readonly<{
	kind: (typeof KINDS)[number];
	sourceTopic: string;
	returnTopic?: string;
	deadLetterSubscription?: string;
	pushAccount?: string;
	subscription?: PlannedSubscription;
	sweep?: Readonly<{
		every: Duration;
		job?: string;
		account?: string;
	}>;
}>;
export type Orchestrator = Readonly<{
	consumer: string;
	topic: string;
} & ({
	schema: string;
} | {
	collection: string;
})>;
type DescriptionFile = Readonly<{
	version: 1;
	project: string;
	projectNumber?: string;
	functions: readonly FunctionEntry[];
	orchestrators?: readonly Orchestrator[];
	republisher?: Service;
	localStack?: string;
	thresholds?: Readonly<{
		backlog?: number;
		wait?: Duration;
	}>;
}>;
export type DescribedFunction = FunctionEntry & Readonly<{
	consumer: string;
	source: string;
	targetTopic: string | undefined;
	deadLetterTopic: string;
	firestore: Readonly<{
		database: string;
		collectionPrefix: string;
	}>;
	claims: Readonly<{
		store: 'firestore' | 'redis' | 'postgres';
	}> | undefined;
	streams: Readonly<{
		scope: 'source' | 'consumer';
	}> | undefined;
	delays: Readonly<{
		queues: readonly string[];
		topic: string;
		ledger: 'keys' | 'all' | 'off';
	}> | undefined;
	hasOutbox: boolean;
}>;
export type Description = Omit<DescriptionFile, 'functions' | 'orchestrators'> & Readonly<{
	functions: readonly DescribedFunction[];
	orchestrators: readonly Orchestrator[];
}>;
export function parseDescription(text: string): Description;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/core/desk' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { PermanentError } from 'ac5f078a/pubsub-guarantees/src/errors';
import type { JobViews } from 'ac5f078a/pubsub-guarantees/src/jobs/job-views';
import type { Jobs } from 'ac5f078a/pubsub-guarantees/src/jobs/jobs';
import type { Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import type { StreamAdmin, StreamRef, StreamStore } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
import type { RelayStore } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
import type { PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import type { SagaStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-store';
import type { Ledger } from 'ac5f078a/pubsub-guarantees/src/schedules/ledger';
import type { CounterStore } from 'ac5f078a/pubsub-guarantees/src/sequence/counter-store';
import type { DescribedFunction, Description, Orchestrator } from 'ac5f078a/pubsub-guarantees/src/desk/core/description';
import type { Cloud } from 'ac5f078a/pubsub-guarantees/src/desk/core/cloud';
import type { ReadStores } from 'ac5f078a/pubsub-guarantees/src/desk/core/deployment';
import type { Records } from 'ac5f078a/pubsub-guarantees/src/desk/core/records';
export type Stores = Readonly<{
	claim: ReadStores['claim'];
	redis: ReadStores['redis'];
	counters: ReadStores['counters'] & CounterStore;
	streams: StreamStore & StreamAdmin;
	ledger: Ledger;
	payloads: PayloadStore;
	outbox: RelayStore;
	sagas: Pick<SagaStore<never>, 'read' | 'list'>;
}>;
export type Desk = Readonly<{
	description: Description;
	clock: Clock;
	cloud: Cloud;
	log: Log;
	records: Records;
	publisher: Publisher;
	storesOf(described: DescribedFunction): Stores;
	sagasOf(orchestrator: Orchestrator): Stores['sagas'];
	jobs: (() => Promise<Readonly<{
		queue: Pick<Jobs<never>, 'dead' | 'relaunch' | 'discard'>;
		views: JobViews;
	}>>) | undefined;
	retained(described: DescribedFunction, id: string, period: Readonly<{
		fromMs: number;
		toMs: number;
	}>): AsyncIterable<readonly Message[]>;
}>;
export const streamRefOf: ({ consumer, source, streams }: DescribedFunction, key: string) => StreamRef;
export function functionOf<Described extends Pick<DescribedFunction, 'consumer'>>(among: readonly Described[], consumer: string | undefined): Described;
export const notFound: (what: string) => PermanentError;
export const notPossible: (why: string) => PermanentError;
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/core/parameters' {
export type Parameter<Value = unknown> = Readonly<{
	kind: 'text' | 'flag' | 'list' | 'bytes';
	help: string;
	choices?: readonly string[];
	isRequired?: true;
	placeholder?: string;
	parse(name: string, given: unknown): Value;
}>;
export type Parameters = Readonly<Record<string, Parameter>>;
export type InputOf<Declared extends Parameters> = {
	readonly [Name in keyof Declared]: ReturnType<Declared[Name]['parse']>;
};
export function parseInput(parameters: Parameters, given: unknown): InputOf<Parameters>;
export const required: <Value>(parameter: Parameter<Value | undefined>) => Parameter<Value>;
export const withDefault: <Value extends string | number>(parameter: Parameter<Value | undefined>, standard: NoInfer<Value>) => Parameter<Value>;
export const text: (help: string) => Parameter<string | undefined>;
export const choice: <const Word extends string>(help: string, choices: readonly Word[]) => Parameter<Word | undefined>;
export const whole: (help: string, from: number, to?: number) => Parameter<number | undefined>;
export const duration: (help: string) => Parameter<string | undefined>;
export const time: (help: string) => Parameter<string | undefined>;
export const flag: (help: string) => Parameter<boolean>;
export const list: (help: string) => Parameter<readonly string[]>;
export const bytes: (help: string, most: number) => Parameter<Buffer | undefined>;
export const PAGE: {
	readonly pageSize: Readonly<{
		kind: 'text' | 'flag' | 'list' | 'bytes';
		help: string;
		choices?: readonly string[];
		isRequired?: true;
		placeholder?: string;
		parse(name: string, given: unknown): number;
	}>;
	readonly pageToken: Readonly<{
		kind: 'text' | 'flag' | 'list' | 'bytes';
		help: string;
		choices?: readonly string[];
		isRequired?: true;
		placeholder?: string;
		parse(name: string, given: unknown): string | undefined;
	}>;
};
export const parseAttributes: (name: string, pairs: readonly string[]) => Readonly<Record<string, string>>;
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/perform' {
import { type Action, type Actor, type Download } from 'ac5f078a/pubsub-guarantees/src/desk/core/action';
import { type Desk } from 'ac5f078a/pubsub-guarantees/src/desk/core/desk';
import type { Block, Call } from 'ac5f078a/pubsub-guarantees/src/desk/core/view';
export const ACTIONS: readonly Action[];
export type Performed = Readonly<{
	result: object;
	view: readonly Block[];
	next: Call | undefined;
	download: Download | undefined;
	exitCode: number;
}>;
export function perform(desk: Desk, actor: Actor, name: string, given: unknown): Promise<Performed>;
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/actions/plan-engine' {
import type { Swept } from 'ac5f078a/pubsub-guarantees/src/sweep';
import { type Desk } from 'ac5f078a/pubsub-guarantees/src/desk/core/desk';
import { type Until } from 'ac5f078a/pubsub-guarantees/src/desk/plans/drive';
import type { Kind } from 'ac5f078a/pubsub-guarantees/src/desk/plans/kind';
import { type Plan } from 'ac5f078a/pubsub-guarantees/src/desk/plans/plan';
export const KINDS: readonly Kind[];
export function kindOf({ action }: Pick<Plan, 'action'>): Kind;
export function sweepPlans(desk: Desk, until: Until): Promise<Swept>;
export function tryToDrive(desk: Desk, plan: Pick<Plan, 'id' | 'action'>, until: Until): Promise<Plan | undefined>;
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/core/view' {
export type Values = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;
export type Call = Readonly<{
	action: string;
	input: Values;
}>;
export type Link = Call & Readonly<{
	text: string;
}>;
type Toned = Readonly<{
	text: string;
	tone: 'good' | 'warning' | 'error';
}>;
type Command = Readonly<{
	text: string;
	isCommand: true;
}>;
type Incident = Readonly<{
	text: string;
	isIncident: true;
}>;
export type Cell = string | number | Date | Link | Toned | (Link & Toned) | Command | Incident | undefined;
export type Table = Readonly<{
	kind: 'table';
	title: string;
	columns: readonly string[];
	rows: readonly (readonly Cell[])[];
	empty: string;
	select?: Readonly<{
		parameter: string;
		values: readonly string[];
		calls: readonly Link[];
	}>;
}>;
type Charts = Readonly<{
	kind: 'charts';
	title: string;
	notes: readonly Cell[];
	fromMs: number;
	toMs: number;
	charts: readonly Readonly<{
		title: string;
		summary: string;
		points: readonly (readonly [atMs: number, value: number])[];
		threshold: number | undefined;
	}>[];
}>;
export type Block = Table | Charts | Readonly<{
	kind: 'text';
	text: Cell;
}> | Readonly<{
	kind: 'facts';
	title: string;
	facts: readonly (readonly [string, Cell])[];
}> | Readonly<{
	kind: 'data';
	title: string;
	text: string;
}> | Readonly<{
	kind: 'links';
	links: readonly Link[];
	warning?: string;
}> | Readonly<{
	kind: 'form';
	call: Link;
	ask: readonly string[];
}>;
export type View = readonly (Block | false | undefined)[];
export const link: (text: string, action: string, input?: Values) => Link;
export const links: (...all: readonly (Link | false | undefined)[]) => Block | undefined;
export const nextPage: (action: string, input: Values, pageToken: string | undefined) => Block | undefined;
export const onThisPage: (pageToken: string | undefined, nextPageToken: string | undefined) => string;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/order/admin' {
import { type StreamPolicy } from 'ac5f078a/pubsub-guarantees/src/order/options';
import type { ListedState } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
import type { Gap } from 'ac5f078a/pubsub-guarantees/src/order/gaps';
export type StreamName = Readonly<{
	consumer: string;
	source?: string;
	key: string;
}>;
export type StreamListing = Readonly<{
	streams: readonly StreamView[];
	unreadable: readonly Readonly<{
		key: string;
		source: string;
		error: unknown;
	}>[];
	nextPageToken?: string;
}>;
export type StreamListOptions = Readonly<{
	state?: ListedState;
	pageSize?: number;
	pageToken?: string;
}>;
export type StreamOperations = Readonly<{
	inspect(stream: StreamName): Promise<StreamDetails | undefined>;
	list(consumer: string, options?: StreamListOptions): Promise<StreamListing>;
	resume(stream: StreamName): Promise<boolean>;
	skip(stream: StreamName, number: number): Promise<boolean>;
}>;
export function streamAdmin(policy: StreamPolicy, hasDeadLetters: boolean): StreamOperations;
export type StreamStatus = 'blocked' | 'running' | 'stalled' | 'retrying' | 'due' | 'waiting' | 'idle';
export type StreamView = Readonly<{
	key: string;
	source: string;
	status: StreamStatus;
	last: number;
	next: number;
	held: number;
	attempts: number;
	nextTryAt?: Date;
	waitingSince?: Date;
	poison?: Readonly<{
		number: number;
		code: string;
		text: string;
		at: Date;
	}>;
	leasedUntil?: Date;
	epoch?: string;
	skipped: readonly Readonly<{
		from: number;
		to: number;
	}>[];
}>;
export type StreamDetails = StreamView & Readonly<{
	firstHeld?: number;
	gap?: Gap;
	leaseOwner?: string;
	counted?: number;
}>;
}
declare module 'ac5f078a/pubsub-guarantees/src/order/in-order' {
import { type Sequence } from 'ac5f078a/pubsub-guarantees/src/attributes';
import { type Context, type Handler, type Middleware } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import { type Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
import { type StreamOperations } from 'ac5f078a/pubsub-guarantees/src/order/admin';
import { type StreamOptions, type StreamPolicy } from 'ac5f078a/pubsub-guarantees/src/order/options';
import { type Permits } from 'ac5f078a/pubsub-guarantees/src/order/permits';
import type { StreamAdmin, StreamStore } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
import { type StreamSweep } from 'ac5f078a/pubsub-guarantees/src/order/sweep';
import { type StreamWake } from 'ac5f078a/pubsub-guarantees/src/order/wake';
import { type VisitStream } from 'ac5f078a/pubsub-guarantees/src/order/mailbox';
export type OrderedDelivery = StreamOperations & Readonly<{
	middleware: Middleware;
	sweep(handler: Handler): StreamSweep;
	wake(handler: Handler): StreamWake;
	stop(): Promise<void>;
}>;
export function orderedDelivery(store: StreamStore & StreamAdmin, options?: StreamOptions): OrderedDelivery;
export type StreamWorkers = Readonly<{
	deliver(message: Message, sequence: Sequence, context: Context, next: Handler): Promise<Outcome>;
	visit: VisitStream;
	stop(): Promise<void>;
	size(): number;
	busy(): number;
	bytes(): number;
}>;
export function streamWorkers(policy: StreamPolicy, starting?: Permits): StreamWorkers;
}
declare module 'ac5f078a/pubsub-guarantees/src/order/options' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import type { Middleware } from 'ac5f078a/pubsub-guarantees/src/handler';
import { type RetryPauses } from 'ac5f078a/pubsub-guarantees/src/options';
import type { GapRepair } from 'ac5f078a/pubsub-guarantees/src/outbox/gap-repair';
import type { PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import type { StreamAdmin, StreamRef, StreamStore } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
export type CounterStart = Readonly<{
	read(key: string): Promise<Readonly<{
		next: number;
		epoch: string;
	}> | undefined>;
}>;
export type RetryOptions = RetryPauses & Readonly<{
	maxAttempts?: number;
}>;
export type GapOptions = Readonly<{
	timeout?: Duration;
	repair?: GapRepair;
}>;
export type StreamOptions = Readonly<{
	clock?: Clock;
	streamScope?: 'source' | 'consumer';
	lease?: Duration;
	start?: number | CounterStart;
	maxAhead?: number;
	retry?: RetryOptions;
	onPoison?: 'block' | 'skip';
	onGap?: 'wait' | 'skip';
	gap?: GapOptions;
	onUnknownStale?: 'deadLetter' | 'ack';
	pageSize?: number;
	payloads?: PayloadStore;
	deadLetters?: Middleware;
	wake?: (stream: StreamRef, atMs: number) => void | Promise<void>;
	newId?: () => string;
}>;
export type StreamPolicy = Readonly<{
	store: StreamStore & StreamAdmin;
	clock: Clock;
	streamScope: 'source' | 'consumer';
	leaseMs: number;
	start: number;
	counter: CounterStart | undefined;
	maxAhead: number;
	retryMinMs: number;
	retryMaxMs: number;
	maxAttempts: number;
	onPoison: 'block' | 'skip';
	onGap: 'wait' | 'skip';
	gapTimeoutMs: number;
	repair: GapRepair | undefined;
	onUnknownStale: 'deadLetter' | 'ack';
	pageSize: number;
	payloads: PayloadStore | undefined;
	deadLetters: Middleware;
	wake: (stream: StreamRef, atMs: number) => void | Promise<void>;
	newId: () => string;
}>;
export function streamPolicy(store: StreamStore & StreamAdmin, options?: StreamOptions): StreamPolicy;
export const streamRef: ({ streamScope }: Pick<StreamPolicy, 'streamScope'>, consumer: string, source: string, key: string) => StreamRef;
}
declare module 'ac5f078a/pubsub-guarantees/src/order/stream-store' {
import type { PayloadRef } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import type { StreamPatch, StreamState } from 'ac5f078a/pubsub-guarantees/src/order/stream-state';
export type StreamRef = Readonly<{
	consumer: string;
	source: string;
	key: string;
}>;
export type HeldMessage = Readonly<{
	number: number;
	hash: string;
	source: string;
	message: Uint8Array;
	payload?: PayloadRef;
}>;
export type StreamDocument = Readonly<{
	state: StreamState | undefined;
	version: string | undefined;
	nowMs: number;
}>;
type Seen = Readonly<{
	version: string | undefined;
	state: StreamState;
}>;
export type StreamChange = Readonly<{
	patch: StreamPatch;
	create?: readonly HeldMessage[];
	remove?: readonly number[];
}>;
export type StreamTransaction = Readonly<{
	read(): Promise<StreamDocument>;
	held(from: number, limit: number): Promise<readonly HeldMessage[]>;
	commit(state: StreamState, change: StreamChange): void;
}>;
export type StreamStore = Readonly<{
	maxHeldBytes: number;
	read(ref: StreamRef): Promise<StreamDocument>;
	held(ref: StreamRef, from: number, limit: number): Promise<readonly HeldMessage[]>;
	commit(ref: StreamRef, seen: Seen, change: StreamChange): Promise<string | undefined>;
	transact<Result>(ref: StreamRef, work: (transaction: StreamTransaction) => Promise<Result>): Promise<Readonly<{
		applied: boolean;
		result: Result;
	}>>;
}>;
export type StreamAdmin = Readonly<{
	list(consumer: string, query: StreamQuery): Promise<StreamPage>;
	count(consumer: string, state: ListedState): Promise<number>;
	countHeld(ref: StreamRef): Promise<number>;
}>;
export type ListedState = 'any' | 'due' | 'waiting' | 'blocked';
export type StreamQuery = Readonly<{
	state: ListedState;
	forMs?: number;
	limit: number;
	after?: string;
}>;
export type StreamPage = Readonly<{
	streams: readonly ListedStream[];
	next?: string;
}>;
export type ListedStream = Readonly<{
	ref: StreamRef;
	state: StreamState;
	version: string;
	nowMs: number;
	error?: never;
}> | Readonly<{
	ref: StreamRef;
	error: unknown;
}>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/order/sweep' {
import type { Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Sweep } from 'ac5f078a/pubsub-guarantees/src/sweep';
import type { StreamPolicy } from 'ac5f078a/pubsub-guarantees/src/order/options';
import type { ListedStream, StreamAdmin, StreamQuery } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
import type { VisitStream } from 'ac5f078a/pubsub-guarantees/src/order/mailbox';
export type StreamSweep = Sweep<{
	drained: number;
	repaired: number;
	skipped: number;
}>;
export function streamSweep(policy: StreamPolicy, visit: VisitStream): (next: Handler) => StreamSweep;
export type PagesInTurn = (consumer: string, isOver: () => boolean) => AsyncGenerator<ListedStream, void, void>;
export function pagesInTurn(store: Pick<StreamAdmin, 'list'>, query: Pick<StreamQuery, 'state' | 'forMs'>): PagesInTurn;
}
declare module 'ac5f078a/pubsub-guarantees/src/order/wake' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { TaskQueue } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import { type StreamPolicy } from 'ac5f078a/pubsub-guarantees/src/order/options';
import type { VisitContext, VisitStream } from 'ac5f078a/pubsub-guarantees/src/order/mailbox';
export type Woken = Readonly<{
	kind: 'taken' | 'left' | 'unknown';
	drained: number;
	repaired: number;
	skipped: number;
}>;
type WokenStream = Readonly<{
	source?: string;
	key: string;
}>;
export type StreamWake = (stream: WokenStream, context: VisitContext) => Promise<Woken>;
export function streamWake(policy: StreamPolicy, visit: VisitStream): (next: Handler) => StreamWake;
export type WakeTasksOptions = Readonly<{
	consumer: string;
	clock?: Clock;
	log?: Log;
}>;
export type WakeTasks = Readonly<{
	wake(stream: WakeStream, atMs: number): Promise<void>;
	settled(): Promise<void>;
}>;
export type WakeStream = Readonly<{
	source: string;
	key: string;
}>;
export type WakeCall = Readonly<{
	consumer: string;
}> & WakeStream;
export function wakeTasks(queue: TaskQueue, options: WakeTasksOptions): WakeTasks;
export function readWake(body: Uint8Array): WakeCall;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/enqueueing' {
import type { Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import type { NewJob } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
import type { Jobs } from 'ac5f078a/pubsub-guarantees/src/jobs/jobs';
export function enqueueing(queue: Pick<Jobs<never>, 'submit' | 'wake'>, toJob: (message: Message) => NewJob): Handler;
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/health' {
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
export type Snapshot = Readonly<{
	ageMs: number;
	holder: string;
}>;
export type Vitals = Readonly<{
	backlog: number;
	longestWaitMs: number;
	meanBacklog: number | undefined;
	coveredMs: number;
	pickUpP95Ms: number | undefined;
	dead: number;
	snapshot: Snapshot | undefined;
	unseen: readonly string[];
}>;
export const SAMPLE_EVERY_MS = 60000;
export const SAMPLE_RETENTION_MS = 86400000;
export function windowOf(samples: readonly Readonly<{
	backlog: number;
}>[], waitsMs: readonly number[]): Pick<Vitals, 'meanBacklog' | 'coveredMs' | 'pickUpP95Ms'>;
export type HealthOptions = Readonly<{
	backlog?: number;
	backlogFor?: Duration;
	pickUpP95?: Duration;
	snapshotAge?: Duration;
}>;
export type HealthProblem = Readonly<{
	code: 'BACKLOG' | 'PICK_UP' | 'OLD_JOB' | 'OLD_SNAPSHOT';
	text: string;
}>;
export type Health = Readonly<{
	ok: boolean;
	problems: readonly HealthProblem[];
	vitals: Vitals;
}>;
export type Thresholds = Readonly<{
	backlog: number;
	backlogForMs: number;
	pickUpP95Ms: number;
	snapshotAgeMs: number;
}>;
export function thresholdsOf(options: HealthOptions): Thresholds;
export function judge(vitals: Vitals, thresholds: Thresholds): Health;
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/job' {
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
export type Json = string | number | boolean | null | readonly Json[] | Readonly<{
	[name: string]: Json | undefined;
}>;
export type Priority = 0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9;
export type JobState = 'ready' | 'running' | 'waiting' | 'done' | 'dead' | 'cancelled';
export type NewJob = Readonly<{
	role: string;
	kind: string;
	payload: Json;
	key?: string;
	limitKey?: string;
	priority?: Priority;
	after?: Duration;
	at?: Date;
	maxAttempts?: number;
}>;
export type Enqueued = Readonly<{
	kind: 'enqueued';
	id: string;
} | {
	kind: 'repeated';
	id: string;
	state: JobState;
} | {
	kind: 'conflict';
	first: string;
}>;
export type Job = Readonly<{
	id: string;
	role: string;
	kind: string;
	payload: Json;
	priority: Priority;
	attempt: number;
	maxAttempts: number;
	crashes: number;
	createdMs: number;
	readyMs: number;
}>;
export type ClaimedJob = Job & Readonly<{
	token: string;
	claimedMs: number;
	traceparent: string | null;
}>;
export type JobError = Readonly<{
	code: string;
	text: string;
}>;
export type Completion = Readonly<{
	publish: readonly OutgoingMessage[];
	enqueue: readonly NewJob[];
}>;
export const JOB_LIMITS: {
	readonly payloadBytes: 8192;
	readonly keyBytes: 1000;
	readonly limitKeyBytes: 200;
	readonly nameCharacters: 100;
	readonly maxAttempts: 1000;
	readonly batch: 10000;
};
export const DEFAULT_PRIORITY: Priority;
export const DEFAULT_ATTEMPTS = 3;
export const MOST_CRASHES = 3;
export const PRIORITIES: readonly Priority[];
export type CheckedJob = Readonly<{
	role: string;
	kind: string;
	payload: Json;
	key: string | undefined;
	limitKey: string | undefined;
	priority: Priority;
	delayMs: number;
	atMs: number | undefined;
	maxAttempts: number;
	traceparent: string | undefined;
}>;
export function checkJobs(jobs: readonly NewJob[]): readonly CheckedJob[];
export function checkName(path: string, name: unknown): void;
export const isJobId: (id: string) => boolean;
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/job-store' {
import { PermanentError } from 'ac5f078a/pubsub-guarantees/src/errors';
import type { OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import type { ClaimedJob, Completion, Enqueued, Job, JobError, JobState, NewJob } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
import type { Vitals } from 'ac5f078a/pubsub-guarantees/src/jobs/health';
export type HeldJob = Readonly<{
	id: string;
	token: string;
}>;
type Renewal = HeldJob & Readonly<{
	leaseMs: number;
}>;
export type Ending = Readonly<{
	kind: 'done';
} | {
	kind: 'failed';
	error: JobError;
	delayMs: number;
	counts: boolean;
} | {
	kind: 'dead';
	error: JobError;
} | {
	kind: 'released';
} | {
	kind: 'cancelled';
}>;
export type Settlement = Readonly<{
	held: HeldJob;
	ending: Ending;
}>;
export type ClaimLimits = Readonly<{
	running?: number;
	runningPerKey?: number;
	starts?: Readonly<{
		most: number;
		perMs: number;
	}>;
	startsPerKey?: Readonly<{
		most: number;
		perMs: number;
	}>;
}>;
export type ClaimQuery = Readonly<{
	roles: readonly Readonly<{
		role: string;
		leaseMs: number;
		limits?: ClaimLimits;
	}>[];
	limit: number;
	suspect: boolean;
	ageingMs: number;
}>;
export type Exchange = Readonly<{
	renew: readonly Renewal[];
	settle: readonly Settlement[];
	claim?: ClaimQuery;
}>;
export type ExchangeAnswer = Readonly<{
	renewed: readonly Renewed[];
	settled: readonly Settled[];
	claimed: readonly ClaimedJob[];
}>;
export type Renewed = Readonly<{
	kind: 'renewed';
	cancelAsked: boolean;
} | {
	kind: 'lost';
}>;
export type Settled = Readonly<{
	kind: 'settled';
	state: JobState;
} | {
	kind: 'already';
	state: JobState;
} | {
	kind: 'stolen';
} | {
	kind: 'refused';
	error: unknown;
}>;
export const keyConflict: (first: string) => PermanentError;
export type JobTransaction<Tx> = Readonly<{
	tx: Tx;
	commit(completion: Completion): Promise<Settled>;
	rollback(): Promise<void>;
}>;
export type JobOutboxOf<Tx> = Readonly<{
	add(tx: Tx, held: HeldJob, messages: readonly OutgoingMessage[]): Promise<void>;
}>;
export type Rescued = Readonly<{
	promoted: number;
	rescued: number;
	dead: number;
	cancelled: number;
	more: boolean;
}>;
export type DeadJob = Job & Readonly<{
	reason: JobError;
	diedMs: number;
}>;
export type DeadPage = Readonly<{
	items: readonly DeadJob[];
	next?: string;
}>;
type DeadQuery = Readonly<{
	role?: string;
	limit: number;
	after?: string;
}>;
export type Depths = Readonly<{
	ready: number;
	waiting: number;
	running: number;
	dead: number;
	suspects: number;
}>;
export const MOST_COUNTED = 10001;
export type RecurrenceId = Readonly<{
	role: string;
	name: string;
	cron: string;
}>;
export type Recur = Readonly<{
	id: RecurrenceId;
	fromMs: number;
	toMs: number;
	jobs: readonly NewJob[];
}>;
export const KEY_RETENTION_MS: number;
export const LOG_RETENTION_MS: number;
export type Tidied = Readonly<{
	keys: number;
	logged: number;
}>;
export type JobWriter<Tx> = Readonly<{
	write(tx: Tx, jobs: readonly NewJob[]): Promise<readonly Enqueued[]>;
}>;
export type JobStore<Tx> = JobWriter<Tx> & Readonly<{
	submit(jobs: readonly NewJob[]): Promise<readonly Enqueued[]>;
	exchange(owner: string, call: number, what: Exchange): Promise<ExchangeAnswer>;
	adopt(owner: string, call: number): Promise<readonly ClaimedJob[]>;
	begin(held: HeldJob): Promise<JobTransaction<Tx>>;
	rescue(limit: number): Promise<Rescued>;
	cancel(id: string): Promise<'cancelled' | 'requested' | 'tooLate'>;
	dead(query: DeadQuery): Promise<DeadPage>;
	relaunch(ids: readonly string[]): Promise<number>;
	discard(ids: readonly string[]): Promise<number>;
	look(role?: string): Promise<Depths>;
	vitals(windowMs: number): Promise<Vitals>;
	recurrences(ids: readonly RecurrenceId[]): Promise<Readonly<{
		nowMs: number;
		madeMs: readonly (number | undefined)[];
	}>>;
	recur(what: Recur): Promise<boolean>;
	tidy(): Promise<Tidied>;
	wake(role: string): Promise<void>;
	reserve?(signal: AbortSignal): void;
	listen?(woken: (role?: string) => void, signal: AbortSignal): Promise<void>;
}>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/jobs' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Health, type HealthOptions } from 'ac5f078a/pubsub-guarantees/src/jobs/health';
import { type Enqueued, type NewJob } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
import type { DeadPage, Depths, JobStore, Tidied } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
export type JobsOptions = Readonly<{
	clock?: Clock;
	wakeEvery?: Duration;
}>;
type DeadQuery = Readonly<{
	role?: string;
	limit?: number;
	after?: string;
}>;
export type Jobs<Tx> = Readonly<{
	enqueue(tx: Tx, jobs: readonly NewJob[]): Promise<readonly Enqueued[]>;
	submit(jobs: readonly NewJob[]): Promise<readonly Enqueued[]>;
	wake(role: string): Promise<void>;
	cancel(id: string): Promise<'cancelled' | 'requested' | 'tooLate'>;
	dead(query?: DeadQuery): Promise<DeadPage>;
	relaunch(ids: readonly string[]): Promise<number>;
	discard(ids: readonly string[]): Promise<number>;
	look(role?: string): Promise<Depths>;
	health(options?: HealthOptions): Promise<Health>;
	tidy(): Promise<Tidied>;
}>;
export function jobs<Tx>(store: JobStore<Tx>, options?: JobsOptions): Jobs<Tx>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/memory' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type MemoryRow, type Network } from 'ac5f078a/pubsub-guarantees/src/outbox/memory-table';
import { cancel, choose, claim, promote, renew, rescue, settle } from 'ac5f078a/pubsub-guarantees/src/jobs/decide';
import { chooseWithin } from 'ac5f078a/pubsub-guarantees/src/jobs/limits';
import { type JobStore } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
import { type JobTable } from 'ac5f078a/pubsub-guarantees/src/jobs/memory-table';
import { type MemoryJobTransaction } from 'ac5f078a/pubsub-guarantees/src/jobs/memory-writes';
import { mayDecide } from 'ac5f078a/pubsub-guarantees/src/jobs/recurrence';
export type { MemoryJobTransaction } from 'ac5f078a/pubsub-guarantees/src/jobs/memory-writes';
export type MemoryJobs = JobStore<MemoryJobTransaction> & Readonly<{
	transact<Result>(work: (tx: MemoryJobTransaction) => Promise<Result>): Promise<Result>;
	peek(id: string): unknown;
	rows(): readonly MemoryRow[];
}>;
export type MemoryJobsOptions = Readonly<{
	clock?: Clock;
	network?: Network;
	table?: JobTable;
	startedMs?: () => number;
}>;
export type StoreRules = Readonly<{
	choose: typeof choose;
	chooseWithin: typeof chooseWithin;
	claim: typeof claim;
	renew: typeof renew;
	settle: typeof settle;
	rescue: typeof rescue;
	promote: typeof promote;
	cancel: typeof cancel;
	mayDecide: typeof mayDecide;
}>;
export const STORE_RULES: StoreRules;
export function memoryJobs(options?: MemoryJobsOptions): MemoryJobs;
export function memoryJobsBy(rules: StoreRules, options?: MemoryJobsOptions): MemoryJobs;
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/limits' {
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Check } from 'ac5f078a/pubsub-guarantees/src/options';
import { type JobRecord } from 'ac5f078a/pubsub-guarantees/src/jobs/decide';
import type { ClaimLimits, ClaimQuery } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
type Rate = Readonly<{
	most: number;
	per: Duration;
}>;
export type RoleLimits = Readonly<{
	running?: number;
	runningPerKey?: number;
	starts?: Rate;
	startsPerKey?: Rate;
}>;
export const LONGEST_PERIOD_MS = 86400000;
export const roleLimits: Check;
export function limitsOf({ running, runningPerKey, starts, startsPerKey }: RoleLimits): ClaimLimits;
export type Usage = Readonly<{
	running(role: string, key?: string): number;
	started(periodMs: number, role: string, key?: string): number;
}>;
export function chooseWithin(records: Iterable<JobRecord>, { roles, limit, suspect, ageingMs }: ClaimQuery, usage: Usage): readonly JobRecord[];
export function room(limits: ClaimLimits, usage: Usage, role: string, key: string | undefined): number;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/outcome' {
import type { Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import { type Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
import { type Backoff } from 'ac5f078a/pubsub-guarantees/src/jobs/decide';
import type { Completion, Job, JobError, NewJob } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
import type { Ending } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
export type JobContext<Tx> = Readonly<{
	signal: AbortSignal;
	readonly fencingToken: string;
	log: Log;
	now(): number;
	isLastTry: boolean;
	transaction(): Promise<Tx>;
}>;
export type JobOutcome = Outcome | CompleteOutcome;
type CompleteOutcome = Extract<Outcome, {
	kind: 'ack';
}> & Readonly<{
	enqueue?: readonly NewJob[];
}>;
export type JobHandler<Tx = unknown> = (job: Job, context: JobContext<Tx>) => Promise<JobOutcome>;
export function complete(what: Readonly<{
	publish?: readonly OutgoingMessage[];
	enqueue?: readonly NewJob[];
}>): JobOutcome;
export type Ended = Readonly<{
	kind: 'complete';
	completion: Completion;
} | {
	kind: 'ending';
	ending: Ending;
}>;
export function endOf(outcome: JobOutcome, { attempt }: Job, backoff: Backoff, random: number): Ended;
export function outcomeOfRun(run: () => Promise<unknown>): Promise<JobOutcome>;
export const jobError: (error: unknown) => JobError;
export const endOfRefusal: (error: unknown, job: Job, backoff: Backoff, random: number) => Ending;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/recurrence' {
import { type DueTimes } from 'ac5f078a/pubsub-guarantees/src/jobs/croner';
import { type Json, type NewJob, type Priority } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
import type { RecurrenceId } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
export type Recurrence = Readonly<{
	cron: string;
	timeZone?: string;
	missed?: 'skip' | 'one' | 'all';
	missedLimit?: number;
	role: string;
	kind: string;
	payload: Json | ((dueTime: Date) => Json);
	priority?: Priority;
	maxAttempts?: number;
}>;
export type CheckedRecurrence = Readonly<{
	id: RecurrenceId;
	dueTimes: DueTimes;
	missed: 'skip' | 'one' | 'all';
	missedLimit: number;
	jobAt(ms: number): NewJob;
}>;
export type Due = Readonly<{
	toMs: number;
	dueTimes: readonly number[];
}>;
export const ON_TIME_MS = 60000;
export type RecurrenceRules = Readonly<{
	dueOf: typeof dueOf;
	keyOf: typeof keyOf;
}>;
export const RECURRENCE_RULES: RecurrenceRules;
export function keyOf({ role, name }: RecurrenceId, ms: number): string;
export const mayDecide: (madeMs: number | undefined, fromMs: number) => boolean;
export function dueOf({ dueTimes, missed, missedLimit }: Pick<CheckedRecurrence, 'dueTimes' | 'missed' | 'missedLimit'>, madeMs: number, nowMs: number): Due | undefined;
export function checkRecurrences(path: string, given: unknown): readonly CheckedRecurrence[];
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/worker' {
import { type Moment } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { JobStore } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
import { type RoleOptions, type WorkerOptions, type WorkerSettings } from 'ac5f078a/pubsub-guarantees/src/jobs/worker-options';
export type Worker = Readonly<{
	owner: string;
	running(): number;
	stop(): Promise<void>;
}>;
export type WorkerRules = Readonly<{
	leaseFrom(sent: Moment, arrived: Moment): Moment;
	mayStart(leftMs: number, leaseMs: number): boolean;
	asksForSuspect(suspectsInHand: number): boolean;
	adopts: boolean;
}>;
export const WORKER_RULES: WorkerRules;
export function worker<Tx>(store: JobStore<Tx>, roles: Readonly<Record<string, RoleOptions<Tx>>>, options?: WorkerOptions): Worker;
export function workerBy<Tx>(rules: WorkerRules, store: JobStore<Tx>, settings: WorkerSettings<Tx>): Worker;
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/worker-options' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import { type RetryPauses } from 'ac5f078a/pubsub-guarantees/src/options';
import type { ClaimLimits } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
import { type RoleLimits } from 'ac5f078a/pubsub-guarantees/src/jobs/limits';
import type { JobHandler } from 'ac5f078a/pubsub-guarantees/src/jobs/outcome';
import { type CheckedRecurrence, type Recurrence } from 'ac5f078a/pubsub-guarantees/src/jobs/recurrence';
import type { RunSettings } from 'ac5f078a/pubsub-guarantees/src/jobs/run';
export type RoleOptions<Tx = unknown> = Readonly<{
	lease?: Duration;
	runTimeout: Duration;
	retry?: RetryPauses;
	limits?: RoleLimits;
	handle: Readonly<Record<string, JobHandler<Tx>>>;
}>;
export type WorkerOptions = Readonly<{
	concurrency?: number;
	closeTimeout?: Duration;
	poll?: Duration;
	ageing?: Duration | 'off';
	recurring?: Readonly<Record<string, Recurrence>>;
	drainOnSigterm?: boolean;
	clock?: Clock;
	log?: Log;
	random?: () => number;
}>;
export type WorkerSettings<Tx> = Readonly<{
	roles: ReadonlyMap<string, Omit<RunSettings<Tx>, 'handler'> & Pick<RoleOptions<Tx>, 'handle'> & Readonly<{
		limits: ClaimLimits | undefined;
	}>>;
	concurrency: number;
	graceMs: number;
	pollMs: number;
	ageingMs: number;
	recurring: readonly CheckedRecurrence[];
	drainOnSigterm: boolean;
	clock: Clock;
	log: Log;
	random: () => number;
}>;
export function workerSettings<Tx>(roles: Readonly<Record<string, RoleOptions<Tx>>>, options: WorkerOptions): WorkerSettings<Tx>;
}
declare module 'ac5f078a/pubsub-guarantees/src/postgres/listen' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Log } from 'ac5f078a/pubsub-guarantees/src/log';
export type ListeningClient = Readonly<{
	connect(): Promise<unknown>;
	query(text: string): Promise<unknown>;
	end(): Promise<unknown>;
	on(event: 'notification', listener: (message: Readonly<{
		payload?: string | undefined;
	}>) => void): unknown;
	on(event: 'error' | 'end', listener: (error?: Error) => void): unknown;
}>;
export type ListenPorts = Readonly<{
	open: () => ListeningClient;
	clock: Clock;
	log: Log;
	random: () => number;
}>;
export function listening({ open, clock, log, random }: ListenPorts, channel: string, notified: (payload?: string) => void, signal: AbortSignal): Promise<void>;
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/postgres-transaction' {
import { type Connection, type Statement } from 'ac5f078a/pubsub-guarantees/src/postgres/connection';
import type { PostgresTransaction } from 'ac5f078a/pubsub-guarantees/src/postgres/transaction';
import { type CheckedJob, type Enqueued } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
import { type HeldJob, type JobOutboxOf, type JobTransaction } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
export type JobOutbox = JobOutboxOf<PostgresTransaction>;
export type TransactionPorts = Readonly<{
	schema: string;
	connection: Connection;
	query: Statement;
	outbox: JobOutbox | undefined;
}>;
export function handlerTransaction(ports: TransactionPorts, held: HeldJob): JobTransaction<PostgresTransaction>;
export function writeJobs(schema: string, query: Statement, jobs: readonly CheckedJob[]): Promise<readonly Enqueued[]>;
export const lineOf: (job: CheckedJob) => {
	role: string;
	kind: string;
	payload: import('ac5f078a/pubsub-guarantees/src/jobs/job').Json;
	key: string | undefined;
	limit_key: string | undefined;
	priority: import('ac5f078a/pubsub-guarantees/src/jobs/job').Priority | undefined;
	at: string | undefined;
	after_ms: number | undefined;
	max_attempts: number | undefined;
	traceparent: string | undefined;
};
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/job-outbox' {
import type { PostgresOutbox } from 'ac5f078a/pubsub-guarantees/src/outbox/postgres';
import type { JobOutbox } from 'ac5f078a/pubsub-guarantees/src/jobs/postgres-transaction';
export function jobOutbox(store: PostgresOutbox): JobOutbox;
}
declare module 'ac5f078a/pubsub-guarantees/src/firestore/calls' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Shape } from 'ac5f078a/pubsub-guarantees/src/options';
export type CallOptions = Readonly<{
	callTimeout?: Duration;
	transactionTimeout?: Duration;
	maxAttempts?: number;
	clock?: Clock;
}>;
export type Calls = Readonly<{
	clock: Clock;
	maxAttempts: number;
	call<Result>(name: string, work: () => Promise<Result>): Promise<Result>;
	transaction<Result>(name: string, work: (alive: () => void) => Promise<Result>): Promise<Result>;
}>;
export const CALL_SHAPE: Shape<Required<CallOptions>>;
export function boundedCalls(options: CallOptions): Calls;
}
declare module 'ac5f078a/pubsub-guarantees/src/sequence/firestore' {
import type { DocumentReference, Firestore } from '@google-cloud/firestore';
import { type Counter, type CounterStore } from 'ac5f078a/pubsub-guarantees/src/sequence/counter-store';
import { type CallOptions } from 'ac5f078a/pubsub-guarantees/src/firestore/calls';
export type FirestoreCountersOptions = CallOptions & Readonly<{
	collection?: string;
	scope?: string;
}>;
export function counterDocuments(firestore: Firestore, options: Pick<FirestoreCountersOptions, 'collection' | 'scope'>): (key: string) => DocumentReference;
export function firestoreCounters(firestore: Firestore, options?: FirestoreCountersOptions): CounterStore;
export function counterOf(data: Readonly<Record<string, unknown>> | undefined, path: string): Counter | undefined;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/gap-repair' {
import type { DrainPorts } from 'ac5f078a/pubsub-guarantees/src/outbox/stream-lease';
type Numbers = Readonly<{
	from: number;
	to: number;
}>;
export type GapRepair = Readonly<{
	republish(key: string, range: Numbers): Promise<readonly number[]>;
}>;
export function gapRepair(ports: DrainPorts): GapRepair;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/outbox' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import type { PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import type { OutboxWriter } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
import type { Relay } from 'ac5f078a/pubsub-guarantees/src/outbox/relay';
export type OutboxOptions = Readonly<{
	relay?: Relay;
	payloads?: PayloadStore;
	projectId?: string;
	clock?: Clock;
	maxBytes?: number;
	newId?: () => string;
}>;
export type SlotOptions = Readonly<{
	sequenceKey?: string;
	id?: string;
}>;
export type Added = Readonly<{
	numbers: readonly number[];
	isRepeat: boolean;
	afterCommit(): Promise<void>;
}>;
export type OutboxSlot = Readonly<{
	isRepeat: boolean;
	add(...messages: readonly OutgoingMessage[]): Added;
}>;
export type Outbox<Tx> = Readonly<{
	prepare(...messages: readonly OutgoingMessage[]): Promise<void>;
	reserve(transaction: Tx, options?: SlotOptions): Promise<OutboxSlot>;
}>;
export const ANY_PROJECT = "any";
export function outbox<Tx extends object>(writer: OutboxWriter<Tx>, options?: OutboxOptions): Outbox<Tx>;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store' {
import type { TransientError } from 'ac5f078a/pubsub-guarantees/src/errors';
import type { Place, Row, StreamRef } from 'ac5f078a/pubsub-guarantees/src/outbox/rows';
export type CounterHead = Readonly<{
	epoch: string;
	next: number;
	outboxed: number;
}>;
export type Written = Readonly<{
	count: number;
	place?: Place;
}>;
export type OutboxWriter<Tx> = Readonly<{
	maxMessageBytes: number;
	project(): string;
	neverReruns?: boolean;
	readSlot(transaction: Tx, firstRow: string, key: string | undefined): Promise<Readonly<{
		committed?: Written;
		head?: CounterHead;
	}>>;
	writeSlot(transaction: Tx, slot: SlotWrite): void;
}>;
type SlotWrite = Readonly<{
	rows: readonly Row[];
	head?: CounterHead & Readonly<{
		key: string;
		isNew: boolean;
	}>;
	lease?: Readonly<{
		owner: string;
		leaseMs: number;
	}>;
}>;
export type RowFailure = Readonly<{
	number: number;
	code: string;
	text: string;
}>;
export type StreamState = Readonly<{
	sent: number;
	owner: string | undefined;
	untilMs: number;
	attempts: number;
	nextTryMs: number;
	blocked: RowFailure | undefined;
	parkedMs?: number | undefined;
}>;
export type StreamWrite = Omit<StreamState, 'untilMs'> & Readonly<{
	leaseMs: number;
}>;
export type StreamView = Readonly<{
	state: StreamState | undefined;
	version: string | undefined;
	nowMs: number;
}>;
export type StreamRow = Row & Readonly<{
	place: Place;
	isSent: boolean;
	isSkipped?: true;
	createdMs: number;
	problem?: TransientError;
}>;
export type PendingRow = Readonly<{
	id: string;
	version: string;
	createdMs: number;
	dueMs: number;
	freeMs: number;
	place?: Place;
	stream?: StreamRef;
	problem?: TransientError;
}>;
type PendingPage = Readonly<{
	rows: readonly PendingRow[];
	next?: string;
	readMs: number;
}>;
export type LookedRow = Readonly<{
	createdMs: number;
	nowMs: number;
	isSelected: boolean;
	isWriters: boolean;
	place?: Place;
}>;
type FirstRow = Readonly<{
	id: string;
	isFailed: boolean;
	freeMs: number;
	nowMs: number;
}>;
export type ClaimedRow = Readonly<{
	row: Row;
	version: string;
	attempts: number;
	createdMs: number;
	nowMs: number;
}>;
export type Takeover = Readonly<{
	fromWriter?: boolean;
}>;
export type RelayStore = Readonly<{
	readStream(ref: StreamRef): Promise<StreamView>;
	writeStream(ref: StreamRef, version: string | undefined, state: StreamWrite, sent: readonly string[], selection?: Readonly<{
		parked?: readonly string[];
		isOver?: true;
		isSkipped?: true;
	}>): Promise<string | undefined>;
	after(ref: StreamRef, number: number, limit: number): Promise<readonly StreamRow[]>;
	streamOf(key: string): Promise<StreamRef | undefined>;
	bound(): Promise<number>;
	raiseBound(boundMs: number): Promise<void>;
	shards: number;
	pending(shard: number, fromMs: number, after: string | undefined, limit: number): Promise<PendingPage>;
	defer(row: Readonly<{
		id: string;
		version: string;
	}>, untilMs: number): Promise<void>;
	countBlocked(): Promise<number>;
	look(id: string): Promise<LookedRow | undefined>;
	claim(id: string, owner: string, leaseMs: number, how?: Takeover): Promise<ClaimedRow | undefined>;
	markSent(ids: readonly string[]): Promise<void>;
	remove(ids: readonly string[]): Promise<void>;
	reschedule(id: string, version: string | undefined, how: Readonly<{
		attempts: number;
		nextTryMs: number;
	}> | Readonly<{
		code: string;
		text: string;
	}>, group?: Readonly<{
		removed: readonly string[];
		next: string;
	}>): Promise<void>;
	first(prefix: string): Promise<FirstRow | undefined>;
	behind(group: string, id: string, limit: number): Promise<readonly Row[]>;
	listFailures(limit: number): Promise<OutboxFailures>;
	reopen(id: string): Promise<boolean>;
}>;
export type OutboxFailures = Readonly<{
	streams: readonly Readonly<{
		ref: StreamRef;
		blocked: RowFailure;
		sent: number;
	}>[];
	rows: readonly Readonly<{
		id: string;
		code: string;
		text: string;
	}>[];
}>;
export type OutboxStore<Tx> = OutboxWriter<Tx> & RelayStore;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/pass' {
import { type PassContext } from 'ac5f078a/pubsub-guarantees/src/outbox/pass-work';
import { type DrainPorts } from 'ac5f078a/pubsub-guarantees/src/outbox/stream-lease';
import type { Swept } from 'ac5f078a/pubsub-guarantees/src/sweep';
type Blocked = {
	blocked: number;
};
export type OutboxSwept = Swept<Blocked>;
export type Waiting = Map<string, Readonly<{
	createdMs: number;
	untilMs: number;
}>>;
export function passOver(ports: DrainPorts, context: PassContext, waiting: Waiting, { isLoop }?: {
	isLoop?: boolean | undefined;
}): Promise<Readonly<{
	swept: OutboxSwept;
	hasBacklog: boolean;
}>>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/pass-work' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Log } from 'ac5f078a/pubsub-guarantees/src/log';
export type PassContext = Readonly<{
	signal: AbortSignal;
	deadline?: number;
}>;
export const inParallel: (jobs: readonly ((() => Promise<unknown>) | undefined)[], isOver?: () => boolean) => Promise<void>;
export const withinPass: <Result>(clock: Clock, { signal, deadline }: PassContext, limitMs: number, work: (limited: AbortSignal) => Promise<Result>) => Promise<Result>;
export function attempt<Result>(log: Log, fields: Readonly<Record<string, string>>, failed: (error: unknown) => void, work: () => Promise<Result>): Promise<Result | undefined>;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/relay' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import { type GapRepair } from 'ac5f078a/pubsub-guarantees/src/outbox/gap-repair';
import type { RelayStore, OutboxFailures } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
import { type OutboxSwept } from 'ac5f078a/pubsub-guarantees/src/outbox/pass';
import type { PassContext } from 'ac5f078a/pubsub-guarantees/src/outbox/pass-work';
import type { Row, StreamRef } from 'ac5f078a/pubsub-guarantees/src/outbox/rows';
import type { DrainPorts } from 'ac5f078a/pubsub-guarantees/src/outbox/stream-lease';
import { type Tailed } from 'ac5f078a/pubsub-guarantees/src/outbox/tail';
import { type RetryPauses } from 'ac5f078a/pubsub-guarantees/src/options';
export type RelayOptions = Readonly<{
	clock?: Clock;
	log?: Log;
	payloads?: PayloadStore;
	lease?: Duration;
	publishTimeout?: Duration;
	retry?: RetryPauses;
	interval?: Duration;
	grace?: Duration;
	pageSize?: number;
	newId?: () => string;
}>;
export type Relay = Readonly<{
	flush(ref: StreamRef, upTo: number): Promise<void>;
	publishRows(rows: readonly Row[]): Promise<void>;
	flushRows(ids: readonly string[]): Promise<void>;
	tailRow(id: string): Promise<Tailed>;
	sweep(context: PassContext): Promise<OutboxSwept>;
	run(signal: AbortSignal): Promise<void>;
	listFailures(limit?: number): Promise<OutboxFailures>;
	resume(stream: string | StreamRef): Promise<boolean>;
	skip(stream: string | StreamRef, number?: number): Promise<number | undefined>;
	repair: GapRepair;
	reopen(id: string): Promise<boolean>;
}>;
export function relay(store: RelayStore, publisher: Publisher, options?: RelayOptions): Relay;
type DrainOptions = Omit<RelayOptions, 'interval' | 'grace'>;
export function portsOf(store: RelayStore, publisher: Publisher, options: DrainOptions): DrainPorts;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/firestore/document-event' {
import { PermanentError } from 'ac5f078a/pubsub-guarantees/src/errors';
export type DocumentEvent = Readonly<{
	headers: Readonly<Record<string, string | readonly string[] | undefined>>;
	rawBody: Uint8Array;
}>;
export type EventDocument = Readonly<{
	project: string;
	database: string;
	collection: string;
	id: string;
}>;
export function readCreatedDocument({ headers, rawBody }: DocumentEvent): EventDocument;
export const refusedEvent: (text: string, cause?: unknown) => PermanentError;
export function shown(value: string | undefined): string;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/trigger' {
import { type DocumentEvent } from 'ac5f078a/pubsub-guarantees/src/firestore/document-event';
import type { Relay } from 'ac5f078a/pubsub-guarantees/src/outbox/relay';
import type { Tailed } from 'ac5f078a/pubsub-guarantees/src/outbox/tail';
export type OutboxTriggerOptions = Readonly<{
	rows?: string;
	database?: string;
}>;
export function outboxTrigger(relay: Pick<Relay, 'tailRow'>, options?: OutboxTriggerOptions): (event: DocumentEvent) => Promise<Tailed>;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/tail' {
import { type UnorderedAnswer } from 'ac5f078a/pubsub-guarantees/src/outbox/unordered-rows';
import type { Place } from 'ac5f078a/pubsub-guarantees/src/outbox/rows';
import type { DrainPorts } from 'ac5f078a/pubsub-guarantees/src/outbox/stream-lease';
export type Tailed = UnorderedAnswer;
export function tail(ports: DrainPorts, id: string, graceMs: number, flush: (place: Place) => Promise<Tailed>): Promise<Tailed>;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/sender' {
import { type OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import { type OutboxOptions } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox';
import type { OutboxWriter } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
export type Transact<Tx> = <Result>(work: (transaction: Tx) => Promise<Result>) => Promise<Result>;
export type OutboxSender = Readonly<{
	send(sequenceKey: string, ...messages: readonly OutgoingMessage[]): Promise<readonly number[]>;
}>;
export function outboxSender<Tx extends object>(writer: OutboxWriter<Tx>, transact: Transact<Tx>, options?: OutboxOptions): OutboxSender;
}
declare module 'ac5f078a/pubsub-guarantees/src/payload/lazy-payloads' {
import type { PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
export function lazyPayloads(load: () => Promise<PayloadStore>): PayloadStore;
}
declare module 'ac5f078a/pubsub-guarantees/src/payload/payload-store' {
import type { Sweep } from 'ac5f078a/pubsub-guarantees/src/sweep';
export type PayloadRef = Readonly<{
	id: string;
	bytes: number;
	digest: string;
}>;
export type PayloadSweep = Sweep<object, 'signal'>;
export type PayloadStore = Readonly<{
	put(owner: string, content: Uint8Array, neededAtMs: number): Promise<PayloadRef>;
	get(ref: PayloadRef): Promise<Uint8Array>;
	duringPart?<Result>(work: () => Promise<Result>): Promise<Result>;
	done(ref: PayloadRef): Promise<void>;
	sweep: PayloadSweep;
}>;
export const KEEP_MS: number;
export const GRACE_MS = 86400000;
export const UNFINISHED_MS = 86400000;
export const REPEAT_MARGIN_MS = 86400000;
export function payloadRef(owner: string, content: Uint8Array): PayloadRef;
export const keepUntil: (neededAtMs: number, nowMs: number) => number;
}
declare module 'ac5f078a/pubsub-guarantees/src/publish/forward' {
import type { Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
export type ForwardOptions = Readonly<{
	maxBytes?: number;
}>;
export function forward(topic: string, options?: ForwardOptions): Handler;
}
declare module 'ac5f078a/pubsub-guarantees/src/publish/publishing' {
import type { Middleware } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
export type PublishingOptions = Readonly<{
	maxBytes?: number;
}>;
export function publishing(publisher: Publisher, options?: PublishingOptions): Middleware;
}
declare module 'ac5f078a/pubsub-guarantees/src/publish/schema' {
import type { Attributes } from 'ac5f078a/pubsub-guarantees/src/message';
export type MessageSchema = Readonly<{
	name: string;
	revisionId?: string;
	encoding: string;
}>;
export function schemaOf(message: Readonly<{
	attributes: Attributes;
}>): MessageSchema | undefined;
export function schemaAttributes(attributes: Attributes): Attributes;
export const withoutOlderSchema: (attributes: Attributes, received: Attributes) => Attributes;
}
declare module 'ac5f078a/pubsub-guarantees/src/publish/until-stopped' {
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
export function untilStopped(publisher: Publisher, stop: AbortSignal): Publisher;
}
declare module 'ac5f078a/pubsub-guarantees/src/receive/bytes-in-flight' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import { type Capability } from 'ac5f078a/pubsub-guarantees/src/telemetry/instruments';
export type BytesInFlight = Readonly<{
	during<Result>(work: () => Promise<Result>): Promise<Result>;
	duringPart<Result>(work: () => Promise<Result>): Promise<Result>;
	take(bytes: number): boolean;
}>;
export type BytesInFlightOptions = Readonly<{
	limit: number;
	clock?: Clock;
	log?: Log;
	capability: Capability;
}>;
export function bytesFor(memoryBytes: number): number;
export function bytesInFlight(options: BytesInFlightOptions): BytesInFlight;
export function payloadsThatFit(payloads: PayloadStore, room: BytesInFlight): PayloadStore;
}
declare module 'ac5f078a/pubsub-guarantees/src/receive/deliver' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import { type Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
export type DeliverOptions = Readonly<{
	consumer: string;
	source?: string;
	clock?: Clock;
	log?: Log;
	handlerTimeout: Duration;
	stop?: AbortSignal;
	isLastTry?: boolean;
	report?: (outcome: Outcome, log: Log) => void;
}>;
export function deliver(handler: Handler, message: Message, options: DeliverOptions): Promise<Outcome>;
export function outcomeFields(message: Message, outcome: Outcome): Record<string, string>;
export function logOutcome(message: Message, outcome: Outcome, log: Log): void;
}
declare module 'ac5f078a/pubsub-guarantees/src/receive/http-endpoint' {
import type { Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import { type HttpRequest } from 'ac5f078a/pubsub-guarantees/src/receive/http-request';
export type { HttpRequest } from 'ac5f078a/pubsub-guarantees/src/receive/http-request';
export type HttpResponse = Readonly<{
	status: number;
	body: string;
}>;
export type HttpEndpointOptions = Readonly<{
	consumer: string;
	source?: string;
	clock?: Clock;
	log?: Log;
	handlerTimeout: Duration;
	publisher?: Publisher;
	deadLetterTopic?: string;
	stop?: AbortSignal;
}>;
export function httpEndpoint(handler: Handler, options: HttpEndpointOptions): (request: HttpRequest) => Promise<HttpResponse>;
}
declare module 'ac5f078a/pubsub-guarantees/src/receive/settle' {
import { type Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
export function settle(outcome: Outcome): 'ack' | 'nack';
export function isPublished({ publish }: Outcome & {
	kind: 'ack';
}): boolean;
}
declare module 'ac5f078a/pubsub-guarantees/src/options' {
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
export type Check = (path: string, value: unknown) => void;
export type Shape<Options> = Readonly<Record<keyof Options, Check>>;
export function checkOptions<Options extends object>(options: unknown, shape: Shape<Required<Options>>, path?: string): void;
export function required(check: Check): Check;
export const anything: Check;
export const duration: Check;
export const durationFrom: (least: Duration, most?: Duration) => Check;
export const text: Check;
export const anyText: Check;
export const keptFor: (least: Duration) => Check;
export const name: Check;
export const fullTopic: Check;
export const address: Check;
export function hostAndPort(path: string, value: unknown): Readonly<{
	host: string;
	port: number;
}>;
export const flag: Check;
export const callable: Check;
export const number: Check;
export const isObject: Check;
export const bytes: Check;
export const signal: Check;
export const whole: (from: number, to?: number) => Check;
export const oneOf: (...accepted: readonly string[]) => Check;
export const listOf: (check: Check, what?: string) => Check;
export const objectOf: <Options extends object>(shape: Shape<Required<Options>>) => Check;
export const holding: (checks: Readonly<Record<string, Check>>) => Check;
export type RetryPauses = Readonly<{
	min?: Duration;
	max?: Duration;
}>;
export const RETRY_SHAPE: Shape<Required<RetryPauses>>;
export function retryPauses({ min, max }: RetryPauses | undefined, standardMin: Duration, standardMax: Duration, path?: string): Readonly<{
	minMs: number;
	maxMs: number;
}>;
type Length = Readonly<{
	path: string;
	given: Duration | undefined;
	standard: Duration;
}>;
export const checkAtMost: (small: Length, large: Length, because?: string) => void;
export const checkBelow: (small: Length, large: Length, because?: string) => void;
export const port: (methods: readonly string[], example: string) => Check;
export const clock: Check;
export const log: Check;
export const sweepContext: Check;
export const publisher: Check;
export const taskQueue: Check;
export const payloads: Check;
export const transaction: Check;
export const ledger: Check;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/receive/pubsub-windows' {
import type { PubSub } from '@google-cloud/pubsub';
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { SubscriptionWindows } from 'ac5f078a/pubsub-guarantees/src/dedup/windows';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
export function subscriptionWindows(client: PubSub, subscription: string, options?: Readonly<{
	callTimeout?: Duration;
	clock?: Clock;
}>): Promise<SubscriptionWindows | undefined>;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/definition' {
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import type { StepPlan } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
export type CompensableStep<Data, Next = Data> = Readonly<{
	topic: string;
	do?(data: Data): unknown;
	undo(data: Data, reply: unknown): unknown;
	replied?(data: Data, reply: unknown): Next;
	replyTimeout?: Duration;
	maxAttempts?: number;
	when?(data: Data): boolean;
}>;
export type PivotStep<Data, Next = Data> = Readonly<{
	topic: string;
	do(data: Data): unknown;
	replied?(data: Data, reply: unknown): Next;
	replyTimeout?: Duration;
	maxAttempts?: number;
}>;
export type RetriableStep<Data, Next = Data> = Readonly<{
	topic: string;
	do(data: Data): unknown;
	replied?(data: Data, reply: unknown): Next;
	replyTimeout?: Duration;
	when?(data: Data): boolean;
}>;
export type SagaOptions = Readonly<{
	version: number;
	deadline?: Duration;
}>;
export type StartOptions = Readonly<{
	topic: string;
}>;
export type StepFunctions = Readonly<{
	do?(data: unknown): unknown;
	undo?(data: unknown, reply: unknown): unknown;
	replied?(data: unknown, reply: unknown): unknown;
	when?(data: unknown): boolean;
}>;
export type SagaDefinition = Readonly<{
	name: string;
	version: number;
	deadlineMs: number | undefined;
	plan: readonly StepPlan[];
	functions: Readonly<Record<string, StepFunctions>>;
}>;
export type Saga<Start> = SagaDefinition & Readonly<{
	start(id: string, data: Start, options: StartOptions): OutgoingMessage;
}>;
export type OpenStage<Start, Data> = Readonly<{
	compensable<Next = Data>(name: string, step: CompensableStep<Data, Next>): CompensableStage<Start, Next>;
	compensableGroup(steps: Readonly<Record<string, CompensableStep<Data>>>): CompensableStage<Start, Data>;
	pivot<Next = Data>(name: string, step: PivotStep<Data, Next>): RetriableStage<Start, Next>;
}> & RetriableSteps<Start, Data>;
type RetriableSteps<Start, Data> = Readonly<{
	retriable<Next = Data>(name: string, step: RetriableStep<Data, Next>): RetriableStage<Start, Next>;
	retriableGroup(steps: Readonly<Record<string, RetriableStep<Data>>>): RetriableStage<Start, Data>;
}>;
export type CompensableStage<Start, Data> = Saga<Start> & OpenStage<Start, Data>;
export type RetriableStage<Start, Data> = Saga<Start> & RetriableSteps<Start, Data>;
export const NAME: RegExp;
export function defineSaga<Data>(name: string, options: SagaOptions): OpenStage<Data, Data>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/decide' {
import type { Outcome } from 'ac5f078a/pubsub-guarantees/src/sagas/attributes';
import type { SagaDefinition } from 'ac5f078a/pubsub-guarantees/src/sagas/definition';
import { type Action, type Instance, type SagaRef } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
import type { Sending } from 'ac5f078a/pubsub-guarantees/src/sagas/messages';
import { type OperatorAnswer, type OperatorEvent } from 'ac5f078a/pubsub-guarantees/src/sagas/operations';
export type SagaEvent = Readonly<{
	id?: string;
}> & (Readonly<{
	kind: 'start';
	ref: SagaRef;
	body: string;
}> | Readonly<{
	kind: 'reply';
	step: string;
	action: Action;
	outcome: Outcome;
	reply: string;
	code?: string;
}> | Readonly<{
	kind: 'tick';
	arm: number;
}> | Readonly<{
	kind: 'sweep';
}> | OperatorEvent);
export type SagaAnswer = 'started' | 'moved' | 'stale' | 'unknown' | 'conflict' | 'failed' | OperatorAnswer;
export type Decision = Readonly<{
	answer: SagaAnswer;
	instance?: Instance;
	commands: readonly Sending[];
	tick?: Readonly<{
		arm: number;
		atMs: number;
	}>;
}>;
export const SWEEP_GRACE_MS = 120000;
export function decide(definition: SagaDefinition, found: Instance | undefined, event: SagaEvent, nowMs: number): Decision;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/instance' {
export type SagaRef = Readonly<{
	consumer: string;
	saga: string;
	id: string;
}>;
export type StepKind = 'begun' | 'compensable' | 'pivot' | 'retriable';
export type StepPlan = Readonly<{
	name: string;
	kind: StepKind;
	group: number;
	topic: string;
	timeoutMs: number;
	attempts: number;
}>;
export type Action = 'do' | 'undo' | 'withdraw';
export type StepStatus = 'idle' | 'skipped' | 'doing' | 'withdrawing' | 'done' | 'refused' | 'undoing' | 'undone';
export type StepState = Readonly<{
	status: StepStatus;
	attempt: number;
	body?: string;
	sentAtMs?: number | 'commit';
	waitMs?: number;
	known?: true;
	reply?: string;
	problem?: string;
}>;
export type HistoryEntry = Readonly<{
	atMs: number;
	event: string;
	id?: string;
	answer?: string;
}>;
export type SagaState = 'running' | 'compensating' | 'completed' | 'compensated';
export type Instance = Readonly<{
	ref: SagaRef;
	version: number;
	startHash: string;
	state: SagaState;
	plan: readonly StepPlan[];
	steps: Readonly<Record<string, StepState>>;
	data: string;
	reason?: string;
	deadlineAtMs?: number;
	late?: true;
	arm: number;
	armedAtMs?: number;
	wakeAtMs?: number;
	failure?: Readonly<{
		text: string;
		times: number;
	}>;
	history: readonly HistoryEntry[];
	startedAtMs: number;
	atMs: number;
}>;
export const instanceId: ({ consumer, saga, id }: SagaRef) => string;
export const isEnded: ({ state }: Pick<Instance, 'state'>) => boolean;
export const stepOf: (steps: Instance['steps'], name: string) => StepState;
export const openAction: ({ status }: Pick<StepState, 'status'>) => Action | undefined;
type Planned = Pick<Instance, 'plan' | 'steps'>;
export const isDecided: ({ plan, steps }: Planned) => boolean;
export const asCommitted: (instance: Instance, atMs: number) => Instance;
export function problemsOf({ failure, steps, state, }: Pick<Instance, 'failure' | 'steps' | 'state'>): readonly string[];
export const isParked: (instance: Instance) => boolean;
export const dueMs: ({ sentAtMs, waitMs }: StepState, nowMs: number) => number;
export const MAX_INSTANCE_BYTES = 900000;
export const MAX_DATA_BYTES = 500000;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/orchestrator' {
import type { InboxHandler } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-run';
import { decide } from 'ac5f078a/pubsub-guarantees/src/sagas/decide';
import type { SagaDefinition } from 'ac5f078a/pubsub-guarantees/src/sagas/definition';
import type { SagaStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-store';
export type OrchestratorOptions = Readonly<{
	topic: string;
	projectId?: string;
}>;
export function orchestrator<Tx>(store: SagaStore<Tx>, sagas: readonly SagaDefinition[], options: OrchestratorOptions): InboxHandler<Tx>;
export function orchestratorBy<Tx>(rules: typeof decide, store: SagaStore<Tx>, sagas: readonly SagaDefinition[], options: OrchestratorOptions): InboxHandler<Tx>;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/outside-participant' {
import type { Context, Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import { type Done, type Refused, type SagaStep, type Undone } from 'ac5f078a/pubsub-guarantees/src/sagas/participant';
import type { StepRecords } from 'ac5f078a/pubsub-guarantees/src/sagas/step-records';
export type Voided = Readonly<{
	kind: 'voided';
}>;
export const voided: () => Voided;
export type OutsideContext = Context & Readonly<{
	saga: SagaStep;
}>;
export type OutsideStep = Readonly<{
	call?(body: unknown, context: OutsideContext): Promise<Done | Refused | Voided>;
	refund?(body: unknown, context: OutsideContext): Promise<Undone | Refused>;
}>;
export type OutsideOptions = Readonly<{
	replyTo: readonly string[];
	projectId?: string;
	steps: Readonly<Record<string, OutsideStep>>;
}>;
export function outsideParticipant<Tx>(records: StepRecords<Tx>, options: OutsideOptions): Handler;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/participant' {
import type { InboxContext, InboxHandler } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-run';
import type { Context } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import { type Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
import { type Command } from 'ac5f078a/pubsub-guarantees/src/sagas/attributes';
import type { StepRecords, StepRef } from 'ac5f078a/pubsub-guarantees/src/sagas/step-records';
import { type Answer } from 'ac5f078a/pubsub-guarantees/src/sagas/step-rules';
export type SagaStep = Readonly<{
	saga: string;
	id: string;
	step: string;
	key: string;
	attempt: number;
}>;
export type Done = Readonly<{
	kind: 'done';
	reply: string;
}>;
export type Refused = Readonly<{
	kind: 'refused';
	code: string;
}>;
export type Undone = Readonly<{
	kind: 'undone';
	reply: string;
}>;
export const done: (reply?: unknown) => Done;
export function refused(code: string): Refused;
export const undone: (reply?: unknown) => Undone;
export type StepContext<Tx> = InboxContext<Tx> & Readonly<{
	saga: SagaStep;
}>;
export type ParticipantStep<Tx> = Readonly<{
	do?(body: unknown, context: StepContext<Tx>): Promise<Done | Refused>;
	undo?(body: unknown, context: StepContext<Tx>): Promise<Undone | Refused>;
}>;
export type ParticipantOptions<Tx> = Readonly<{
	replyTo: readonly string[];
	projectId?: string;
	steps: Readonly<Record<string, ParticipantStep<Tx>>>;
}>;
export function participant<Tx>(records: StepRecords<Tx>, options: ParticipantOptions<Tx>): InboxHandler<Tx>;
export function observeStep({ saga, id, step, action }: Command, { consumer }: Pick<Context, 'consumer'>, steps: Readonly<Record<string, unknown>>, work: () => Promise<Outcome>): Promise<Outcome>;
export function commandIn(message: Message, { consumer }: Pick<Context, 'consumer'>, { topics, project }: AcceptedTopics): Readonly<{
	ref: StepRef;
	command: Command;
	body: unknown;
}>;
export const stepIn: ({ saga, id, step, attempt }: Command) => SagaStep;
export const answered: (message: Message, command: Command, answer: Answer) => Outcome;
export const unknownStep: ({ step, action }: Command) => Outcome;
export function checkRecords(records: unknown, methods: readonly string[]): void;
export type AcceptedTopics = Readonly<{
	topics: readonly string[];
	project: string | undefined;
}>;
export function checkParticipant(options: unknown, functions: readonly string[], records: Pick<StepRecords<never>, 'project'>): AcceptedTopics;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/saga-store' {
import type { Instance, SagaRef, SagaState } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
export type FoundInstance = Readonly<{
	instance: Instance | undefined;
	nowMs: number;
}>;
export type DueInstance = Readonly<{
	ref: SagaRef;
	wakeAtMs: number;
}>;
export type Page<Item> = Readonly<{
	items: readonly Item[];
	next?: string;
}>;
export type SagaQuery = Readonly<{
	consumer: string;
	saga?: string;
	state?: SagaState;
	parked?: boolean;
	version?: number;
	startedBeforeMs?: number;
	limit: number;
	after?: string;
}>;
export type SagaStore<Tx> = Readonly<{
	project?(): string | undefined;
	readIn(transaction: Tx, ref: SagaRef): Promise<FoundInstance>;
	writeIn(transaction: Tx, instance: Instance): void;
	read(ref: SagaRef): Promise<FoundInstance>;
	shards: number;
	due(consumer: string, shard: number, graceMs: number, limit: number, after?: string): Promise<Page<DueInstance>>;
	list(query: SagaQuery): Promise<Page<Instance>>;
}>;
export type SagaTimes = Readonly<{
	endedRetentionMs: number;
}>;
export const SAGA_TIMES: SagaTimes;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/sagas' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import { type SagaState } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
import type { OperatorAnswer, SettledOutcome } from 'ac5f078a/pubsub-guarantees/src/sagas/operations';
import type { SagaStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-store';
import { type SagaView } from 'ac5f078a/pubsub-guarantees/src/sagas/view';
export type SagasOptions = Readonly<{
	consumer: string;
	topic: string;
	publisher: Publisher;
	clock?: Clock;
	answerTimeout?: Duration;
}>;
export type SagaListOptions = Readonly<{
	saga?: string;
	state?: SagaState;
	parked?: boolean;
	version?: number;
	olderThan?: Duration;
	pageSize?: number;
	pageToken?: string;
}>;
export type SagaList = Readonly<{
	sagas: readonly SagaView[];
	nextPageToken?: string;
}>;
export type CallOptions = Readonly<{
	call?: string;
}>;
export type SettleOptions = CallOptions & Readonly<{
	outcome: SettledOutcome;
	reason: string;
	reply?: unknown;
}>;
export type CallAnswer = Readonly<{
	call: string;
	answer: OperatorAnswer | 'failed' | 'ended' | 'unknown';
}>;
export type Sagas = Readonly<{
	inspect(saga: string, id: string): Promise<SagaView | undefined>;
	list(options?: SagaListOptions): Promise<SagaList>;
	cancel(saga: string, id: string, options?: CallOptions): Promise<CallAnswer>;
	retry(saga: string, id: string, options?: CallOptions): Promise<CallAnswer>;
	settle(saga: string, id: string, step: string, options: SettleOptions): Promise<CallAnswer>;
}>;
export function sagas(store: Pick<SagaStore<never>, 'read' | 'list'>, options: SagasOptions): Sagas;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/step-records' {
export type StepRef = Readonly<{
	consumer: string;
	saga: string;
	id: string;
	step: string;
}>;
export type StepRecordState = 'started' | 'done' | 'refused' | 'cancelled' | 'undoing' | 'undone';
export type StepRecord = Readonly<{
	ref: StepRef;
	state: StepRecordState;
	reply: string;
	code?: string;
	body?: string;
}>;
export type StepRule<Answer> = (record: StepRecord | undefined) => Readonly<{
	answer: Answer;
	record?: StepRecord;
}>;
export type StepRecords<Tx> = Readonly<{
	project?(): string | undefined;
	readIn(transaction: Tx, ref: StepRef): Promise<StepRecord | undefined>;
	writeIn(transaction: Tx, record: StepRecord): void;
	buffered<Result>(transaction: Tx, work: (own: Tx) => Promise<Readonly<{
		result: Result;
		isKept: boolean;
	}>>): Promise<Result>;
	change<Answer>(ref: StepRef, rule: StepRule<Answer>): Promise<Answer>;
}>;
export const stepRecordId: ({ consumer, saga, id, step }: StepRef) => string;
export const STEP_RETENTION_MS: number;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/saga-traces' {
import type { Page } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-store';
export type TraceEnd = 'completed' | 'compensated';
export type TraceRow = Readonly<{
	correlationId: string;
	consumer: string;
	dedupId: string;
	causationId?: string;
	outcome: string;
	sent: readonly string[];
	atMs: number | 'commit';
}>;
export type TraceHead = Readonly<{
	correlationId: string;
	beganAtMs?: number;
	end?: TraceEnd;
	endedAtMs?: number;
}>;
type Trace = Readonly<{
	head: TraceHead | undefined;
	rows: readonly TraceRow[];
}>;
export type TraceStore<Tx> = Readonly<{
	isKnownIn(transaction: Tx, correlationId: string): Promise<boolean>;
	beginIn(transaction: Tx, correlationId: string): void;
	endIn(transaction: Tx, correlationId: string, end: TraceEnd): void;
	writeIn(transaction: Tx, row: TraceRow): void;
	read(correlationId: string): Promise<Trace>;
	open(olderMs: number, limit: number, after?: string): Promise<Page<TraceHead>>;
}>;
export const correlationName: (correlationId: string) => string;
export const rowName: ({ correlationId, consumer, dedupId }: TraceRow) => string;
export const inOrder: (rows: readonly TraceRow[]) => readonly TraceRow[];
export const TRACE_RETENTION_MS: number;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/correlated' {
import type { InboxContext, InboxHandler } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-run';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import type { TraceEnd, TraceStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-traces';
import type { StepRecords } from 'ac5f078a/pubsub-guarantees/src/sagas/step-records';
export type CorrelatedOptions<Tx> = Readonly<{
	traces: TraceStore<Tx>;
	records?: StepRecords<Tx>;
}>;
export type Part = Readonly<{
	state: 'new' | 'done' | 'cancelled' | 'undone';
	done(): void;
	cancelled(): void;
	undone(): void;
}>;
export type Correlation = Readonly<{
	id: string;
	step(name: string): Promise<Part>;
	end(how: TraceEnd): void;
}>;
export type CorrelatedHandler<Tx> = (message: Message, context: InboxContext<Tx> & Readonly<{
	correlation: Correlation;
}>) => ReturnType<InboxHandler<Tx>>;
export function correlated<Tx>(options: CorrelatedOptions<Tx>): (handler: CorrelatedHandler<Tx>) => InboxHandler<Tx>;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/traces' {
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import type { TraceEnd, TraceStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-traces';
export type TraceNode = Readonly<{
	consumer: string;
	dedupId: string;
	outcome: string;
	sent: readonly string[];
	at: Date;
	caused: readonly TraceNode[];
}>;
export type TraceView = Readonly<{
	correlationId: string;
	beganAt?: Date;
	end?: TraceEnd;
	endedAt?: Date;
	messages: readonly TraceNode[];
}>;
export type OpenTrace = Readonly<{
	correlationId: string;
	beganAt: Date;
}>;
export type OpenOptions = Readonly<{
	olderThan: Duration;
	pageSize?: number;
	pageToken?: string;
}>;
export type Traces = Readonly<{
	of(correlationId: string): Promise<TraceView | undefined>;
	open(options: OpenOptions): Promise<Readonly<{
		open: readonly OpenTrace[];
		nextPageToken?: string;
	}>>;
}>;
export function sagaTraces(store: Pick<TraceStore<never>, 'read' | 'open'>): Traces;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/sweep' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import type { Sweep } from 'ac5f078a/pubsub-guarantees/src/sweep';
import type { SagaStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-store';
export type SagaSweepOptions = Readonly<{
	topic: string;
	clock?: Clock;
}>;
export function sweepSagas(store: Pick<SagaStore<never>, 'due' | 'list' | 'shards'>, publisher: Publisher, options: SagaSweepOptions): Sweep;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/view' {
import { type HistoryEntry, type Instance, type SagaState, type StepKind, type StepStatus } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
export type SagaStepView = Readonly<{
	name: string;
	kind: StepKind;
	group: number;
	topic: string;
	status: StepStatus;
	attempt: number;
	sentAt?: Date;
	reply?: unknown;
	problem?: string;
}>;
export type SagaView = Readonly<{
	saga: string;
	id: string;
	version: number;
	state: SagaState;
	isEnded: boolean;
	isParked: boolean;
	problems: readonly string[];
	isLate: boolean;
	reason?: string;
	data: unknown;
	steps: readonly SagaStepView[];
	startedAt: Date;
	changedAt: Date;
	deadlineAt?: Date;
	wakeAt?: Date;
	history: readonly HistoryEntry[];
}>;
export function viewOf(instance: Instance): SagaView;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/firestore-locks' {
import { type CollectionReference, type DocumentReference, type DocumentSnapshot, type Transaction } from '@google-cloud/firestore';
import type { SagaStep } from 'ac5f078a/pubsub-guarantees/src/sagas/participant';
export type FirestoreLocksOptions = Readonly<{
	field?: string;
}>;
export type SemanticLock = Readonly<{
	status: 'free' | 'mine' | 'taken' | 'missing';
	snapshot: DocumentSnapshot;
	heldBy?: string;
	take(): void;
	release(): void;
}>;
export type FirestoreLocks = Readonly<{
	read(transaction: Transaction, id: string, saga: Pick<SagaStep, 'saga' | 'id'>): Promise<SemanticLock>;
	heldBy(saga: string, id: string): Promise<readonly DocumentReference[]>;
}>;
export function firestoreLocks(collection: CollectionReference, options?: FirestoreLocksOptions): FirestoreLocks;
export function versionOf(snapshot: DocumentSnapshot): string;
export function reread(transaction: Transaction, document: DocumentReference, version: string): Promise<DocumentSnapshot | undefined>;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/firestore-traces' {
import { type Firestore, type Transaction } from '@google-cloud/firestore';
import { type CallOptions } from 'ac5f078a/pubsub-guarantees/src/firestore/calls';
import { type TraceStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-traces';
export type FirestoreTracesOptions = CallOptions & Readonly<{
	collection?: string;
}>;
export function firestoreTraces(firestore: Firestore, options?: FirestoreTracesOptions): TraceStore<Transaction>;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/postgres-calls' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type Connections, type PostgresPool, type Statement } from 'ac5f078a/pubsub-guarantees/src/postgres/connection';
export type PostgresSagasOptions = Readonly<{
	schema?: string;
	projectId?: string;
	callTimeout?: Duration;
	clock?: Clock;
}>;
export type SagaCalls = Readonly<{
	schema: string;
	s: string;
	clock: Clock;
	projectId: string | undefined;
	query: Statement;
	take: Connections['take'];
}>;
export const SCHEMA = "sagas";
export const checkPool: (pool: unknown) => void;
export function sagaCalls(pool: PostgresPool, options: PostgresSagasOptions): SagaCalls;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/postgres-traces' {
import { type PostgresPool } from 'ac5f078a/pubsub-guarantees/src/postgres/connection';
import type { PostgresTransaction } from 'ac5f078a/pubsub-guarantees/src/postgres/transaction';
import { type PostgresSagasOptions } from 'ac5f078a/pubsub-guarantees/src/sagas/postgres-calls';
import { type TraceStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-traces';
export function postgresTraces(pool: PostgresPool, options?: PostgresSagasOptions): TraceStore<PostgresTransaction>;
}
declare module 'ac5f078a/pubsub-guarantees/src/schedules/entry' {
import type { Delayed } from 'ac5f078a/pubsub-guarantees/src/tasks/task-body';
export type Version = Readonly<{
	atMs: number;
	id: string;
}>;
export type ScheduleRef = Readonly<{
	consumer: string;
	source: string;
	key?: string;
	identity?: string;
}>;
export type EntryState = 'unscheduled' | 'scheduled' | 'firing' | 'delivered' | 'deadLettered' | 'refused' | 'cancelled';
export type Run = Readonly<{
	token: string;
	untilMs: number;
}>;
export type Entry = Readonly<{
	ref: ScheduleRef;
	version: Version;
	floor?: Version;
	state: EntryState;
	generation: string;
	attempt: number;
	tried?: Readonly<{
		times: number;
		atMs: number;
	}>;
	dueTimeMs?: number;
	delayed?: Delayed;
	firing?: Run;
	inFlight?: readonly Run[];
	atMs: number;
}>;
export type LedgerTimes = Readonly<{
	firingLeaseMs: number;
	unscheduledGraceMs: number;
	lostGraceMs: number;
	endedRetentionMs: number;
}>;
export const MAX_ENTRY_BYTES = 500000;
export const entryId: ({ consumer, source, key, identity }: ScheduleRef) => string;
export function compareVersions(one: Version, other: Version): number;
export function topVersion({ version, floor }: Pick<Entry, 'version' | 'floor'>): Version;
export const versionAfter: (entry: Entry | undefined, nowMs: number, id: string) => Version;
export const isPending: ({ state }: Pick<Entry, 'state'>) => boolean;
export const PUBLISH_MS = 30000;
export const isInFlight: (entry: Entry | undefined, nowMs: number) => boolean;
export function runsLeftBy(entry: Entry, nowMs: number): readonly Run[];
export function sweepAtMs(entry: Entry, times: LedgerTimes): number | undefined;
export const expiresAtMs: (entry: Entry, { endedRetentionMs }: LedgerTimes) => number | undefined;
}
declare module 'ac5f078a/pubsub-guarantees/src/schedules/lazy-ledger' {
import { type Ledger } from 'ac5f078a/pubsub-guarantees/src/schedules/ledger';
export type LazyLedgerOptions = Readonly<{
	times?: Ledger['times'];
	shards?: number;
}>;
export function lazyLedger(load: () => Promise<Ledger>, options?: LazyLedgerOptions): Ledger;
}
declare module 'ac5f078a/pubsub-guarantees/src/schedules/ledger' {
import type { Decision, Rule } from 'ac5f078a/pubsub-guarantees/src/schedules/decide';
import type { Entry, LedgerTimes } from 'ac5f078a/pubsub-guarantees/src/schedules/entry';
export type Found = Readonly<{
	entry: Entry | undefined;
	nowMs: number;
}>;
export type DueEntry = Readonly<{
	id: string;
	dueMs: number;
	version: string;
}>;
export type Page<Item> = Readonly<{
	items: readonly Item[];
	next?: string;
}>;
export type ListQuery = Readonly<{
	consumer: string;
	source: string;
	prefix: string;
	beforeMs?: number;
	limit: number;
	after?: string;
}>;
export type Ledger = Readonly<{
	times: LedgerTimes;
	change<Answer>(id: string, rule: Rule<Answer>): Promise<Decision<Answer>>;
	read(id: string): Promise<Found>;
	shards: number;
	due(consumer: string, shard: number, limit: number, after?: string): Promise<Page<DueEntry>>;
	defer(item: DueEntry, consumer: string, untilMs: number): Promise<void>;
	pending(consumer: string): Promise<number>;
	list(query: ListQuery): Promise<Page<Entry>>;
}>;
export type TransactionalLedger<Transaction> = Ledger & Readonly<{
	readIn(transaction: Transaction, id: string): Promise<Found>;
	writeIn(transaction: Transaction, id: string, entry: Entry): void;
}>;
export const LEDGER_TIMES: LedgerTimes;
}
declare module 'ac5f078a/pubsub-guarantees/src/schedules/schedules' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { TaskQueue } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
import type { PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import { type MessageParts } from 'ac5f078a/pubsub-guarantees/src/publish/compose-message';
import { type Answered } from 'ac5f078a/pubsub-guarantees/src/schedules/decide';
import type { TransactionalLedger } from 'ac5f078a/pubsub-guarantees/src/schedules/ledger';
import { type ListOptions, type ScheduleList, type ScheduleView } from 'ac5f078a/pubsub-guarantees/src/schedules/views';
export type SchedulesOptions = Readonly<{
	clock?: Clock;
	consumer: string;
	source: string;
	topic: string;
	maxTaskBytes?: number;
	payloads?: PayloadStore;
}>;
export type ScheduleParts = Omit<MessageParts, 'scheduleKey' | 'cancel' | 'sequence' | 'sequenceKey' | 'sequenceEpoch'>;
export type Change<Done extends string> = Readonly<{
	answer: Answered<Done>;
	afterCommit(): Promise<void>;
}>;
export type Slot = Readonly<{
	found: ScheduleView | undefined;
	put(parts: ScheduleParts): Promise<Change<'scheduled'>>;
	cancel(): Change<'cancelled'>;
}>;
export type Schedules<Transaction> = Readonly<{
	reserve(transaction: Transaction, key: string): Promise<Slot>;
	put(transaction: Transaction, key: string, parts: ScheduleParts): Promise<Change<'scheduled'>>;
	cancel(transaction: Transaction, key: string): Promise<Change<'cancelled'>>;
	get(key: string): Promise<ScheduleView | undefined>;
	reopen(key: string): Promise<boolean>;
	list(options?: ListOptions): Promise<ScheduleList>;
}>;
export function schedules<Transaction extends object>(ledger: TransactionalLedger<Transaction>, queue: TaskQueue, options: SchedulesOptions): Schedules<Transaction>;
}
declare module 'ac5f078a/pubsub-guarantees/src/schedules/sweep' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { TaskQueue } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
import type { Sweep } from 'ac5f078a/pubsub-guarantees/src/sweep';
import type { Ledger } from 'ac5f078a/pubsub-guarantees/src/schedules/ledger';
export type ScheduleSweep = Sweep<{
	refused: number;
}>;
export function sweepSchedules(ledger: Ledger, queue: TaskQueue, options?: Readonly<{
	clock?: Clock;
}>): ScheduleSweep;
}
declare module 'ac5f078a/pubsub-guarantees/src/schedules/views' {
import { type Entry, type EntryState } from 'ac5f078a/pubsub-guarantees/src/schedules/entry';
import type { Ledger } from 'ac5f078a/pubsub-guarantees/src/schedules/ledger';
export type ScheduleView = Readonly<{
	key: string;
	state: EntryState;
	isPending: boolean;
	deliverAt?: Date;
}>;
export type ListOptions = Readonly<{
	before?: Date;
	prefix?: string;
	pageSize?: number;
	pageToken?: string;
}>;
export type ScheduleList = Readonly<{
	schedules: readonly ScheduleView[];
	nextPageToken?: string;
}>;
export function viewOf(entry: Entry): ScheduleView;
export const lister: (ledger: Ledger, consumer: string, source: string) => (options?: ListOptions) => Promise<ScheduleList>;
}
declare module 'ac5f078a/pubsub-guarantees/src/sequence/counter-store' {
export type NumberRequest = Readonly<{
	id: string;
	count: number;
	epoch: string;
}>;
export type NumberRange = Readonly<{
	first: number;
	epoch: string;
}>;
export type CounterStore = Readonly<{
	take(key: string, request: NumberRequest): Promise<NumberRange>;
}>;
export type Counter = Readonly<{
	epoch: string;
	next: number;
	requests: readonly Readonly<{
		id: string;
		first: number;
	}>[];
}>;
export function taken(counter: Counter | undefined, request: NumberRequest): Readonly<{
	range: NumberRange;
	counter: Counter | undefined;
}>;
}
declare module 'ac5f078a/pubsub-guarantees/src/sequence/sequencer' {
import { type OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import type { CounterStore } from 'ac5f078a/pubsub-guarantees/src/sequence/counter-store';
export type SequencerOptions = Readonly<{
	maxAttempts?: number;
	newId?: () => string;
}>;
export type Numbered = Readonly<{
	key: string;
	number: number;
	epoch: string;
}>;
export type Sequencer = Readonly<{
	next(key: string): Promise<Numbered>;
	number(key: string, message: OutgoingMessage): Promise<OutgoingMessage>;
	numberBatch(key: string, messages: readonly OutgoingMessage[]): Promise<readonly OutgoingMessage[]>;
	publish(publisher: Publisher, key: string, message: OutgoingMessage): Promise<string>;
	publishBatch(publisher: Publisher, key: string, messages: readonly OutgoingMessage[]): Promise<readonly string[]>;
}>;
export function sequencer(counters: CounterStore, options?: SequencerOptions): Sequencer;
export const withNumber: (message: OutgoingMessage, { key, number, epoch }: Numbered) => OutgoingMessage;
export function checkSequenceKey(key: string): void;
}
declare module 'ac5f078a/pubsub-guarantees/src/tasks/task-body' {
import { type Message } from 'ac5f078a/pubsub-guarantees/src/message';
import type { PayloadRef } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import type { Task } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
export type Delayed = Readonly<{
	key: string;
	topic: string;
	dueTimeMs: number;
	scheduleTimeMs: number;
	attempt: number;
	hop: number;
	entry?: Readonly<{
		id: string;
		generation: string;
	}>;
	message: Message;
	payload?: PayloadRef;
}>;
export function taskFor(delayed: Delayed, body?: Uint8Array): Task;
export const deliveryOf: ({ key, topic, attempt, entry }: Delayed) => string;
export function encodeDelayed(delayed: Delayed): Buffer;
export function decodeDelayed(bytes: Uint8Array): Delayed;
}
declare module 'ac5f078a/pubsub-guarantees/src/tasks/several-queues' {
import type { TaskQueue } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
export type NamedQueue = Readonly<{
	name: string;
	queue: TaskQueue;
}>;
export function severalQueues(queues: readonly NamedQueue[]): TaskQueue;
}
declare module 'ac5f078a/pubsub-guarantees/src/tasks/task-headers' {
export type TaskHeaders = Readonly<{
	etaMs?: number;
	retryCount?: number;
}>;
type Headers = Readonly<Record<string, string | readonly string[] | undefined>>;
export function taskHeaders(headers: Headers): TaskHeaders;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/tasks/task-queue' {
export type Task = Readonly<{
	name: string;
	scheduleTimeMs: number;
	body: Uint8Array;
}>;
export type CreateLimits = Readonly<{
	deadline?: number;
	signal?: AbortSignal;
}>;
export type TaskQueue = Readonly<{
	overheadBytes: number;
	create(task: Task, limits?: CreateLimits): Promise<'created' | 'exists'>;
}>;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/inbox-memory' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { type InboxDocuments } from 'ac5f078a/pubsub-guarantees/src/dedup/document-inbox';
import type { InboxStore } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-store';
import { type MemoryRow, type Table } from 'ac5f078a/pubsub-guarantees/src/outbox/memory-table';
export type MemoryTransaction = Readonly<{
	get(id: string): Promise<unknown>;
	set(id: string, value: unknown): void;
	delete(id: string): void;
}>;
export type MemoryInbox = InboxStore<MemoryTransaction> & Readonly<{
	peek(id: string): unknown;
	put(id: string, value: unknown): void;
	rows(): readonly MemoryRow[];
}>;
export type MemoryInboxOptions = Readonly<{
	clock?: Clock;
	attemptTimeout?: Duration;
	maxAttempts?: number;
	network?: Network;
	table?: Table;
	shards?: number;
}>;
export type Network = <Value>(request: string, send: () => Promise<Value>) => Promise<Value>;
export type MemoryInboxDocuments = InboxDocuments<MemoryTransaction> & Pick<MemoryInbox, 'peek' | 'put' | 'rows'>;
export function memoryInbox(options?: MemoryInboxOptions): MemoryInbox;
export function memoryInboxDocuments(options?: MemoryInboxOptions): MemoryInboxDocuments;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/memory' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { ClaimStore } from 'ac5f078a/pubsub-guarantees/src/dedup/claim-store';
import { type ClaimDocuments } from 'ac5f078a/pubsub-guarantees/src/dedup/document-claims';
export function memoryClaims(options?: Readonly<{
	clock?: Clock;
}>): ClaimStore;
export type MemoryDocuments = ClaimDocuments & Readonly<{
	size(): number;
	revisionOf(key: string): string | undefined;
}>;
export function memoryDocuments({ clock }: Readonly<{
	clock: Clock;
}>): MemoryDocuments;
}
declare module 'ac5f078a/pubsub-guarantees/src/order/memory' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type StreamState } from 'ac5f078a/pubsub-guarantees/src/order/stream-state';
import type { StreamAdmin, StreamRef, StreamStore } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
export type MemoryStreams = StreamStore & StreamAdmin & Readonly<{
	heldNumbers(ref: StreamRef): readonly number[];
	stateOf(ref: StreamRef): StreamState | undefined;
}>;
export type MemoryStreamsOptions = Readonly<{
	clock?: Clock;
	maxHeldBytes?: number;
}>;
export function memoryStreams(options?: MemoryStreamsOptions): MemoryStreams;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/memory' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type MemoryRow, type Network, type Table } from 'ac5f078a/pubsub-guarantees/src/outbox/memory-table';
import type { OutboxStore } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
export type MemoryOutboxTransaction = Readonly<{
	get(id: string): Promise<unknown>;
	set(id: string, value: unknown): void;
}>;
export type MemoryOutbox = OutboxStore<MemoryOutboxTransaction> & Readonly<{
	transact<Result>(work: (transaction: MemoryOutboxTransaction) => Promise<Result>): Promise<Result>;
	peek(id: string): unknown;
	rows(): readonly MemoryRow[];
}>;
export type MemoryOutboxOptions = Readonly<{
	clock?: Clock;
	network?: Network;
	maxAttempts?: number;
	stamp?: () => number;
	table?: Table;
	shards?: number;
}>;
export const MEMORY_PROJECT = "memory";
export function memoryOutbox(options?: MemoryOutboxOptions): MemoryOutbox;
}
declare module 'ac5f078a/pubsub-guarantees/src/payload/memory' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
export type MemoryPayloads = PayloadStore & Readonly<{
	stored(): number;
	storedBytes(): number;
	calls(): number;
	failOn(call: number, how: 'refused' | 'reply lost'): void;
}>;
export function memoryPayloads(options?: Readonly<{
	clock?: Clock;
}>): MemoryPayloads;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/memory' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { MemoryInbox, MemoryTransaction } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-memory';
import { type Instance } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
import { type SagaStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-store';
import { type StepRecord, type StepRecords } from 'ac5f078a/pubsub-guarantees/src/sagas/step-records';
export type MemorySagas = SagaStore<MemoryTransaction> & Readonly<{
	instances(): readonly Instance[];
}>;
export type MemoryStepRecords = StepRecords<MemoryTransaction> & Readonly<{
	forget(record: StepRecord['ref']): void;
}>;
type Values = Pick<MemoryInbox, 'peek' | 'put'>;
export function memorySagas(inbox: Values, options?: Readonly<{
	clock?: Clock;
}>): MemorySagas;
export function memoryStepRecords(inbox: Values): MemoryStepRecords;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/memory-traces' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { MemoryInbox, MemoryTransaction } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-memory';
import { type TraceStore } from 'ac5f078a/pubsub-guarantees/src/sagas/saga-traces';
export function memoryTraces(inbox: Pick<MemoryInbox, 'peek' | 'put'>, options: Readonly<{
	clock: Clock;
}>): TraceStore<MemoryTransaction>;
}
declare module 'ac5f078a/pubsub-guarantees/src/schedules/memory' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Entry, type LedgerTimes } from 'ac5f078a/pubsub-guarantees/src/schedules/entry';
import { type TransactionalLedger } from 'ac5f078a/pubsub-guarantees/src/schedules/ledger';
type MemoryLedgerTransaction = Readonly<{
	reads: Map<string, number>;
	writes: Map<string, Entry>;
}>;
export type MemoryLedger = TransactionalLedger<MemoryLedgerTransaction> & Readonly<{
	transact<Result>(work: (transaction: MemoryLedgerTransaction) => Promise<Result>): Promise<Result>;
	entries(): ReadonlyMap<string, Entry>;
}>;
export type MemoryLedgerOptions = Readonly<{
	clock?: Clock;
	times?: Partial<LedgerTimes>;
	shards?: number;
}>;
export function memoryLedger(options?: MemoryLedgerOptions): MemoryLedger;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/sequence/memory' {
import { type CounterStore } from 'ac5f078a/pubsub-guarantees/src/sequence/counter-store';
export function memoryCounters(): CounterStore;
}
declare module 'ac5f078a/pubsub-guarantees/src/tasks/memory' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Task, TaskQueue } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
type Dispatch = (task: Task, retryCount: number) => Promise<Readonly<{
	status: number;
}>>;
export type MemoryTasks = TaskQueue & Readonly<{
	created: readonly Task[];
	pending(): number;
	calls(): number;
	failOn(call: number, how: 'refused' | 'reply lost'): void;
	dispatchTo(dispatch: Dispatch, backoffMs?: number): void;
}>;
export function memoryTasks(options?: Readonly<{
	clock?: Clock;
}>): MemoryTasks;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/check-commutes' {
import type { ParticipantStep } from 'ac5f078a/pubsub-guarantees/src/sagas/participant';
export type CommutesOptions<Tx> = Readonly<{
	bodies: readonly unknown[];
	reset(): Promise<unknown>;
	transact(work: (transaction: Tx) => Promise<void>): Promise<unknown>;
	observe(): Promise<unknown>;
}>;
export function checkCommutes<Tx>(step: ParticipantStep<Tx>, options: CommutesOptions<Tx>): Promise<number>;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/effect' {
import type { Machine } from 'ac5f078a/pubsub-guarantees/src/testing/explore/machine';
import type { World } from 'ac5f078a/pubsub-guarantees/src/testing/explore/world';
type Method = (...args: never[]) => unknown;
type ArgumentsOf<Api> = {
	[Name in keyof Api]: Api[Name] extends Method ? Parameters<Api[Name]> : never;
}[keyof Api];
export type EffectOptions<Api extends object> = Readonly<{
	idempotentBy?: (...args: ArgumentsOf<Api>) => string | undefined;
	fencedBy?: (...args: ArgumentsOf<Api>) => Readonly<{
		of: string;
		token: string | undefined;
	}>;
	fake?: () => Api;
	reads?: readonly (keyof Api & string)[];
	optional?: boolean;
}>;
export type Effect<Api extends object> = Readonly<{
	kind: 'effect';
	api?: Api;
}>;
export type Effects = Readonly<Record<string, Effect<object>>>;
export type Doubles<Given extends Effects> = Readonly<{
	[Name in keyof Given]: Given[Name] extends Effect<infer Api> ? Api : never;
}>;
export type AppliedCall = Readonly<{
	method: string;
	args: readonly unknown[];
	atMs: number;
}>;
export type AppliedCalls = Readonly<{
	applied: readonly AppliedCall[];
}>;
export function effect<Api extends object = Record<string, (...args: unknown[]) => Promise<unknown>>>(options?: EffectOptions<Api>): Effect<Api>;
export const isEffect: (value: unknown) => value is Effect<object>;
type Applied = AppliedCall & Readonly<{
	message: number | undefined;
}>;
export type Service = Readonly<{
	doubleFor(machine: Pick<Machine, 'call'>): object;
	invoke(machine: Pick<Machine, 'call'>, method: string, args: readonly unknown[]): Promise<unknown>;
	applied: readonly Applied[];
	sharedKeys: readonly string[];
	isOptional: boolean;
}>;
export const openServices: (world: World, effects: Effects) => ReadonlyMap<string, Service>;
export const doubleOf: (call: (method: string, args: unknown[]) => Promise<unknown>, fake?: object) => object;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/explore' {
import type { MemoryTransaction } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-memory';
import type { InboxHandler } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-run';
import type { Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Doubles, Effects } from 'ac5f078a/pubsub-guarantees/src/testing/explore/effect';
import { type SearchOptions } from 'ac5f078a/pubsub-guarantees/src/testing/explore/options';
import { type HandlerParts } from 'ac5f078a/pubsub-guarantees/src/testing/explore/play';
import type { Explored, Level } from 'ac5f078a/pubsub-guarantees/src/testing/explore/search';
import type { Stage } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stage';
import { type JobService } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/jobs';
import { type OutboxHandler } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/outbox';
import { type PlainHandler } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/plain';
import { type SagaService } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/saga';
export type HandlerOf = Readonly<{
	plain: PlainHandler;
	pull: PlainHandler;
	once: Handler;
	inbox: InboxHandler<MemoryTransaction>;
	inOrder: Handler;
	later: Handler;
	pipeline: Handler;
	outbox: OutboxHandler;
	jobs: JobService;
	saga: SagaService;
}>;
export type StageName = keyof HandlerOf;
export type ExploreOptions<Name extends StageName, Given extends Effects> = SearchOptions<Given> & Readonly<{
	stage: Name;
	handler: (effects: Doubles<Given>, parts: HandlerParts) => HandlerOf[Name];
	documents?: Readonly<Record<string, unknown>>;
}>;
export function explore<Name extends StageName, Given extends Effects = Record<never, never>>(options: ExploreOptions<Name, Given>): Promise<Explored>;
export function levelOf<Made, Given extends Effects>(stage: Stage<Made>, options: Omit<ExploreOptions<StageName, Given>, 'stage' | 'handler'> & Readonly<{
	handler: (effects: Doubles<Given>, parts: HandlerParts) => NoInfer<Made>;
}>): Level;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/failure' {
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import { type PlannedFault } from 'ac5f078a/pubsub-guarantees/src/testing/explore/case-name';
import type { Played } from 'ac5f078a/pubsub-guarantees/src/testing/explore/verdict';
import { type Line, type Violation } from 'ac5f078a/pubsub-guarantees/src/testing/explore/world';
export class ExploreError extends Error {
	readonly code: 'INVARIANT_BROKEN' | 'NOT_DETERMINISTIC';
	readonly replay: string;
	readonly invariant: string | undefined;
	constructor(code: ExploreError['code'], message: string, parts: Readonly<{
		replay: string;
		invariant?: string;
	}>);
}
export type Found = Readonly<{
	faults: readonly PlannedFault[];
	violation: Violation;
	played: Played;
	messages: readonly Message[];
	place: string;
}>;
export function broken(found: Found): ExploreError;
export function traceOf(lines: readonly Line[], messages: readonly Message[], about?: number): readonly string[];
export function differing(first: Played, second: Played): ExploreError | undefined;
export function notRepeatable(faults: readonly PlannedFault[]): ExploreError;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/messages' {
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import { type MessageParts } from 'ac5f078a/pubsub-guarantees/src/publish/compose-message';
export type GivenMessage = (Omit<MessageParts, 'data'> & Readonly<{
	data?: unknown;
	topic?: string;
}>) | Message;
export const TOPIC = "projects/explore/topics/in";
export const SOURCE = "projects/explore/subscriptions/in";
export function messagesOf(given: readonly GivenMessage[], startMs: number): readonly Message[];
export function originalsOf(messages: readonly Message[]): readonly number[];
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/options' {
import { type Shape } from 'ac5f078a/pubsub-guarantees/src/options';
import { type AppliedCalls, type Effects } from 'ac5f078a/pubsub-guarantees/src/testing/explore/effect';
import { type GivenMessage } from 'ac5f078a/pubsub-guarantees/src/testing/explore/messages';
import { type Explored, type Level } from 'ac5f078a/pubsub-guarantees/src/testing/explore/search';
import type { Invariant, Scenario, Seen } from 'ac5f078a/pubsub-guarantees/src/testing/explore/verdict';
export type SeenOf<Given extends Effects> = Seen & Readonly<{
	effects: Readonly<Record<keyof Given, AppliedCalls>>;
}>;
export type SearchOptions<Given extends Effects> = Readonly<{
	effects?: Given;
	messages: readonly GivenMessage[];
	depth?: 1 | 2;
	runs?: number;
	seed?: number;
	invariants?: Readonly<Record<string, Invariant<SeenOf<Given>>>>;
	print?: (text: string) => void;
}>;
export const SEARCH_SHAPE: Shape<Required<SearchOptions<Effects>>>;
export const scenarioOf: <Given extends Effects>(options: SearchOptions<Given>, startMs: number) => Scenario;
export function exploreLevel<Given extends Effects>(title: string, level: Level, { depth, runs, seed, invariants, print }: SearchOptions<Given>): Promise<Explored>;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/play' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import type { Level } from 'ac5f078a/pubsub-guarantees/src/testing/explore/search';
import type { Ground, Stage } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stage';
import { type Scenario } from 'ac5f078a/pubsub-guarantees/src/testing/explore/verdict';
export type HandlerParts = Readonly<{
	clock: Clock;
	publisher: Publisher;
}>;
export type Plot<Given> = Scenario & Readonly<{
	stage: Stage<Given>;
	makeHandler(effects: Readonly<Record<string, object>>, parts: HandlerParts): Given;
	documents: Ground['documents'];
}>;
export const inMemory: <Given>(plot: Plot<Given>) => Level;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/search' {
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import { type PlannedFault } from 'ac5f078a/pubsub-guarantees/src/testing/explore/case-name';
import { type ExploreError } from 'ac5f078a/pubsub-guarantees/src/testing/explore/failure';
import type { Played, RunOptions } from 'ac5f078a/pubsub-guarantees/src/testing/explore/verdict';
export type Explored = Readonly<{
	runs: number;
	cases: number;
	steps: readonly string[];
	notes: readonly string[];
	repeated: readonly string[];
}>;
export type Limits = Readonly<{
	depth: 1 | 2;
	runs: number;
	seed: number;
}>;
type Case = readonly PlannedFault[];
export type Level = Readonly<{
	messages: readonly Message[];
	isDeterministic: boolean;
	order: 'by fault' | 'by step';
	play(faults: Case, options: RunOptions): Promise<Played>;
}>;
export function search(level: Level, { depth, runs, seed }: Limits): Promise<Explored>;
export function replay(level: Level, faults: Case): Promise<Readonly<{
	lines: readonly string[];
	isReached: boolean;
	failure?: ExploreError;
}>>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/jobs' {
import type { NewJob } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
import { type MemoryJobTransaction } from 'ac5f078a/pubsub-guarantees/src/jobs/memory';
import type { RoleOptions } from 'ac5f078a/pubsub-guarantees/src/jobs/worker-options';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import { type Stage } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stage';
export type JobService = Readonly<{
	toJob(message: Message): NewJob;
	roles: Readonly<Record<string, RoleOptions<MemoryJobTransaction>>>;
}>;
export const jobsStage: () => Stage<JobService>;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/outbox' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Context } from 'ac5f078a/pubsub-guarantees/src/handler';
import { type MemoryOutbox, type MemoryOutboxTransaction } from 'ac5f078a/pubsub-guarantees/src/outbox/memory';
import { type Outbox } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import type { Stage } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stage';
import { type PlainMessage } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/plain';
import { type Sweeping } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/rows';
export type OutboxContext = Context & Readonly<{
	transact: MemoryOutbox['transact'];
	outbox: Outbox<MemoryOutboxTransaction>;
}>;
export type OutboxHandler = (call: PlainMessage, context: OutboxContext) => Promise<unknown>;
export const outboxStage: () => Stage<OutboxHandler>;
type Parts = Readonly<{
	store: MemoryOutbox;
	publisher: Publisher;
	clock: Clock;
	newId(): string;
}>;
export const outboxOver: <Given extends object>(open: (parts: Parts) => Sweeping & Readonly<{
	given: Given;
}>) => Stage<(call: PlainMessage, context: Context & Given) => Promise<unknown>>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/plain' {
import type { Context } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import type { Machine } from 'ac5f078a/pubsub-guarantees/src/testing/explore/machine';
import { type Ground, type Service, type Stage } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stage';
export type PlainMessage = Message & Readonly<{
	ack(): void;
	nack(): void;
}>;
export type PlainHandler = (message: PlainMessage, context: Context) => unknown;
export const plainStage: () => Stage<PlainHandler>;
export const pullStage: () => Stage<PlainHandler>;
export const plainService: (ground: Ground, machine: Machine, handler: PlainHandler) => Service;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/saga' {
import type { MemoryTransaction } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-memory';
import type { SagaDefinition } from 'ac5f078a/pubsub-guarantees/src/sagas/definition';
import { type OutsideStep } from 'ac5f078a/pubsub-guarantees/src/sagas/outside-participant';
import { type ParticipantStep } from 'ac5f078a/pubsub-guarantees/src/sagas/participant';
import { type Stage } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stage';
export type SagaService = Readonly<{
	sagas: readonly SagaDefinition[];
	steps?: Readonly<Record<string, ParticipantStep<MemoryTransaction>>>;
	outside?: Readonly<Record<string, OutsideStep>>;
}>;
export const sagaStage: () => Stage<SagaService>;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/verdict' {
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import type { PlannedFault } from 'ac5f078a/pubsub-guarantees/src/testing/explore/case-name';
import type { AppliedCalls, Effects, Service } from 'ac5f078a/pubsub-guarantees/src/testing/explore/effect';
import { type Facts } from 'ac5f078a/pubsub-guarantees/src/testing/explore/facts';
import type { Ended, Observed, PublishedMessage } from 'ac5f078a/pubsub-guarantees/src/testing/explore/observed';
import type { Line, Step, Violation, World } from 'ac5f078a/pubsub-guarantees/src/testing/explore/world';
export type Seen = Readonly<{
	effects: Readonly<Record<string, AppliedCalls>>;
	published: readonly PublishedMessage[];
	deadLetters: readonly PublishedMessage[];
	outcomes: readonly Ended[];
	documents: Readonly<Record<string, unknown>>;
}>;
export type Invariant<Sight extends Seen = Seen> = (seen: Sight) => boolean | void | Promise<boolean | void>;
export type Scenario = Readonly<{
	effects: Effects;
	messages: readonly Message[];
	invariants: Readonly<Record<string, Invariant>>;
}>;
export type RunOptions = Readonly<{
	isTraced: boolean;
	baseline?: Facts;
}>;
export type Played = Readonly<{
	steps: readonly Step[];
	lines: readonly Line[];
	violations: readonly Violation[];
	facts: Facts;
	unreached: readonly PlannedFault[];
	results(): readonly string[];
	repeated(): string | undefined;
	sharedKeys: Service['sharedKeys'];
}>;
type Finished = Readonly<{
	world: World;
	observed: Observed;
	services: ReadonlyMap<string, Service>;
	documents: Seen['documents'];
	before?: Seen['documents'];
}>;
export function judge({ messages, invariants }: Scenario, { world, observed, services, documents, before }: Finished, { baseline }: RunOptions): Promise<Played>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/memory-publisher' {
import { type OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
export type MemoryPublisher = Publisher & Readonly<{
	published: readonly OutgoingMessage[];
	failOn(call: number, how: 'refused' | 'reply lost'): void;
}>;
export function memoryPublisher(): MemoryPublisher;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/recorded' {
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
export function recorded(file: string | URL): readonly Message[];
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/virtual-clock' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
export type VirtualClock = Clock & Readonly<{
	advance(milliseconds: number): Promise<void>;
	runToIdle(limitMs?: number): Promise<void>;
	until<Value>(done: Promise<Value>, limitMs?: number): Promise<Value>;
	suspend(milliseconds: number): void;
	pending(): number;
}>;
export const START_MS: number;
export function virtualClock(startMs?: number): VirtualClock;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/stack/local-stack' {
import type { OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import type { FaultKind } from 'ac5f078a/pubsub-guarantees/src/testing/explore/case-name';
import type { StepKind } from 'ac5f078a/pubsub-guarantees/src/testing/explore/world';
export type Rpc = Readonly<{
	service: string;
	method: string;
	resource: string;
	request: unknown;
}>;
type Action = Readonly<{
	type: 'kill-caller';
	when: 'before' | 'after';
} | {
	type: 'fail';
	code: string;
} | {
	type: 'lose-reply';
}>;
export type RpcVerdict = Readonly<{
	action?: Action | undefined;
	applied?(status: string): void;
}>;
export type LocalStack = Readonly<{
	addresses: Readonly<{
		project: string;
		pubsub?: string;
		firestore?: string;
		tasks?: string;
	}>;
	clock: Readonly<{
		now(): number;
		advance(milliseconds: number): Promise<unknown>;
	}>;
	faults: Readonly<{
		attachCaller(caller: Readonly<{
			kill(): Promise<unknown>;
			onCall(call: Rpc): Promise<RpcVerdict>;
		}>): () => void;
	}>;
	documents(): Readonly<Record<string, unknown>>;
	save(): unknown;
	load(saved: unknown): Promise<void>;
}>;
export const ACTIONS: Readonly<Partial<Record<FaultKind, Action>>>;
export const variablesOf: ({ addresses }: LocalStack) => Readonly<Record<string, string>>;
export const kindOf: ({ method }: Rpc) => StepKind;
export const resourceOf: ({ resource }: Rpc) => string;
export function publishedBy({ method, resource: topic, request }: Rpc): readonly OutgoingMessage[];
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/faults' {
export type Fault = 'message' | 'target' | 'deployment' | 'store' | 'process';
export type Verdict = Readonly<{
	fault: Fault;
	code: string;
	text: string;
}>;
export const VERDICTS: {
	readonly pubsub: {
		readonly known: Readonly<Record<number, Readonly<{
			fault: Fault;
			code: string;
			text: string;
		}>>>;
		readonly otherwise: Readonly<{
			fault: Fault;
			code: string;
			text: string;
		}>;
	};
	readonly cloudTasks: {
		readonly known: Readonly<Record<number, Readonly<{
			fault: Fault;
			code: string;
			text: string;
		}>>>;
		readonly otherwise: Readonly<{
			fault: Fault;
			code: string;
			text: string;
		}>;
	};
	readonly firestore: {
		readonly known: Readonly<Record<number, Readonly<{
			fault: Fault;
			code: string;
			text: string;
		}>>>;
		readonly otherwise: Readonly<{
			fault: Fault;
			code: string;
			text: string;
		}>;
	};
};
export function verdictOf(service: keyof typeof VERDICTS, error: unknown): Verdict;
export const faultOfCode: (code: string) => Fault | undefined;
export const faultOfStatus: (error: unknown) => Fault | undefined;
export function statusOf(error: unknown): number;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/rows' {
import { type OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import type { PayloadRef } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
export type StreamRef = Readonly<{
	key: string;
	epoch: string;
}>;
export type Place = StreamRef & Readonly<{
	number: number;
	after: number;
}>;
export type Row = Readonly<{
	id: string;
	topic: string;
	message: Uint8Array;
	place?: Place;
	payload?: PayloadRef;
	group?: string;
}>;
export type RowLimits = Readonly<{
	maxMessageBytes: number;
	maxBytes: number;
	project: string;
	nowMs: number;
}>;
export function rowOf(id: string, message: OutgoingMessage, limits: RowLimits, place?: Place, payload?: PayloadRef): Row;
export function outgoingOf({ topic, message }: Row): OutgoingMessage;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/claiming' {
import { type Clock, type Moment } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Context, Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import { type Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
import type { ClaimAnswer, ClaimStore } from 'ac5f078a/pubsub-guarantees/src/dedup/claim-store';
import { type Identity } from 'ac5f078a/pubsub-guarantees/src/dedup/identity';
import { type DedupSettings } from 'ac5f078a/pubsub-guarantees/src/dedup/settings';
export type Received = Readonly<{
	message: Message;
	context: Context;
	identity: Identity;
}>;
export type Claimed = Extract<ClaimAnswer, {
	kind: 'claimed';
}>;
export type Steps = Readonly<{
	claimed(received: Received, answer: Claimed, sentAt: Moment): Promise<Outcome>;
	duplicate(received: Received): Promise<Outcome> | Outcome;
	unguarded(received: Received, reason: string, event: string): Promise<Outcome> | Outcome;
}>;
export function claiming(store: ClaimStore, clock: Clock, settings: DedupSettings, steps: Steps): Handler;
}
declare module 'ac5f078a/pubsub-guarantees/src/delay/task-answer' {
import type { Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
export type TaskAnswer = Readonly<{
	status: 200 | 204 | 403 | 503;
}>;
export const NOT_ALLOWED = "TOPIC_NOT_ALLOWED";
export function report(outcome: Outcome, log: Log): void;
export function answer(outcome: Outcome): TaskAnswer;
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/job-views' {
import type { JobError, JobState, Json, Priority } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
export type UnfinishedState = 'ready' | 'running' | 'waiting';
export type JobView = Readonly<{
	id: string;
	role: string;
	kind: string;
	state: UnfinishedState;
	priority: Priority;
	attempts: number;
	maxAttempts: number;
	crashes: number;
	createdAt: Date;
	runAt: Date;
	error?: JobError;
}>;
export type JobEnd = Readonly<{
	outcome: string;
	finishedAt: Date;
	pickedUpMs?: number;
	ranMs?: number;
}>;
export type JobDetails = Omit<JobView, 'state' | 'maxAttempts' | 'runAt' | 'priority'> & Readonly<{
	state: JobState;
	priority?: Priority;
	maxAttempts?: number;
	runAt?: Date;
	payload?: Json;
	lease?: Readonly<{
		owner: string;
		until: Date;
	}>;
	cancelAsked: boolean;
	ends: readonly JobEnd[];
}>;
export type JobListQuery = Readonly<{
	role?: string;
	state?: UnfinishedState;
	pageSize: number;
	pageToken?: string;
}>;
export type JobList = Readonly<{
	jobs: readonly JobView[];
	nextPageToken?: string;
}>;
export type JobViews = Readonly<{
	list(query: JobListQuery): Promise<JobList>;
	show(id: string): Promise<JobDetails | undefined>;
}>;
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/core/cloud' {
type Subscription = Readonly<{
	topic: string;
	detached?: boolean;
	filter?: string;
	ackDeadlineSeconds?: number;
	enableMessageOrdering?: boolean;
	messageRetentionDuration?: string;
	topicMessageRetentionDuration?: string;
	expirationPolicy?: {
		ttl?: string;
	};
	retryPolicy?: {
		minimumBackoff?: string;
		maximumBackoff?: string;
	};
	deadLetterPolicy?: {
		deadLetterTopic?: string;
		maxDeliveryAttempts?: number;
	};
	pushConfig?: {
		pushEndpoint?: string;
		oidcToken?: {
			serviceAccountEmail?: string;
			audience?: string;
		};
		noWrapper?: {
			writeMetadata?: boolean;
		};
	};
}>;
type Field = Readonly<{
	name: string;
	indexConfig?: {
		indexes?: readonly {
			state?: string;
			queryScope?: string;
			fields?: readonly {
				order?: string;
			}[];
		}[];
	};
	ttlConfig?: {
		state?: string;
	};
}>;
export type Resources = Readonly<{
	subscription: Subscription;
	subscriptions: {
		subscriptions?: readonly string[];
	};
	snapshots: {
		snapshots?: readonly string[];
	};
	queue: {
		state?: string;
		retryConfig?: {
			maxAttempts?: number;
			maxRetryDuration?: string;
		};
	};
	job: {
		state?: string;
		lastAttemptTime?: string;
		status?: {
			code?: number;
		};
	};
	application: {
		servingStatus?: string;
	};
	service: {
		createTime?: string;
		invokerIamDisabled?: boolean;
		scaling?: {
			scalingMode?: string;
			manualInstanceCount?: number;
		};
		latestReadyRevision?: string;
		traffic?: readonly {
			revision?: string;
			percent?: number;
		}[];
		terminalCondition?: {
			state?: string;
			message?: string;
		};
		template?: {
			containers?: readonly {
				env?: readonly {
					name: string;
					value?: string;
				}[];
			}[];
		};
	};
	database: {
		type?: string;
		locationId?: string;
	};
	fields: {
		fields?: readonly Field[];
	};
	alerts: {
		alertPolicies?: readonly {
			enabled?: boolean;
			validity?: {
				code?: number;
			};
			notificationChannels?: readonly string[];
			conditions?: unknown;
		}[];
	};
	policy: {
		bindings?: readonly {
			role: string;
			members?: readonly string[];
			condition?: {
				expression?: string;
			};
		}[];
	};
}>;
export type SeriesName = 'backlog' | 'oldest' | 'acknowledged' | 'retried' | 'handling' | 'lateness' | 'failedTasks';
export type Point = readonly [atMs: number, value: number];
export type Period = Readonly<{
	fromMs: number;
	toMs: number;
	stepMs: number;
}>;
export type Cloud = Readonly<{
	read<Kind extends keyof Resources>(kind: Kind, name: string): Promise<Resources[Kind] | undefined>;
	series(series: SeriesName, name: string, period: Period): Promise<readonly Point[]>;
}>;
export const millisecondsOf: (duration: string) => number;
export function askingOnce(cloud: Cloud): Cloud;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/core/deployment' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Duration } from 'ac5f078a/pubsub-guarantees/src/duration';
import { PermanentError } from 'ac5f078a/pubsub-guarantees/src/errors';
import type { CounterStart } from 'ac5f078a/pubsub-guarantees/src/order/options';
import type { StreamAdmin, StreamStore } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
import type { Ledger } from 'ac5f078a/pubsub-guarantees/src/schedules/ledger';
import type { DescribedFunction, Description } from 'ac5f078a/pubsub-guarantees/src/desk/core/description';
import type { Cloud } from 'ac5f078a/pubsub-guarantees/src/desk/core/cloud';
export type Deployment = Readonly<{
	description: Description;
	clock: Clock;
	cloud: Cloud;
	storesOf(described: DescribedFunction): ReadStores;
}>;
export type ReadStores = Readonly<{
	claim: ReadClaim;
	streams: Pick<StreamStore, 'read' | 'held'> & Pick<StreamAdmin, 'list'>;
	ledger: Pick<Ledger, 'read'>;
	counters: CounterStart;
	redis(): Promise<RedisState>;
}>;
type ReadClaim = (key: string) => Promise<SeenClaim | undefined>;
export type SeenClaim = Readonly<{
	state: 'claimed' | 'done';
	leftMs: number;
	doneAtMs?: number;
	fingerprint?: string;
	messageId?: string;
	owner?: string;
	fencingToken?: string;
}>;
export type RedisState = Readonly<{
	info: Readonly<Record<string, string>>;
	markedAtMs: number | undefined;
}>;
export const notReadable: (text: string) => PermanentError;
export const isNotReadable: (error: unknown) => boolean;
export const idOf: (name: string) => string;
export const CALL_MS = 5000;
export const unrecognised: (what: string) => PermanentError;
export function functionsOf({ functions }: Description, consumer?: string): readonly DescribedFunction[];
const DEFAULTS: {
	readonly HANDLER_TIMEOUT: '60s';
	readonly DEDUP_LEASE: '30s';
	readonly DEDUP_RETENTION: '8d';
	readonly ORDER_GAP_TIMEOUT: '5m';
	readonly OUTBOX_RETENTION: '8d';
};
export const settingOf: ({ environment }: DescribedFunction, variable: keyof typeof DEFAULTS) => Duration;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/core/records' {
export type Collection = 'dead-letters' | 'plans' | 'audit';
export const INDEXES: readonly ['byTime', 'byGroup', 'byKey'];
type Index = (typeof INDEXES)[number];
export type Stored<Value> = Readonly<{
	id: string;
	version: string;
	value: Value;
}>;
export type Write = Readonly<{
	collection: Collection;
	id: string;
	over: string;
	value: object;
	bytes?: Uint8Array;
	keys?: Readonly<Partial<Record<Index, string | undefined>>>;
	expiresAtMs?: number | undefined;
}>;
export type Range = Readonly<{
	index: Index;
	from: string;
	to: string;
}>;
export type Query = Range & Readonly<{
	limit: number;
	after?: string | undefined;
	isDescending?: boolean;
}>;
export type Records = Readonly<{
	get<Value>(collection: Collection, id: string): Promise<Stored<Value> | undefined>;
	bytes(collection: Collection, id: string): Promise<Uint8Array | undefined>;
	list<Value>(collection: Collection, query: Query): Promise<Readonly<{
		items: readonly Stored<Value>[];
		next?: string;
	}>>;
	count(collection: Collection, range: Range, most: number): Promise<number>;
	commit(writes: readonly Write[]): Promise<boolean>;
}>;
export const isRecordId: (id: string) => boolean;
export const keyAt: (prefix: string, atMs: number, id: string) => string;
export const rangeOf: (index: Index, prefix: string, { from, to }?: Readonly<{
	from?: string | undefined;
	to?: string | undefined;
}>) => Range;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/plans/drive' {
import type { SweepContext } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Desk } from 'ac5f078a/pubsub-guarantees/src/desk/core/desk';
import type { Write } from 'ac5f078a/pubsub-guarantees/src/desk/core/records';
import { type Kind } from 'ac5f078a/pubsub-guarantees/src/desk/plans/kind';
import { type Plan } from 'ac5f078a/pubsub-guarantees/src/desk/plans/plan';
export type Until = Pick<SweepContext, 'deadline' | 'signal'>;
export function drive(desk: Desk, kind: Kind, id: string, { deadline, signal }: Until): Promise<Plan>;
export function finalRecord(before: Plan, plan: Plan, atMs: number): readonly Write[];
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/plans/kind' {
import type { Action } from 'ac5f078a/pubsub-guarantees/src/desk/core/action';
import type { Desk } from 'ac5f078a/pubsub-guarantees/src/desk/core/desk';
import * as parameter from 'ac5f078a/pubsub-guarantees/src/desk/core/parameters';
import type { Call, Link } from 'ac5f078a/pubsub-guarantees/src/desk/core/view';
import type { Item } from 'ac5f078a/pubsub-guarantees/src/desk/plans/plan';
export type Candidate = Omit<Item, 'status' | 'sent'> & Readonly<{
	isIncluded: boolean;
	consumer?: string;
	rank?: number;
	messageId?: string;
	schedule?: Readonly<{
		name: string;
		dueMs: number;
		hasFirstId: boolean;
	}>;
}>;
export type Outcome = Readonly<{
	status: 'done' | 'failed' | 'unknown' | 'changed';
	note?: string;
}>;
export type Unfinished = Readonly<{
	status: 'pending';
	note?: string;
}>;
export type Run<Input> = Readonly<{
	desk: Desk;
	plan: string;
	input: Input;
}>;
export type Kind<Declared extends parameter.Parameters = parameter.Parameters, Receipt = unknown> = Pick<Action<Declared>, 'name' | 'title' | 'summary' | 'role' | 'parameters' | 'operand'> & Readonly<{
	classes: Readonly<Record<string, string>>;
	isRepeatable: boolean;
	candidates(run: Run<parameter.InputOf<Declared>>, remark: (text: string) => void): AsyncIterable<Candidate>;
	act(run: Run<parameter.InputOf<Declared>>, item: Item): Promise<Outcome | Readonly<{
		status: 'sent';
		receipt: Receipt;
	}>>;
	confirm?(run: Run<parameter.InputOf<Declared>>, item: Item, sent: Readonly<{
		receipt: Receipt;
		isOverdue: boolean;
	}>): Promise<Outcome | Unfinished | undefined>;
	abandon?(run: Run<parameter.InputOf<Declared>>, item: Item): Promise<void>;
	discloses?(input: parameter.InputOf<Declared>): boolean;
	instead?(input: parameter.InputOf<Declared>, classes: readonly string[], first: Item): readonly (Link | false)[];
	afterwards?(input: parameter.InputOf<Declared>): Link;
	page?(input: parameter.InputOf<Declared>, item: Item): Call;
}>;
export const RATE: {
	readonly rate: Readonly<{
		kind: 'text' | 'flag' | 'list' | 'bytes';
		help: string;
		choices?: readonly string[];
		isRequired?: true;
		placeholder?: string;
		parse(name: string, given: unknown): number;
	}>;
};
export const WAITS: {
	readonly wait: Readonly<{
		kind: 'text' | 'flag' | 'list' | 'bytes';
		help: string;
		choices?: readonly string[];
		isRequired?: true;
		placeholder?: string;
		parse(name: string, given: unknown): string;
	}>;
	readonly maxLiveAge: Readonly<{
		kind: 'text' | 'flag' | 'list' | 'bytes';
		help: string;
		choices?: readonly string[];
		isRequired?: true;
		placeholder?: string;
		parse(name: string, given: unknown): string;
	}>;
	readonly maxLateness: Readonly<{
		kind: 'text' | 'flag' | 'list' | 'bytes';
		help: string;
		choices?: readonly string[];
		isRequired?: true;
		placeholder?: string;
		parse(name: string, given: unknown): string;
	}>;
};
export const kind: <Declared extends parameter.Parameters, Receipt>(declared: Readonly<{
	parameters: Declared;
}> & Kind<NoInfer<Declared>, Receipt>) => Kind;
export const DONE: Outcome;
export const changed: (note: string) => Outcome;
export const failed: (note: string) => Outcome;
export function pagesOf<Row>(read: (page: Readonly<{
	after?: string;
}>) => Promise<Readonly<{
	items: readonly Row[];
	next?: string | undefined;
}>>): AsyncGenerator<readonly Row[]>;
}
declare module 'ac5f078a/pubsub-guarantees/src/desk/plans/plan' {
import type { Role } from 'ac5f078a/pubsub-guarantees/src/desk/core/action';
import { type Records, type Write } from 'ac5f078a/pubsub-guarantees/src/desk/core/records';
export const STATUSES: readonly ['pending', 'started', 'sent', 'done', 'failed', 'unknown', 'changed', 'excluded'];
export type Status = (typeof STATUSES)[number];
export type Item = Readonly<{
	id: string;
	version: string;
	class: string;
	orderingKey?: string | undefined;
	status: Status;
	note?: string | undefined;
	sent?: Readonly<{
		atMs: number;
		receipt: unknown;
	}> | undefined;
}>;
export type Plan = Readonly<{
	id: string;
	action: string;
	role: Role;
	input: Readonly<Record<string, unknown>>;
	draftedBy: string;
	draftedAtMs: number;
	remarks: readonly string[];
	classes: readonly Readonly<{
		name: string;
		isIncluded: boolean;
		count: number;
	}>[];
	consumers: readonly string[];
	size: number;
	state: 'draft' | 'running' | 'paused' | 'done' | 'stopped';
	applied?: Readonly<{
		by: string;
		how: string;
		reason: string;
	}>;
	counts: Readonly<Record<Status, number>>;
	recent: string;
	note?: string | undefined;
	lease?: Readonly<{
		owner: string;
		untilMs: number;
	}> | undefined;
}>;
export const CHUNK = 50;
export const DRAFT_MS: number;
export const isActive: ({ state, counts }: Plan) => boolean;
export const ACTIVE: Readonly<{
	index: "byGroup" | "byKey" | "byTime";
	from: string;
	to: string;
}>;
export function countsOf(items: readonly Item[]): Plan['counts'];
export const progressOf: ({ counts }: Pick<Plan, 'counts'>) => string;
export const planWrite: (plan: Plan, over: string) => Write;
export const itemWrites: (plan: Plan, items: readonly Item[], before?: readonly Item[]) => readonly Write[];
export function readPlan(records: Records, id: string): Promise<Readonly<{
	id: string;
	version: string;
	value: Readonly<{
		id: string;
		action: string;
		role: Role;
		input: Readonly<Record<string, unknown>>;
		draftedBy: string;
		draftedAtMs: number;
		remarks: readonly string[];
		classes: readonly Readonly<{
			name: string;
			isIncluded: boolean;
			count: number;
		}>[];
		consumers: readonly string[];
		size: number;
		state: 'draft' | 'running' | 'paused' | 'done' | 'stopped';
		applied?: Readonly<{
			by: string;
			how: string;
			reason: string;
		}>;
		counts: Readonly<Record<Status, number>>;
		recent: string;
		note?: string | undefined;
		lease?: Readonly<{
			owner: string;
			untilMs: number;
		}> | undefined;
	}>;
}>>;
export function readChunk(records: Records, { id }: Plan, chunk: number): Promise<readonly Item[]>;
export function readItems(records: Records, plan: Plan): Promise<Item[]>;
export function changePlan<Decision extends Readonly<{
	plan: Plan;
	writes?: readonly Write[];
}>>(records: Records, id: string, decide: (plan: Plan) => Decision): Promise<Decision>;
}
declare module 'ac5f078a/pubsub-guarantees/src/order/gaps' {
import type { StreamPolicy } from 'ac5f078a/pubsub-guarantees/src/order/options';
import { type StreamState } from 'ac5f078a/pubsub-guarantees/src/order/stream-state';
import type { StreamRef } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
import type { VisitContext } from 'ac5f078a/pubsub-guarantees/src/order/mailbox';
export type Gap = Readonly<{
	from: number;
	to: number;
}>;
export type GapsClosed = Readonly<{
	repaired: number;
	skipped: number;
}>;
export const closesGaps: ({ repair, onGap, counter }: StreamPolicy) => boolean;
export function closeGap(policy: StreamPolicy, ref: StreamRef, state: StreamState, nowMs: number, context: VisitContext): Promise<GapsClosed>;
}
declare module 'ac5f078a/pubsub-guarantees/src/order/permits' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { SweepContext } from 'ac5f078a/pubsub-guarantees/src/handler';
export type Permit = 'open' | 'turn' | 'alone';
export type Asks = Readonly<{
	asks: Permit;
}>;
type InTime = Pick<SweepContext, 'deadline' | 'signal'>;
export type Permits = Readonly<{
	mayStart(worker: object, hasAlone: () => boolean): boolean;
	ended(worker: object): void;
	opened(milliseconds: number): Promise<void>;
	asking<Result extends object>(context: InTime, run: (permit: Permit) => Promise<Result | Asks>, beganAt?: number): Promise<Result | undefined>;
	stop(): void;
}>;
export function permits(clock: Clock): Permits;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/order/mailbox' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Context, Handler, SweepContext } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import { type Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
import type { Asks, Permit } from 'ac5f078a/pubsub-guarantees/src/order/permits';
import type { StoredForm } from 'ac5f078a/pubsub-guarantees/src/order/stored-form';
import type { StreamRef } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
export type Arrival = Readonly<{
	key: string;
	number: number;
	hash: string;
	epoch: string | undefined;
}>;
type Host = Readonly<{
	context: VisitContext;
	next: Handler;
	startUntil: number;
	isOver(): boolean;
	within<Result>(work: () => Result): Result;
	permit: Permit;
}>;
export type Delivery = Host & Readonly<{
	arrival: Arrival;
	message: Message;
	context: Context;
	arrivedAt: number;
	answer(outcome: Outcome | Asks): void;
	keep(outcome: Outcome): void;
	kept(): Outcome | undefined;
	form(): StoredForm | undefined;
	encoded(form: StoredForm): void;
	wasPassedOver(): boolean;
	passOver(): void;
}>;
export type VisitEnd = Visited & Readonly<{
	asks: Permit | undefined;
}>;
export type Visit = Host & Readonly<{
	answer(end: VisitEnd): void;
	refuse(error: unknown): void;
}>;
type Parts<Of> = Readonly<{
	context: Of;
	next: Handler;
	clock: Clock;
	permit: Permit;
	beganAt?: number | undefined;
}>;
export function delivery(parts: Parts<Context>, arrival: Arrival, message: Message, settle: (outcome: Outcome | Asks) => void): Delivery;
export function visit(parts: Parts<VisitContext>, answer: (end: VisitEnd) => void, refuse: (error: unknown) => void): Visit;
export type VisitContext = SweepContext;
export type Visited = Readonly<{
	taken: boolean;
	drained: number;
}>;
export type VisitStream = (ref: StreamRef, context: VisitContext, next: Handler, beganAt?: number) => Promise<Visited>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/order/stream-state' {
export const STREAM_FORMAT = 3;
export type StreamState = Readonly<{
	last: number;
	epoch: string | null;
	commit: string;
	held: number;
	lease: Readonly<{
		owner: string;
		untilMs: number;
		to: number;
	}> | null;
	attempts: number;
	suspectsTo: number;
	nextTryAt: number;
	waitingSince: number | null;
	gapAt: number | null;
	repairedAt: number | null;
	readyAt: number | null;
	run: Run | null;
	blocked: Blocked | null;
	skipped: readonly Range[];
	recentHashes: readonly string[];
	opening?: number;
}>;
export type Run = Readonly<{
	number: number;
	hashes: readonly string[];
}>;
export type Blocked = Readonly<{
	code: string;
	text: string;
	atMs: number;
}>;
export type StreamPatch = Readonly<Partial<Omit<StreamState, 'lease' | 'commit'>> & {
	commit: string;
	lease?: Readonly<{
		owner: string;
		lengthMs: number;
		to: number;
	}> | null;
}>;
export type StreamFields = Omit<StreamPatch, 'commit'>;
export const freshStream: (start: number) => StreamState;
export function openingStream({ next, epoch }: Readonly<{
	next: number;
	epoch: string;
}>, maxAhead: number): StreamState;
export const isOpening: ({ opening }: StreamState, number: number) => boolean;
export const hasNotBegun: (state: StreamState) => boolean;
export function applyPatch(state: StreamState, patch: StreamFields, nowMs: number): StreamState;
export function progress(state: StreamState, hashes: readonly string[]): StreamFields;
export function skippingTo(state: StreamState, to: number): StreamFields;
export function startedRun({ run }: StreamState, number: number, hashes: readonly string[]): Run;
export const runHash: ({ run }: StreamState, number: number) => string | undefined;
export function doneHash(state: StreamState, number: number): string | undefined;
export const isSkipped: (state: StreamState, number: number) => boolean;
export const NO_GAP: {
	readonly waitingSince: null;
	readonly gapAt: null;
	readonly repairedAt: null;
};
export function gapFields(state: StreamState, firstHeld: number | undefined, nowMs: number): StreamFields;
export const showsGap: (state: StreamState) => boolean;
export const isSuspect: (state: StreamState) => boolean;
export const hasLiveLease: (state: StreamState, nowMs: number) => boolean;
export const isDue: (state: StreamState, nowMs: number) => boolean;
export type Range = Readonly<{
	from: number;
	to: number;
}>;
export const MAX_RANGES = 100;
export const isPerhapsJoined: ({ skipped }: StreamState, number: number) => boolean;
export function addRange(ranges: readonly Range[], range: Range): readonly Range[];
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/memory-table' {
import type { Row, StreamRef } from 'ac5f078a/pubsub-guarantees/src/outbox/rows';
export type Network = <Value>(request: string, send: () => Promise<Value>) => Promise<Value>;
export type MemoryRow = Readonly<{
	row: Row;
	count: number;
	state: 'pending' | 'sent' | 'failed';
	createdMs: number;
	dueMs: number | undefined;
	owner: string | undefined;
	untilMs: number;
	isWriters: boolean;
	attempts: number;
	nextTryMs: number;
	isSkipped?: true;
	failure?: Readonly<{
		code: string;
		text: string;
	}>;
}>;
export type MemoryWatch = Readonly<{
	ref: StreamRef;
	createdMs: number;
	dueMs: number;
}>;
export type Document = Readonly<{
	value: unknown;
	version: number;
}>;
export type Table = Readonly<{
	get(name: string): Document | undefined;
	put(name: string, value: unknown): number;
	remove(name: string): void;
	rows(): readonly MemoryRow[];
	named(prefix: string): readonly Readonly<{
		name: string;
		value: unknown;
	}>[];
}>;
export function memoryTable(): Table;
export function freshRows(rows: readonly Row[], nowMs: number, lease: Readonly<{
	owner: string;
	untilMs: number;
}> | undefined): readonly MemoryRow[];
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/decide' {
import { type Growth } from 'ac5f078a/pubsub-guarantees/src/async/backoff';
import type { ClaimQuery, Ending, HeldJob } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
import { type CheckedJob, type ClaimedJob, type Job, type JobError, type JobState, type Json, type Priority } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
export type JobRecord = Readonly<{
	id: number;
	role: string;
	kind: string;
	payload: Json;
	key: string | undefined;
	limitKey: string | undefined;
	state: 'ready' | 'running' | 'waiting';
	priority: Priority;
	runAtMs: number;
	attempts: number;
	crashes: number;
	maxAttempts: number;
	token: number;
	owner: string | undefined;
	call: number | undefined;
	leaseUntilMs: number;
	claimedMs: number;
	cancelAsked: boolean;
	error: JobError | undefined;
	createdMs: number;
	traceparent: string | undefined;
}>;
type EndState = Extract<JobState, 'done' | 'dead' | 'cancelled'>;
export type Change = Readonly<{
	kind: 'kept';
	record: JobRecord;
} | {
	kind: 'ended';
	state: EndState;
	record: JobRecord;
	reason: JobError;
}>;
export type Claim = Readonly<{
	owner: string;
	call: number;
	leaseMs: number;
}>;
export const CRASHED: JobError;
export const claim: (record: JobRecord, { owner, call, leaseMs }: Claim, nowMs: number) => JobRecord;
export const tokenAfter: (token: number, nowMs: number) => number;
export const renew: (record: JobRecord, held: HeldJob, leaseMs: number, nowMs: number) => {
	id: number;
	role: string;
	kind: string;
	payload: Json;
	key: string | undefined;
	limitKey: string | undefined;
	state: 'ready' | 'running' | 'waiting';
	priority: Priority;
	runAtMs: number;
	attempts: number;
	crashes: number;
	maxAttempts: number;
	token: number;
	owner: string | undefined;
	call: number | undefined;
	claimedMs: number;
	cancelAsked: boolean;
	error: JobError | undefined;
	createdMs: number;
	traceparent: string | undefined;
	leaseUntilMs: number;
} | undefined;
export function settle(record: JobRecord, held: HeldJob, ending: Ending, nowMs: number): Change | undefined;
export function rescue(record: JobRecord, nowMs: number): Change | undefined;
export const promote: (record: JobRecord, nowMs: number) => JobRecord | undefined;
export const cancel: (record: JobRecord) => Change;
export const relaunch: (record: JobRecord, nowMs: number) => JobRecord;
export function newRecord(job: CheckedJob, id: number, key: string | undefined, nowMs: number): JobRecord;
export const jobOf: (record: JobRecord) => Job;
export const claimedJob: (record: JobRecord) => ClaimedJob;
export const rankOf: ({ priority, runAtMs }: Pick<JobRecord, 'priority' | 'runAtMs'>, ageingMs: number) => number;
export const STRICT_MS = 1000000000000;
export function choose(records: Iterable<JobRecord>, query: ClaimQuery): readonly JobRecord[];
export type Backoff = Growth;
export const backoffMs: (attempt: number, backoff: Backoff, random: number) => number;
export const keyHash: (key: string) => string;
export const fingerprintOf: (job: Readonly<{
	role: string;
	kind: string;
	payload: Json;
}>) => string;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/memory-table' {
import { type Change, type JobRecord } from 'ac5f078a/pubsub-guarantees/src/jobs/decide';
import type { JobError, JobState } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
import { type Vitals } from 'ac5f078a/pubsub-guarantees/src/jobs/health';
import { type Table } from 'ac5f078a/pubsub-guarantees/src/outbox/memory-table';
type LoggedRun = Readonly<{
	id: number;
	role: string;
	kind: string;
	state: JobState;
	token: number;
	attempts: number;
	crashes: number;
	createdMs: number;
	readyMs: number;
	claimedMs: number;
	finishedMs: number;
}>;
export type KeyRecord = Readonly<{
	fingerprint: string;
	jobId: number;
	expiresMs?: number;
}>;
type DeadRecord = Readonly<{
	record: JobRecord;
	reason: JobError;
	diedMs: number;
}>;
type Sample = Readonly<{
	atMs: number;
	backlog: number;
}>;
export type Start = Readonly<{
	role: string;
	limitKey: string | undefined;
	atMs: number;
}>;
export type JobTable = Readonly<{
	jobs: Map<number, JobRecord>;
	keys: Map<string, KeyRecord>;
	dead: Map<number, DeadRecord>;
	log: LoggedRun[];
	samples: Sample[];
	starts: Start[];
	recurrences: Map<string, number>;
	locks: Map<string, Promise<void>>;
	listeners: Set<(role?: string) => void>;
	values: Map<string, unknown>;
	outbox: Table;
	nextId(): number;
}>;
export function memoryJobTable(): JobTable;
export function apply(table: JobTable, change: Change, nowMs: number): JobState;
export function expireKey(table: JobTable, { key, id }: Pick<JobRecord, 'key' | 'id'>, nowMs: number): void;
export function revive(table: JobTable, id: number, nowMs: number): boolean;
export function stateOf(table: JobTable, id: number): JobState;
export function vitalsOf(table: JobTable, nowMs: number, windowMs: number): Vitals;
export function drop<Item>(list: Item[], matches: (item: Item) => boolean): number;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/memory-writes' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Network } from 'ac5f078a/pubsub-guarantees/src/outbox/memory-table';
import { type Row } from 'ac5f078a/pubsub-guarantees/src/outbox/rows';
import { type JobRecord } from 'ac5f078a/pubsub-guarantees/src/jobs/decide';
import { type Completion } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
import { type HeldJob, type JobWriter, type Settled } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
import { type JobTable, type KeyRecord } from 'ac5f078a/pubsub-guarantees/src/jobs/memory-table';
export type MemoryJobTransaction = Readonly<{
	get(id: string): Promise<unknown>;
	set(id: string, value: unknown): void;
}>;
export type Staged = Readonly<{
	values: Map<string, unknown>;
	jobs: Map<number, JobRecord>;
	keys: Map<string, KeyRecord>;
	unlock: Map<string, () => void>;
}>;
export type MemoryWrites = JobWriter<MemoryJobTransaction> & Readonly<{
	open(): MemoryJobTransaction;
	stagedIn(tx: MemoryJobTransaction): Staged;
	commit(staged: Staged): void;
	close(tx: MemoryJobTransaction): void;
}>;
export function memoryWrites(table: JobTable, clock: Clock, network: Network): MemoryWrites;
export function prepared({ write }: JobWriter<MemoryJobTransaction>, tx: MemoryJobTransaction, held: HeldJob, { publish, enqueue }: Completion, nowMs: number): Promise<Readonly<{
	kind: 'ready';
	rows: readonly Row[];
}> | Extract<Settled, {
	kind: 'refused';
}>>;
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/croner' {
export type DueTimes = Readonly<{
	after(ms: number): number | undefined;
	before(ms: number): number | undefined;
}>;
export function cronTimes(path: string, cron: string, timeZone: string): DueTimes;
}
declare module 'ac5f078a/pubsub-guarantees/src/jobs/run' {
import { type Clock, type Moment } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type Log } from 'ac5f078a/pubsub-guarantees/src/log';
import { type Backoff } from 'ac5f078a/pubsub-guarantees/src/jobs/decide';
import type { ClaimedJob, Completion } from 'ac5f078a/pubsub-guarantees/src/jobs/job';
import type { Ending, HeldJob, JobStore, Settled } from 'ac5f078a/pubsub-guarantees/src/jobs/job-store';
import { type JobHandler } from 'ac5f078a/pubsub-guarantees/src/jobs/outcome';
export type RunSettings<Tx> = Readonly<{
	leaseMs: number;
	maxRunMs: number;
	backoff: Backoff;
	handler: JobHandler<Tx> | undefined;
}>;
export type RunPorts<Tx> = Readonly<{
	store: Pick<JobStore<Tx>, 'begin'>;
	clock: Clock;
	log: Log;
	random: () => number;
}>;
type RunEnd = Readonly<{
	kind: 'settle';
	ending: Ending;
} | {
	kind: 'settled';
	answer: Settled;
	next: Completion['enqueue'];
} | {
	kind: 'dropped';
}>;
export type Run = Readonly<{
	job: ClaimedJob;
	held: HeldJob;
	leaseMs: number;
	renewAtMs(): number;
	confirmedMs(): number;
	renewed(sent: Moment): void;
	abort(reason: Abort): void;
	isWorking(): boolean;
	ended: Promise<RunEnd>;
}>;
type Abort = 'LEASE_LOST' | 'CANCELLED' | 'STOPPING' | 'RUN_TOO_LONG';
export function startRun<Tx>(ports: RunPorts<Tx>, job: ClaimedJob, claimSent: Moment, settings: RunSettings<Tx>): Run;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/stream-lease' {
import { type Clock, type Moment } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { Log } from 'ac5f078a/pubsub-guarantees/src/log';
import type { PayloadStore } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import { type Pauses, type Availability } from 'ac5f078a/pubsub-guarantees/src/outbox/decide';
import type { RelayStore, StreamState, StreamWrite } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
import type { StreamRef } from 'ac5f078a/pubsub-guarantees/src/outbox/rows';
export type DrainPorts = Pauses & Readonly<{
	store: RelayStore;
	publisher: Publisher;
	payloads: PayloadStore | undefined;
	clock: Clock;
	log: Log;
	leaseMs: number;
	publishTimeoutMs: number;
	pageSize: number;
	newId: () => string;
}>;
export type Held = {
	owner: string;
	version: string;
	state: StreamState;
	since: Moment;
	storeOffsetMs: number;
};
export type NotAcquired = Readonly<{
	kind: Exclude<Availability, 'free'>;
	sent: number;
}>;
export function acquire({ store, clock, leaseMs, newId }: DrainPorts, ref: StreamRef): Promise<Held | NotAcquired>;
export function commit({ store, clock }: DrainPorts, ref: StreamRef, held: Held, write: StreamWrite, ids: readonly string[]): Promise<boolean>;
export function park({ store }: Pick<DrainPorts, 'store'>, ref: StreamRef, rows: readonly Readonly<{
	id: string;
	createdMs: number;
}>[]): Promise<boolean>;
export function unpark({ store }: Pick<DrainPorts, 'store'>, ref: StreamRef, { version, state }: Pick<Held, 'version' | 'state'>): Promise<boolean>;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/unordered-rows' {
import type { Takeover } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
import type { DrainPorts } from 'ac5f078a/pubsub-guarantees/src/outbox/stream-lease';
import type { Row } from 'ac5f078a/pubsub-guarantees/src/outbox/rows';
export function publishOwn(ports: DrainPorts, rows: readonly Row[]): Promise<void>;
export type UnorderedAnswer = 'sent' | 'left' | 'failed';
export function publishUnordered(ports: DrainPorts, id: string, { signal, owner, ...how }?: Takeover & Readonly<{
	signal?: AbortSignal;
	owner?: string;
}>): Promise<UnorderedAnswer>;
export function publishOwnGroup(ports: DrainPorts, rows: readonly Row[], signal: AbortSignal): Promise<unknown>;
}
declare module 'ac5f078a/pubsub-guarantees/src/telemetry/instruments' {
import { type Attributes } from '@opentelemetry/api';
import { COUNTERS, GAUGES, HISTOGRAMS } from 'ac5f078a/pubsub-guarantees/src/telemetry/definitions';
export const LIBRARY = "pubsub-guarantees";
export const ATTR: {
	readonly consumer: 'pubsub_guarantees.consumer';
	readonly capability: 'pubsub_guarantees.capability';
	readonly outcome: 'pubsub_guarantees.outcome';
	readonly reason: 'pubsub_guarantees.reason';
	readonly operation: 'pubsub_guarantees.operation';
	readonly answer: 'pubsub_guarantees.answer';
	readonly fault: 'pubsub_guarantees.fault';
	readonly role: 'pubsub_guarantees.role';
	readonly saga: 'pubsub_guarantees.saga';
	readonly step: 'pubsub_guarantees.step';
};
export type Capability = 'delivery' | 'once' | 'later' | 'in_order' | 'republish';
export const METRIC_NAMES: readonly string[];
type GaugeName = keyof typeof GAUGES;
type CounterName = keyof typeof COUNTERS;
type HistogramName = keyof typeof HISTOGRAMS;
export function count(name: CounterName, attributes: Attributes, by?: number): void;
export function record(name: HistogramName, milliseconds: number, attributes: Attributes): void;
export function gauge(name: GaugeName, value: number, attributes: Attributes): void;
export function quietly(work: () => void): void;
export function isMeasured(): boolean;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/receive/http-request' {
export type HttpRequest = Readonly<{
	method: string;
	headers: Readonly<Record<string, string | readonly string[] | undefined>>;
	rawBody: Uint8Array;
}>;
export type Headers = ReadonlyMap<string, string>;
export function headersOf(request: HttpRequest): Headers;
export const mediaType: (headers: Headers) => string;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/attributes' {
import { type Message } from 'ac5f078a/pubsub-guarantees/src/message';
import type { Action, StepKind } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
export const SAGA_ATTRIBUTE: {
	readonly saga: 'saga';
	readonly sagaId: 'sagaId';
	readonly sagaAction: 'sagaAction';
	readonly sagaVersion: 'sagaVersion';
	readonly sagaStep: 'sagaStep';
	readonly sagaAttempt: 'sagaAttempt';
	readonly sagaKind: 'sagaKind';
	readonly sagaKnown: 'sagaKnown';
	readonly sagaOutcome: 'sagaOutcome';
	readonly sagaCode: 'sagaCode';
	readonly replyTo: 'replyTo';
	readonly sagaArm: 'sagaArm';
	readonly correlationId: 'correlationId';
	readonly causationId: 'causationId';
};
export type Outcome = 'done' | 'refused' | 'cancelled' | 'undone' | 'missing' | 'withdrawn';
export type OperatorAction = 'cancel' | 'retry' | 'settle';
export const SWEEP_ARM = "sweep";
export type Command = Readonly<{
	saga: string;
	id: string;
	step: string;
	action: Action;
	attempt: number;
	kind: StepKind;
	isKnown: boolean;
	replyTo: string;
}>;
export type ToOrchestrator = Readonly<{
	saga: string;
	id: string;
}> & (Readonly<{
	action: 'start';
	version?: number;
}> | Readonly<{
	action: Action;
	step: string;
	attempt: number;
	outcome: Outcome;
	code?: string;
}> | Readonly<{
	action: 'tick';
	arm: number | typeof SWEEP_ARM;
}> | Readonly<{
	action: OperatorAction;
}>);
export function parseCommand({ attributes }: Pick<Message, 'attributes'>): Command;
export function parseForOrchestrator({ attributes }: Pick<Message, 'attributes'>): ToOrchestrator;
export function checkSagaId(id: unknown): asserts id is string;
export function checkCode(code: unknown): asserts code is string;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/messages' {
import type { OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import { type Command, type OperatorAction, type Outcome } from 'ac5f078a/pubsub-guarantees/src/sagas/attributes';
import type { Action, SagaRef, StepKind } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
type Of = Readonly<{
	saga: string;
	id: string;
}>;
export type Sending = Readonly<{
	step: string;
	topic: string;
	action: Action;
	attempt: number;
	kind: StepKind;
	isKnown: boolean;
	body: string;
}>;
export function startMessage(topic: string, { saga, id, version, body }: Of & Readonly<{
	version: number;
	body: string;
}>): OutgoingMessage;
export function commandMessage({ saga, id }: SagaRef, { step, topic, action, attempt, kind, isKnown, body }: Sending, replyTo: string, cause: string | undefined): OutgoingMessage;
export function replyMessage(command: Command, answer: Readonly<{
	outcome: Outcome;
	reply: string;
	code?: string;
}>, cause: string | undefined): OutgoingMessage;
export function tickMessage({ saga, id }: SagaRef, { arm, atMs }: Readonly<{
	arm: number;
	atMs: number;
}>, topic: string, cause: string | undefined): OutgoingMessage;
export const sweepMessage: ({ saga, id }: SagaRef, topic: string, call: string) => OutgoingMessage;
export const operatorMessage: ({ saga, id }: SagaRef, action: OperatorAction, body: string, topic: string, call: string) => OutgoingMessage;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/operations' {
import { type Draft } from 'ac5f078a/pubsub-guarantees/src/sagas/draft';
import { type Instance, type StepKind, type StepStatus } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
import { type AbortAnswer } from 'ac5f078a/pubsub-guarantees/src/sagas/progress';
export type SettledOutcome = 'done' | 'refused' | 'undone';
export type OperatorEvent = Readonly<{
	kind: 'cancel';
}> | Readonly<{
	kind: 'retry';
}> | Readonly<{
	kind: 'settle';
	step: string;
	outcome: SettledOutcome;
	reason: string;
	reply?: string;
}>;
export type OperatorAnswer = AbortAnswer | 'retried' | 'settled' | 'notParked' | 'notOpen';
export const cancel: (draft: Draft) => AbortAnswer;
export function retryNow(draft: Draft): OperatorAnswer;
export function settle(draft: Draft, found: Instance, { step, outcome, reason, reply }: Extract<OperatorEvent, {
	kind: 'settle';
}>): OperatorAnswer;
export function isOpenFor(step: Readonly<{
	kind: StepKind;
	status: StepStatus;
}>, outcome: SettledOutcome): boolean;
export function parseSettle(text: string): Omit<Extract<OperatorEvent, {
	kind: 'settle';
}>, 'kind'>;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/step-rules' {
import type { Command, Outcome } from 'ac5f078a/pubsub-guarantees/src/sagas/attributes';
import type { StepRecord, StepRef } from 'ac5f078a/pubsub-guarantees/src/sagas/step-records';
export type Answer = Readonly<{
	outcome: Outcome;
	reply: string;
	code?: string;
}>;
export type Verdict = Readonly<{
	kind: 'say';
	answer: Answer;
	record?: StepRecord;
}> | Readonly<{
	kind: 'run';
	what: 'do' | 'undo';
}> | Readonly<{
	kind: 'repeat';
	record: StepRecord;
}>;
export function judge(ref: StepRef, { action, kind, isKnown }: Pick<Command, 'action' | 'kind' | 'isKnown'>, record: StepRecord | undefined): Verdict;
}
declare module 'ac5f078a/pubsub-guarantees/src/schedules/decide' {
import type { Delayed } from 'ac5f078a/pubsub-guarantees/src/tasks/task-body';
import type { PayloadRef } from 'ac5f078a/pubsub-guarantees/src/payload/payload-store';
import { type Entry, type LedgerTimes, type ScheduleRef, type Version } from 'ac5f078a/pubsub-guarantees/src/schedules/entry';
export type Decision<Answer> = Readonly<{
	answer: Answer;
	entry?: Entry;
	released?: PayloadRef;
	replaced?: true;
}>;
export type Rule<Answer> = (entry: Entry | undefined, nowMs: number) => Decision<Answer>;
type Writer = Readonly<{
	ref: ScheduleRef;
	version: Version;
}>;
type NewSchedule = Writer & Readonly<{
	generation: string;
	delayed: Delayed;
}>;
export const scheduleByMessage: (asked: NewSchedule) => Rule<Readonly<{
	kind: 'enqueue';
	entry: Entry;
}> | 'settled' | 'stale'>;
export type Scheduled = ReturnType<ReturnType<typeof scheduleByMessage>>['answer'];
export const lookByMessage: (asked: NewSchedule) => Rule<Scheduled | Readonly<{
	kind: 'needed';
	after: string;
}>>;
export const scheduleStored: (asked: NewSchedule, after: string) => Rule<Scheduled | 'again'>;
export const cancelByMessage: (asked: Writer & Readonly<{
	generation: string;
}>) => Rule<'cancelled' | 'tooLate' | 'stale'>;
export type Answered<Done extends string> = Done | 'tooLate' | 'superseded';
export const putByProgram: (asked: NewSchedule) => Rule<Answered<'scheduled'>>;
export const cancelByProgram: (asked: Writer & Readonly<{
	generation: string;
}>) => Rule<Answered<'cancelled'>>;
export const move: (asked: Readonly<{
	from: string;
	generation: string;
	delayed: Delayed | undefined;
}>, times: LedgerTimes) => Rule<Answered<'moved'>>;
export const markScheduled: ({ generation }: Readonly<{
	generation: string;
}>) => Rule<'marked' | 'movedOn'>;
type Firing = Readonly<{
	generation: string;
	token: string;
}>;
export const fire: ({ generation, token, leaseMs }: Firing & Readonly<{
	leaseMs: number;
}>) => Rule<'fire' | 'busy' | 'drop'>;
export const markDelivered: ({ generation, token }: Firing) => Rule<'delivered' | 'movedOn'>;
export const markDeadLettered: ({ generation }: Readonly<{
	generation: string;
}>) => Rule<"deadLettered" | "movedOn">;
export const markRefused: ({ generation }: Readonly<{
	generation: string;
}>) => Rule<"movedOn" | "refused">;
type OfGeneration = Readonly<{
	generation: string;
}>;
export const markRefusedKept: ({ generation }: OfGeneration) => Rule<'refused' | 'movedOn'>;
export const reopen: Rule<Readonly<{
	kind: 'reopened';
	entry: Entry;
}> | 'notRefused'>;
export const recover: (times: LedgerTimes) => Rule<Readonly<{
	kind: 'enqueue';
	entry: Entry;
}> | 'movedOn'>;
export const markTried: (times: LedgerTimes) => Rule<'marked' | 'movedOn'>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/document-inbox' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import { type ClaimDocuments } from 'ac5f078a/pubsub-guarantees/src/dedup/document-claims';
import type { InboxStore } from 'ac5f078a/pubsub-guarantees/src/dedup/inbox-store';
export type InboxDocuments<Tx> = ClaimDocuments & Pick<InboxStore<Tx>, 'transactionMs' | 'maxMessageBytes' | 'outbox' | 'transact'>;
export function documentInbox<Tx>(documents: InboxDocuments<Tx>, clock: Clock, timeoutMs: number): InboxStore<Tx>;
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/document-claims' {
import type { Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { ClaimRequest, ClaimStore } from 'ac5f078a/pubsub-guarantees/src/dedup/claim-store';
export type ClaimRecord = Readonly<{
	state: 'claimed' | 'done';
	owner: string;
	fingerprint: string;
	messageId: string;
	sinceMs: number;
	leaseMs: number;
	nonce: number;
}>;
export type FoundClaim = Readonly<{
	kind: 'absent';
}> | Readonly<{
	kind: 'unrecognised';
	what: string;
}> | Readonly<{
	kind: 'found';
	record: ClaimRecord;
	revision: string;
	readAtMs: number;
}>;
export type ClaimWrite = Readonly<{
	kind: 'claim';
	request: ClaimRequest;
}> | Readonly<{
	kind: 'renewal';
	nonce: number;
}> | Readonly<{
	kind: 'done';
	request: ClaimRequest;
}>;
export type Written = Readonly<{
	kind: 'written';
	revision: string;
}> | Readonly<{
	kind: 'refused';
}>;
export type ClaimDocuments = Readonly<{
	create(key: string, write: ClaimWrite): Promise<Written>;
	read(key: string): Promise<FoundClaim>;
	update(key: string, revision: string, write: ClaimWrite): Promise<Written>;
	remove(key: string, revision: string): Promise<'removed' | 'refused'>;
	tokenOf(revision: string): string;
}>;
export function documentClaims(documents: ClaimDocuments, clock: Clock, timeoutMs: number): ClaimStore;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/machine' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
import type { FaultKind } from 'ac5f078a/pubsub-guarantees/src/testing/explore/case-name';
import { type StepKind, type World } from 'ac5f078a/pubsub-guarantees/src/testing/explore/world';
export type Call<Value> = Readonly<{
	name: string;
	kind: StepKind;
	about(): string;
	apply(): Promise<Value>;
	answer(value: Value): string;
	lost?(text: string): Error;
}>;
export type Machine = Readonly<{
	clock: Clock;
	call<Value>(call: Call<Value>): Promise<Value>;
	run<Value>(work: () => Value): Value;
	isAlive(): boolean;
	isAwake(): boolean;
	onDeath(callback: () => void): void;
	newId(): string;
}>;
export function currentMachine(): Machine;
export const STALL_MS = 75000;
export const AGAIN_MS = 20000;
export function startMachine(world: World, name: string): Machine;
export function announce(fault: FaultKind, name: string, about: () => string): string | undefined;
export const AFTER: Readonly<Partial<Record<FaultKind, string>>>;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/world' {
import { type VirtualClock } from 'ac5f078a/pubsub-guarantees/src/testing/virtual-clock';
import type { FaultKind, PlannedFault } from 'ac5f078a/pubsub-guarantees/src/testing/explore/case-name';
export const PROMISES: {
	readonly lost: 'nothing is lost';
	readonly awaited: 'the handler waits for its effects';
	readonly tokens: 'tokens grow';
	readonly names: 'a repeat carries the dedupId of the first time';
	readonly ends: 'everything ends within an hour';
	readonly order: 'first deliveries of a stream are in order';
	readonly again: 'what is recorded as done does not run again';
	readonly leases: 'two processes never hold the lease of one message';
	readonly early: 'nothing is early';
	readonly once: 'a transaction is committed at most once';
};
export type StepKind = 'write' | 'read' | 'ack' | 'message';
export type Activity = Readonly<{
	label: string;
	suffix: string;
	message: number | undefined;
	counts: Map<string, number>;
	repeat?: ((afterMs: number) => void) | undefined;
}>;
export type Step = Readonly<{
	id: string;
	kind: StepKind;
	faults: readonly FaultKind[];
}>;
export type Line = Readonly<{
	atMs: number;
	label: string;
	text: string;
	message: number | undefined;
}>;
export type Violation = Readonly<{
	invariant: string;
	text: string;
	message?: number | undefined;
}>;
export type World = Readonly<{
	clock: VirtualClock;
	steps: readonly Step[];
	lines: readonly Line[];
	violations: readonly Violation[];
	isTraced: boolean;
	hasFaults: boolean;
	unanswered: Set<Readonly<{
		name: string;
		activity: Activity | undefined;
	}>>;
	isHalted(): boolean;
	current(): Activity | undefined;
	within<Value>(activity: Activity, work: () => Value): Value;
	begin(kind: string, message: number | undefined, repeat?: Activity['repeat']): Activity;
	step(name: string, kind: StepKind): Readonly<{
		id: string;
		fault: FaultKind | undefined;
	}>;
	say(text: string, activity?: Activity): void;
	broke(invariant: string, text: string, message?: number): void;
	unreached(): readonly PlannedFault[];
}>;
export const inSameActivity: (callback: () => void) => (() => void);
export function newWorld(faults: readonly PlannedFault[], isTraced: boolean): World;
export const DELIVERY = "delivery";
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/stage' {
import type { Context, Handler } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Message, OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import type { Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
import type { Task } from 'ac5f078a/pubsub-guarantees/src/tasks/task-queue';
import type { Deliver } from 'ac5f078a/pubsub-guarantees/src/testing/explore/deliveries';
import type { Machine } from 'ac5f078a/pubsub-guarantees/src/testing/explore/machine';
import type { Observed } from 'ac5f078a/pubsub-guarantees/src/testing/explore/observed';
import { type StepKind, type World } from 'ac5f078a/pubsub-guarantees/src/testing/explore/world';
export type Ground = Readonly<{
	world: World;
	observed: Observed;
	messages: readonly Message[];
	documents: Readonly<Record<string, unknown>>;
	indexOf(message: Message): number | undefined;
	dueMs(message: Message): number | undefined;
	run<Value>(kind: string, index: number | undefined, work: (service: Service) => Promise<Value>): Promise<Value>;
}>;
export type Service = Readonly<{
	deliver: Deliver;
	passes?: readonly Pass[];
	task?(task: Task): Promise<Readonly<{
		status: number;
	}>>;
	stop?(): void;
}>;
export type Pass = Readonly<{
	name: string;
	everyMs: number;
	run(): Promise<unknown>;
}>;
type Opened<Given> = Readonly<{
	start(machine: Machine, publisher: Publisher, handler: Given): Service;
	routes?(message: OutgoingMessage): boolean;
	hasWork?(): boolean;
	documents?(): Readonly<Record<string, unknown>>;
	check?(): void;
}>;
export type Stage<Given> = Readonly<{
	hasDocuments?: true;
	open(ground: Ground): Opened<Given>;
}>;
export const CONSUMER = "handler";
export const deliverTo: (handler: Handler, { clock }: Pick<Machine, 'clock'>) => (message: Message) => Promise<Outcome>;
export function watched<Received extends Message, Given extends Context>({ world, observed, indexOf, dueMs }: Ground, handler: (message: Received, context: Given) => Promise<Outcome>, how: Readonly<{
	endsBy: 'ack' | 'commit';
	isLeased: boolean;
	isTimed?: boolean;
}>): (message: Received, context: Given) => Promise<Outcome>;
export function aboutMessage<Value>({ world, indexOf }: Pick<Ground, 'world' | 'indexOf'>, message: Message, work: () => Value): Value;
export function currentName({ world, messages }: Ground): string;
type Method = (...args: never[]) => Promise<unknown>;
export function storeSteps<Store extends object>(machine: Machine, store: Store, prefix: string, kinds: Readonly<{
	[Name in keyof Store as Store[Name] extends Method ? Name : never]?: StepKind;
}>, ground: Ground): Store;
export const storeCall: <Value>(machine: Machine, name: string, kind: StepKind, ground: Ground, apply: () => Promise<Value>) => Promise<Value>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/case-name' {
export const FAULT_KINDS: readonly ['crash-before', 'crash-after', 'lost-reply', 'error', 'duplicate', 'again', 'stall', 'late'];
export type FaultKind = (typeof FAULT_KINDS)[number];
export type PlannedFault = Readonly<{
	step: string;
	kind: FaultKind;
}>;
export const nameOfCase: (faults: readonly PlannedFault[]) => string;
export function parseCase(path: string, text: string): readonly PlannedFault[];
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/stages/rows' {
import { type Network, type Table } from 'ac5f078a/pubsub-guarantees/src/outbox/memory-table';
import { type Ground, type Pass } from 'ac5f078a/pubsub-guarantees/src/testing/explore/stage';
export type Sweeping = Readonly<{
	sweep(context: Readonly<{
		signal: AbortSignal;
	}>): Promise<unknown>;
}>;
export const hasPendingRows: (table: Table) => boolean;
export const relayPass: (relay: Sweeping, table: Table) => Pass;
export const outboxNetwork: (ground: Ground, prefix: string) => Network;
export function ownedTable({ world, observed }: Ground): Table;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/facts' {
import { type World } from 'ac5f078a/pubsub-guarantees/src/testing/explore/world';
type Counts = ReadonlyMap<string, number>;
type MessageFacts = Readonly<{
	isCompleted: boolean;
	isGivenUp: boolean;
	effects: Counts;
	published: Counts;
	changed?: number;
}>;
export type Facts = readonly MessageFacts[];
export function countDistinct(pairs: readonly (readonly [group: string, value: string])[]): Counts;
export function compare(world: World, facts: Facts, baseline: Facts): void;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/observed' {
import type { Context } from 'ac5f078a/pubsub-guarantees/src/handler';
import { type OutgoingMessage } from 'ac5f078a/pubsub-guarantees/src/message';
import type { Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
import type { Publisher } from 'ac5f078a/pubsub-guarantees/src/publish/publisher';
import type { Service } from 'ac5f078a/pubsub-guarantees/src/testing/explore/effect';
import { type Facts } from 'ac5f078a/pubsub-guarantees/src/testing/explore/facts';
import { type Machine } from 'ac5f078a/pubsub-guarantees/src/testing/explore/machine';
import { type World } from 'ac5f078a/pubsub-guarantees/src/testing/explore/world';
export type Ended = string | undefined;
export type PublishedMessage = OutgoingMessage & Readonly<{
	atMs: number;
}>;
type Lease = Readonly<{
	lease: string;
	mayRerun: boolean;
}>;
export type Observed = Readonly<{
	published: readonly PublishedMessage[];
	deadLetters: readonly PublishedMessage[];
	outcomes: readonly Ended[];
	began(message: number, context: Pick<Context, 'fencingToken' | 'signal'>, how: Lease): () => void;
	owns(dedupId: string, message: number): void;
	recorded(message: number): void;
	completed(message: number): void;
	isCompleted(message: number): boolean;
	acked(message: number, outcome: Outcome): void;
	ended(message: number, how: string): void;
	sent(published: OutgoingMessage, message: number | undefined): string;
	publisherFor(machine: Machine): Publisher;
	facts(): Facts;
}>;
export const DEAD_LETTER_TOPIC = "dead-letters";
export function observe(world: World, messages: number, services: ReadonlyMap<string, Service>, comesIn: (message: OutgoingMessage, source: number) => boolean): Observed;
export {};
}
declare module 'ac5f078a/pubsub-guarantees/src/dedup/identity' {
import type { Context } from 'ac5f078a/pubsub-guarantees/src/handler';
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
export type Identity = Readonly<{
	key: string;
	fingerprint: string;
	name: string;
}>;
export function identify(message: Message, context: Pick<Context, 'consumer' | 'source'>): Identity;
export const claimKey: ({ consumer, source }: Pick<Context, 'consumer' | 'source'>, kind: 'messageId' | 'dedupId', value: string) => string;
}
declare module 'ac5f078a/pubsub-guarantees/src/order/stored-form' {
import type { Context } from 'ac5f078a/pubsub-guarantees/src/handler';
import { type Message } from 'ac5f078a/pubsub-guarantees/src/message';
import type { StreamPolicy } from 'ac5f078a/pubsub-guarantees/src/order/options';
import type { HeldMessage, StreamRef } from 'ac5f078a/pubsub-guarantees/src/order/stream-store';
export type StoredForm = HeldMessage | 'tooLarge';
export function storedForm({ store, payloads }: Pick<StreamPolicy, 'store' | 'payloads'>, ref: StreamRef, identity: Readonly<{
	number: number;
	hash: string;
}>, message: Message, context: Pick<Context, 'now' | 'source'>): Promise<StoredForm>;
export function load(payloads: StreamPolicy['payloads'], held: HeldMessage): Promise<Message>;
export function discard(payloads: StreamPolicy['payloads'], { log }: Pick<Context, 'log'>, messages: readonly HeldMessage[]): Promise<void>;
export function contentHash(message: Message): string;
}
declare module 'ac5f078a/pubsub-guarantees/src/async/backoff' {
import { type Clock } from 'ac5f078a/pubsub-guarantees/src/clock';
export type Growth = Readonly<{
	minMs: number;
	maxMs: number;
}>;
export const pauseAfter: (failures: number, { minMs, maxMs }: Growth) => number;
export type Retrying = Readonly<{
	until: number;
	signal: AbortSignal | undefined;
	isMomentary: (error: unknown) => boolean;
	random: () => number;
}>;
export function retryMomentary<Value>(clock: Clock, { until, signal, isMomentary, random }: Retrying, call: () => Promise<Value>): Promise<Value>;
}
declare module 'ac5f078a/pubsub-guarantees/src/outbox/decide' {
import type { RowFailure, StreamRow, StreamState, StreamView, StreamWrite } from 'ac5f078a/pubsub-guarantees/src/outbox/outbox-store';
export const UNKNOWN: StreamState;
export type Availability = 'free' | 'busy' | 'waiting' | 'blocked';
export function availabilityOf({ state, nowMs }: StreamView): Availability;
export function next({ place, isSent }: StreamRow, sent: number): 'publish' | 'skip' | 'missing';
export type Pauses = Readonly<{
	retryMinMs: number;
	retryMaxMs: number;
}>;
export function pauseOf(attempts: number, error: unknown, { retryMinMs, retryMaxMs }: Pauses): number;
export function permanentFailureOf(number: number, error: unknown): RowFailure | undefined;
export function released(before: StreamState, sent: number, failure: Readonly<{
	number: number;
	error: unknown;
}> | undefined, nowMs: number, pauses: Pauses): StreamWrite;
}
declare module 'ac5f078a/pubsub-guarantees/src/telemetry/definitions' {
export const COUNTERS: {
	outcomes: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	faults: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	leasesLost: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	recoveries: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	conflicts: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	unrecognisedRecords: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	possibleDuplicates: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	storeUnavailable: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	suspiciousAttributes: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	rescheduled: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	memoryRefusals: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	hops: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	schedules: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	gaps: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	nextFailures: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	poison: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	unknownStale: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	gapRepairs: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	gapSkips: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	outboxPublished: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	outboxFailures: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	jobsEnqueued: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	jobOutcomes: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	jobsRescued: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	sagasStarted: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	sagasEnded: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	sagasParked: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	sagaCommands: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
};
export const HISTOGRAMS: {
	process: {
		name: string;
		unit: string;
		description: string;
	};
	store: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	wait: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	handler: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	outboxLag: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	jobPickUp: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	jobRun: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	lateness: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
};
export const GAUGES: {
	pendingSchedules: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	blockedStreams: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	waitingStreams: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	heldMessages: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	oldestGap: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	blockedOutboxStreams: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	oldestPending: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	jobBacklog: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	meanJobBacklog: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	jobPickUpP95: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	deadJobs: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
	openSagas: Readonly<{
		name: string;
		unit: string;
		description: string;
	}>;
};
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/draft' {
import type { SagaDefinition } from 'ac5f078a/pubsub-guarantees/src/sagas/definition';
import { type Action, type Instance, type StepPlan, type StepState, type StepStatus } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
import type { Sending } from 'ac5f078a/pubsub-guarantees/src/sagas/messages';
export type Draft = {
	readonly definition: SagaDefinition;
	readonly plan: Instance['plan'];
	readonly nowMs: number;
	readonly steps: Record<string, StepState>;
	state: Instance['state'];
	data: string;
	reason?: string;
	readonly commands: Sending[];
};
export function draftOf(definition: SagaDefinition, instance: Instance, nowMs: number): Draft;
export const statusOf: ({ steps }: Pick<Draft, 'steps'>, name: string) => StepStatus;
export function groupsOf(plan: Instance['plan']): readonly (readonly StepPlan[])[];
export function call({ definition, data }: Draft, name: string, what: 'do' | 'undo' | 'when' | 'replied', reply?: string): unknown;
export function send(draft: Draft, plan: StepPlan, action: Action): void;
export function resend(draft: Draft, plan: StepPlan): void;
export function closeStep(draft: Draft, name: string, status: StepStatus, reply?: string): void;
export function noteProblem(draft: Draft, name: string, problem: string): void;
}
declare module 'ac5f078a/pubsub-guarantees/src/sagas/progress' {
import { type Draft } from 'ac5f078a/pubsub-guarantees/src/sagas/draft';
import { type StepPlan } from 'ac5f078a/pubsub-guarantees/src/sagas/instance';
export function advance(draft: Draft): void;
export function stepSucceeded(draft: Draft, { name }: StepPlan, reply: string): void;
export function stepRefused(draft: Draft, { name }: StepPlan, reason: string): void;
export type AbortAnswer = 'cancelling' | 'asked' | 'tooLate';
export function abort(draft: Draft, reason: string): AbortAnswer;
}
declare module 'ac5f078a/pubsub-guarantees/src/testing/explore/deliveries' {
import type { Message } from 'ac5f078a/pubsub-guarantees/src/message';
import type { Outcome } from 'ac5f078a/pubsub-guarantees/src/outcome';
import type { Machine } from 'ac5f078a/pubsub-guarantees/src/testing/explore/machine';
import type { Observed } from 'ac5f078a/pubsub-guarantees/src/testing/explore/observed';
import { type World } from 'ac5f078a/pubsub-guarantees/src/testing/explore/world';
export type Deliver = (message: Message, settleNow: (outcome: Outcome) => void) => Promise<Outcome>;
export type Running = Readonly<{
	machine: Machine;
	deliver: Deliver;
}>;
export type Subscription = Readonly<{
	receive(message: Message, index: number, afterMs: number): void;
	isEmpty(): boolean;
}>;
export type SubscriptionParts = Readonly<{
	world: World;
	observed: Observed;
	pick(not?: Machine): Running;
	canOvertake: boolean;
}>;
export function subscription({ world, observed, pick, canOvertake }: SubscriptionParts): Subscription;
}
declare module 'ac5f078a:pubsub-guarantees-emulator' {
export * from 'ac5f078a/pubsub-guarantees-emulator/src/index';
}
declare module 'ac5f078a:pubsub-guarantees-emulator/official' {
export * from 'ac5f078a/pubsub-guarantees-emulator/src/official/index';
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/index' {
export type { TaskLook, TasksLook } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/look';
export { type CloudTasksOptions, type RunningCloudTasks, startCloudTasks } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/index';
export { type Cancel, type Clock, systemClock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
export { type Action as FaultAction, type Caller, type CallVerdict, createFaults, type FaultRecord, type Faults, type IncomingCall, type Plan as FaultPlan, type RestartSpec, type Rule as FaultRule, } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/index';
export { type FirestoreOptions, type RunningFirestore, startFirestore } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index';
export type { CollectionLook, DocumentLook, FirestoreLook } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/look';
export { freePort, freePorts } from 'ac5f078a/pubsub-guarantees-emulator/src/free-ports';
export type { RunningServer } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/grpc-server';
export { answering, type PostgresBinaries, postgresBinaries, type RunningPostgres, startPostgres, unprivileged, } from 'ac5f078a/pubsub-guarantees-emulator/src/postgres/postgres-server';
export type { PubsubLook, SubscriptionLook, TopicLook, Waiting } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/look';
export type { Ended } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/recent';
export { type PubsubOptions, type RunningPubsub, startPubsub } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/index';
export { SeedError } from 'ac5f078a/pubsub-guarantees-emulator/src/seed/named';
export { type Seed, type SeedDescription, seedFrom } from 'ac5f078a/pubsub-guarantees-emulator/src/seed/seed';
export { parseSeed } from 'ac5f078a/pubsub-guarantees-emulator/src/seed/seed-file';
export { childrensCpuMillisecondsDuring, turnsDuring } from 'ac5f078a/pubsub-guarantees-emulator/src/spent';
export { PROGRAM_PRELOAD } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/child';
export type { Desk, DeskPorts, Looks, OpenDesk } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/desk';
export { environmentOf } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/environment';
export type { LoggedLine } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/log-book';
export { onOrphaned } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/orphan';
export type { SavedStack } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/saved-stack';
export { type Service, UnsupportedError } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/services';
export { type Stack, type StackAddresses, type StackState, startStack } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack';
export type { StackClock } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack-clock';
export type { StackFaults } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack-faults';
export type { StackOptions } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack-options';
export { startToolkit, type Toolkit, type ToolkitAddresses, type ToolkitOptions } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/toolkit';
export { until } from 'ac5f078a/pubsub-guarantees-emulator/src/until';
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/official/index' {
export { type FindOptions, type FoundOfficial, findOfficial, type MissingOfficial, } from 'ac5f078a/pubsub-guarantees-emulator/src/official/find';
export type { OfficialService } from 'ac5f078a/pubsub-guarantees-emulator/src/official/jars';
export { type OfficialFirestore, type OfficialOptions, type OfficialPubsub, type RunningOfficial, startOfficialFirestore, startOfficialPubsub, } from 'ac5f078a/pubsub-guarantees-emulator/src/official/start';
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/look' {
import type { Queue } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/queue';
import type { QueueStats } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/queue-stats';
type QueueLook = Readonly<{
	name: string;
	isPaused: boolean;
	retry: Queue['config']['retry'];
	stats: QueueStats;
}>;
export type TaskLook = Readonly<{
	name: string;
	queue: string;
	dueMs: number;
	createdMs: number;
	method: string;
	url: string;
	body: Buffer;
	dispatches: number;
	isInFlight: boolean;
	lastStatus?: Readonly<{
		code: number;
		message: string;
	}>;
}>;
export type TasksLook = Readonly<{
	queues(): readonly QueueLook[];
	tasks(limit: number): readonly TaskLook[];
}>;
export function tasksLook(queues: ReadonlyMap<string, Queue>): TasksLook;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/index' {
import { type Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults';
import { type RunningServer } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/grpc-server';
import { type CallerNow } from 'ac5f078a/pubsub-guarantees-emulator/src/iam/methods';
import type { Identity } from 'ac5f078a/pubsub-guarantees-emulator/src/identity';
import type { AppEngineLocator } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/attempt';
import { type TasksLook } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/look';
import { type CloudTasksStats } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/queue-stats';
export type CloudTasksOptions = Readonly<{
	port?: number;
	clock?: Clock;
	deadlineClock?: Clock;
	identity?: Identity;
	appEngine?: AppEngineLocator;
	faults?: Faults;
	caller?: CallerNow;
	remoteTargets?: boolean;
	log?: (line: string) => void;
	maxTaskBytes?: number;
	rememberTaskNamesForMs?: number;
	rememberQueueNamesForMs?: number;
}>;
export type RunningCloudTasks = RunningServer & Readonly<{
	stats(): CloudTasksStats;
	look: TasksLook;
	inFlight(): number;
	save(): object;
	capture(): object;
	load(saved: unknown): void;
	prepare(saved: unknown): Generator<void, () => void, void>;
}>;
export function startCloudTasks(options?: CloudTasksOptions): Promise<RunningCloudTasks>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/clock' {
export type Cancel = () => void;
export type Clock = Readonly<{
	now(): number;
	after(milliseconds: number, callback: () => void): Cancel;
	moves?: Moves;
}>;
export type Moves = Readonly<{
	real: Clock;
	current(): Move | undefined;
}>;
export type Move = Readonly<{
	atEnd(act: () => void): void;
}>;
export type RealTimers = Readonly<{
	monotonic(): number;
	set(milliseconds: number, callback: () => void): Cancel;
}>;
export function systemClock(timers?: RealTimers): Clock;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/faults/index' {
export type { Caller, CallVerdict, IncomingCall } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/caller';
export { createFaults, type Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults';
export { answerFaults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/http';
export type { Action, Plan, RestartSpec, Rule } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/plan';
export type { FaultRecord } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/record';
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index' {
import { type Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults';
import { type RunningServer } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/grpc-server';
import type { DatabaseStats } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/database';
import { type IndexOptions } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index-check';
import { type FirestoreLook } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/look';
import { type Trigger } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/triggers';
import { type TtlPolicy } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/ttl';
export type FirestoreOptions = Readonly<{
	port?: number;
	clock?: Clock;
	log?: (line: string) => void;
	faults?: Faults;
	ttl?: readonly TtlPolicy[];
	indexes?: IndexOptions;
	triggers?: () => readonly Trigger[];
	remoteTargets?: boolean;
}>;
export type { Trigger } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/triggers';
type FirestoreStats = DatabaseStats & Readonly<{
	databases: number;
	listeners: number;
}>;
export type RunningFirestore = RunningServer & Readonly<{
	stats(): FirestoreStats;
	look: FirestoreLook;
	inFlight(): number;
	clear(): void;
	save(): object;
	capture(): object;
	load(saved: unknown): void;
	prepare(saved: unknown): Generator<void, () => void, void>;
}>;
export function startFirestore(options?: FirestoreOptions): Promise<RunningFirestore>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/look' {
import type { Database } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/database';
export type CollectionLook = Readonly<{
	database: string;
	path: string;
	documents: number;
}>;
export type DocumentLook = Readonly<{
	id: string;
	fields: Readonly<Record<string, unknown>>;
	createdMs: number;
	updatedMs: number;
}>;
export type FirestoreLook = Readonly<{
	collections(): readonly CollectionLook[];
	documents(database: string, path: string, limit: number, after?: string): readonly DocumentLook[];
	document(database: string, path: string, id: string): DocumentLook | undefined;
}>;
export function firestoreLook(databases: ReadonlyMap<string, Database>): FirestoreLook;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/free-ports' {
import { type Socket } from 'node:dgram';
export function freePorts(count: number): Promise<readonly number[]>;
export function freePort(): Promise<number>;
export function reserve(port: number): Promise<Socket | undefined>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/edge/grpc-server' {
import { type UntypedHandleCall, type UntypedServiceImplementation } from '@grpc/grpc-js';
import { type AfterReply } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/after-reply';
import type { Definition, Rpc } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/protos';
import { type RestHandler } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/rest';
export type RunningServer = Readonly<{
	address: string;
	port: number;
	rest: RestHandler;
	unimplemented(): Readonly<Record<string, number>>;
	close(): Promise<void>;
}>;
export type GrpcServer = RunningServer & Readonly<{
	afterReply: AfterReply;
	down(): Promise<void>;
	up(): Promise<void>;
	isDown(): boolean;
}>;
export type ServeOptions = Readonly<{
	onDisconnect?: (peer: string) => void;
	intercept?: Intercept;
	emulatorPaths?: RestHandler;
}>;
export type Intercept = (name: string, definition: Rpc, handler: UntypedHandleCall, cut: (peer: string) => void) => UntypedHandleCall;
export function serve(port: number, services: readonly (readonly [Definition, UntypedServiceImplementation])[], { onDisconnect, intercept, emulatorPaths }?: ServeOptions): Promise<GrpcServer>;
export function assertFree(port: number): Promise<void>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/postgres/postgres-server' {
import { type ChildProcess } from 'node:child_process';
import { type PostgresAddress } from 'ac5f078a/pubsub-guarantees-emulator/src/postgres/start-up';
export type PostgresBinaries = Readonly<{
	name: string;
	folder: string;
}>;
export type RunningPostgres = Readonly<{
	port: number;
	config: PostgresAddress;
	pid: number;
	directory: string;
	kill(): Promise<void>;
	restart(): Promise<void>;
	close(): Promise<void>;
}>;
export function postgresBinaries(): readonly PostgresBinaries[];
export function unprivileged(): Readonly<{
	uid: number;
	gid: number;
}> | undefined;
export function startPostgres({ folder }: PostgresBinaries, settings?: Readonly<Record<string, string>>): Promise<RunningPostgres>;
export function answering(server: ChildProcess, address: PostgresAddress): Promise<void>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/look' {
import type { Ended, Totals } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/recent';
import type { Registry } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/registry';
import type { PubsubMessage, Subscription, Topic } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
type WaitingState = 'ready' | 'in flight' | 'backing off' | 'behind its key';
export type Waiting = Readonly<{
	message: PubsubMessage;
	publishTimeMs: number;
	state: WaitingState;
	untilMs?: number;
	failures: number;
}>;
export type TopicLook = Readonly<{
	config: Topic;
	subscriptions: readonly string[];
}>;
export type SubscriptionLook = Readonly<{
	config: Subscription;
	waiting: number;
	inFlight: number;
}>;
export type PubsubLook = Readonly<{
	topics(): readonly TopicLook[];
	subscriptions(): readonly SubscriptionLook[];
	waiting(subscription: string, limit: number): readonly Waiting[];
	ended(): readonly Ended[];
	totals(subscription: string): Totals;
	snapshots(topic: string): readonly string[];
}>;
export function pubsubLook(registry: Registry): PubsubLook;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/recent' {
import type { PubsubMessage } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type Ended = Readonly<{
	subscription: string;
	message: PubsubMessage;
	publishTimeMs: number;
	endedMs: number;
	how: 'acknowledged' | 'dead-lettered';
	by: 'stream' | 'pull' | 'push';
	failures: number;
}>;
export type Totals = Readonly<{
	acks: number;
	failures: number;
}>;
export type Recent = Readonly<{
	totals(subscription: string): Totals;
	add(ended: Ended, bytes: number): void;
	all(): readonly Ended[];
	clear(): void;
}>;
export function recent(): Recent;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/index' {
import { type Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults';
import { type RunningServer } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/grpc-server';
import type { CallerNow } from 'ac5f078a/pubsub-guarantees-emulator/src/iam/methods';
import type { Identity } from 'ac5f078a/pubsub-guarantees-emulator/src/identity';
import { type PubsubLook } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/look';
export type PubsubOptions = Readonly<{
	port?: number;
	clock?: Clock;
	log?: (line: string) => void;
	identity?: Identity;
	faults?: Faults;
	caller?: CallerNow;
	remoteTargets?: boolean;
}>;
type PubsubStats = Readonly<{
	topics: number;
	subscriptions: number;
	outstanding: number;
	pushing: number;
	backlog: number;
}>;
export type RunningPubsub = RunningServer & Readonly<{
	stats(): PubsubStats;
	look: PubsubLook;
	inFlight(): number;
	save(): object;
	capture(): object;
	load(saved: unknown): void;
	prepare(saved: unknown): Generator<void, () => void, void>;
}>;
export function startPubsub({ port, clock, log, identity, faults, caller, remoteTargets, }?: PubsubOptions): Promise<RunningPubsub>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/seed/named' {
export type Path = readonly (string | number)[];
export type PlaceOf = (path: Path) => string;
export class SeedError extends Error {
	constructor(place: string, text: string);
}
export const placeIn: (name: string) => PlaceOf;
export type Options = Readonly<Record<string, unknown>>;
export type Named = Readonly<{
	name: string;
	options: Options;
	path: Path;
}>;
export function objectAt(value: unknown, path: Path, placeOf: PlaceOf, known?: readonly string[]): Options;
export function optionalText(value: unknown, path: Path, placeOf: PlaceOf): string | undefined;
export function named(value: unknown, path: Path, placeOf: PlaceOf): readonly Named[];
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/seed/seed' {
import { type Trigger } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/triggers';
import type { TtlPolicy } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/ttl';
import { type Service } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/services';
import { type PlaceOf } from 'ac5f078a/pubsub-guarantees-emulator/src/seed/named';
type SeedStep = Readonly<{
	at: string;
	service: Service;
	rpc: 'CreateTopic' | 'CreateSubscription' | 'CreateQueue' | 'Commit';
	request: object;
}>;
export type Seed = Readonly<{
	project: string;
	ttl: readonly TtlPolicy[];
	triggers: readonly Trigger[];
	indexes: object | undefined;
	steps: readonly SeedStep[];
	in(project: string): Seed;
}>;
type NamedParts = readonly unknown[] | Readonly<Record<string, unknown>>;
export type SeedDescription = Readonly<{
	project?: string;
	location?: string;
	topics?: NamedParts;
	subscriptions?: NamedParts;
	queues?: NamedParts;
	firestore?: Readonly<{
		documents?: Readonly<Record<string, object>>;
		ttl?: Readonly<Record<string, string>>;
		triggers?: Readonly<Record<string, string>>;
		indexes?: readonly object[];
		fieldOverrides?: readonly object[];
	}>;
}>;
export function seedFrom(description: SeedDescription, placeOf?: PlaceOf): Seed;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/seed/seed-file' {
import { type Seed } from 'ac5f078a/pubsub-guarantees-emulator/src/seed/seed';
export function parseSeed(text: string, file: string): Seed;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/spent' {
export function turnsDuring(work: () => Promise<unknown>): Promise<number>;
export function cpuMillisecondsDuring(work: () => unknown): Promise<number>;
export function childrensCpuMillisecondsDuring(work: () => Promise<unknown>): Promise<number | undefined>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/child' {
export type ChildOptions = Readonly<{
	name: string;
	args: readonly string[];
	env: Readonly<Record<string, string>>;
	port: number;
	log: (line: string) => void;
	limits?: Readonly<{
		silenceMs: number;
		totalMs: number;
	}>;
	clock?: Readonly<{
		now(): number;
		pause(milliseconds: number): Promise<unknown>;
	}>;
}>;
export type Child = Readonly<{
	start(): Promise<void>;
	kill(): Promise<void>;
	stop(): Promise<void>;
	isIdle(): Promise<boolean>;
}>;
export const PROGRAM_PRELOAD: string;
export function child({ name, args, env, port, log, limits, clock }: ChildOptions): Child;
export function listens(port: number, host?: string, timeoutMs?: number): Promise<boolean>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/desk' {
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { TasksLook } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/look';
import type { FirestoreLook } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/look';
import type { PubsubLook } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/look';
import type { RestAnswer } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/rest-error';
import type { LoggedLine } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/log-book';
import type { Stack } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack';
export type Looks = Readonly<{
	pubsub?: PubsubLook;
	tasks?: TasksLook;
	firestore?: FirestoreLook;
}>;
export type DeskPorts = Pick<Stack, 'state' | 'clock' | 'faults' | 'reset'> & Readonly<{
	looks: Looks;
	log(): readonly LoggedLine[];
	write(line: string): void;
	environment(): Readonly<Record<string, string>>;
	onClose(close: () => Promise<void>): void;
	post(path: string, body: object): Promise<RestAnswer>;
}>;
export type Desk = (request: Request) => Promise<Response>;
export type OpenDesk = (ports: DeskPorts) => Desk;
export type Pages = Readonly<{
	has(path: string): boolean;
	answer(request: IncomingMessage, body: Buffer, response: ServerResponse): Promise<void>;
}>;
export function deskPages(load: () => Promise<OpenDesk>, ports: DeskPorts): Pages;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/environment' {
export type EnvironmentSource = Readonly<{
	pubsub?: string | undefined;
	firestore?: string | undefined;
	tasks?: string | undefined;
	postgres?: string | undefined;
	control: string;
	project: string;
}>;
export function environmentOf(addresses: EnvironmentSource): Readonly<Record<string, string>>;
export const exportLines: (environment: Readonly<Record<string, string>>) => readonly string[];
export function assertWritable(file: string): void;
export function writeWhole(file: string, text: string | Iterable<string>): void;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/log-book' {
import { type LogLine } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/log-line';
export type LoggedLine = LogLine & Readonly<{
	sequence: number;
	timeMs: number;
}>;
export type LogBook = Readonly<{
	add(line: string): void;
	lines(): readonly LoggedLine[];
}>;
export function logBook(now: () => number): LogBook;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/orphan' {
export function onOrphaned(stop: () => void): void;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/saved-stack' {
import type { State } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/restart';
import type { MovableClock } from 'ac5f078a/pubsub-guarantees-emulator/src/movable-clock';
import { type Service } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/services';
export type SavedStack = Readonly<{
	version: 1;
	now: number;
	pubsub?: object;
	firestore?: object;
	tasks?: object;
	functions?: Readonly<Record<string, string>>;
}>;
export class StateError extends Error {
	constructor(message: string, options?: ErrorOptions);
}
export type Holder = State;
export type Holders = Readonly<Partial<Record<Service, Holder>>>;
export const LATEST_MS: number;
export function captureAll(holders: Holders, now: number): SavedStack;
export function parseSaved(saved: unknown, holders: Holders): SavedStack;
export function prepareAll(holders: Holders, clock: MovableClock, saved: SavedStack): Promise<() => Promise<void>>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/services' {
export const SERVICES: readonly ['pubsub', 'firestore', 'tasks'];
export type Service = (typeof SERVICES)[number];
export const TITLE: {
	readonly pubsub: 'Pub/Sub';
	readonly firestore: 'Firestore';
	readonly tasks: 'Cloud Tasks';
};
export const DEFAULT_PROJECT = "demo-project";
export function projectOf(name: string, place: string): string;
export const LISTENERS: readonly ["pubsub", "firestore", "tasks", "control"];
type Listener = (typeof LISTENERS)[number];
export type PortOptions = Readonly<Partial<Record<Listener, number>>>;
export type Ports = Readonly<Record<Listener, number>>;
export const DEFAULT_PORT_BASE = 8700;
export function portsOf(given?: PortOptions, base?: number): Ports;
export class UnsupportedError extends Error {
	readonly code = "UNSUPPORTED";
	constructor(message: string);
}
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack' {
import type { SavedStack } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/saved-stack';
import type { Service } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/services';
import type { StackClock } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack-clock';
import type { StackFaults } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack-faults';
import type { StackOptions } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack-options';
export type StackAddresses<S extends Service = Service> = Readonly<Record<S, string>> & Readonly<{
	control: string;
	project: string;
}>;
export type StackState = Readonly<{
	addresses: object;
	clock: Readonly<{
		nowMs: number;
		now: string;
		frozen: boolean;
		nextDueMs?: number;
	}>;
	unimplemented: Readonly<Partial<Record<Service, Readonly<Record<string, number>>>>>;
	faults: number;
}> & Readonly<Partial<Record<Service, object>>>;
export type Stack<S extends Service = Service> = Readonly<{
	addresses: StackAddresses<S>;
	clock: StackClock;
	faults: StackFaults;
	state(): StackState;
	documents(): Readonly<Record<string, Readonly<Record<string, unknown>>>>;
	save(): SavedStack;
	saveAsText(): Iterable<string>;
	load(saved: unknown): Promise<void>;
	reset(): Promise<void>;
	close(): Promise<void>;
}>;
export function startStack<S extends Service = Service>(options?: StackOptions<S>): Promise<Stack<S>>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack-clock' {
import type { MovableClock } from 'ac5f078a/pubsub-guarantees-emulator/src/movable-clock';
export type StackClock = Readonly<{
	now(): number;
	isFrozen(): boolean;
	freeze(): void;
	resume(): void;
	advance(milliseconds: number): Promise<number>;
	runUntilIdle(limitMs: number): Promise<number>;
}>;
export function stackClock(clock: MovableClock, afterMove: () => Promise<void>): StackClock;
export function realTimeOnly(clock: MovableClock, reason: string): StackClock;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack-faults' {
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/index';
import type { Servers } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/servers';
export type StackFaults = Pick<Faults, 'set' | 'clear' | 'plan' | 'fired' | 'log' | 'dropped' | 'restart' | 'attachCaller'>;
export function stackFaults(faults: Faults, servers: Servers): Faults;
export function assertFaultsOf(servers: Servers, plan: unknown): void;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack-options' {
import type { FirestoreOptions, Trigger } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index';
import type { Seed } from 'ac5f078a/pubsub-guarantees-emulator/src/seed/seed';
import type { Replaceable } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/servers';
import { type PortOptions, type Service } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/services';
export type StackOptions<S extends Service = Service> = Readonly<{
	services?: readonly S[];
	portBase?: number;
	ports?: PortOptions;
	project?: string;
	log?: (line: string) => void;
	ttl?: NonNullable<FirestoreOptions['ttl']>;
	indexes?: NonNullable<FirestoreOptions['indexes']>;
	triggers?: readonly Trigger[];
	seed?: Seed;
	state?: unknown;
	faults?: unknown;
	maxTaskBytes?: number;
	appEngine?: string;
	caller?: string;
	remoteTargets?: boolean;
	official?: boolean;
	external?: Readonly<Partial<Record<Replaceable, string>>>;
}>;
export function assertCaller(caller: string): void;
export function chosenServices({ services, project, seed, state, indexes, caller, triggers, official, external, }: StackOptions): ReadonlySet<Service>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/toolkit' {
import { type FunctionUrls, type Programs } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/programs';
import type { Stack, StackAddresses } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack';
import type { StackOptions } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack-options';
import type { Swept } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/sweeping';
export type ToolkitOptions = Omit<StackOptions, 'services' | 'project' | 'appEngine' | 'seed'> & Readonly<{
	store?: 'firestore' | 'redis' | 'postgres';
	redisUrl?: string;
	postgresUrl?: string;
	sagas?: string;
	outboxTrigger?: boolean;
	outcomes?: boolean;
	keepDeadLetters?: boolean;
	jobs?: boolean;
	isolate?: boolean;
	swept?: Swept;
}>;
export type ToolkitAddresses = StackAddresses & Readonly<{
	functions: FunctionUrls;
	republisher: string;
	postgres?: string;
}>;
export type Toolkit = Omit<Stack, 'addresses'> & Readonly<{
	addresses: ToolkitAddresses;
	functions: Programs['functions'];
}>;
export function startToolkit(options?: ToolkitOptions): Promise<Toolkit>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/until' {
export function until<Found>(look: () => Found | Promise<Found>, what?: string | (() => string), pauseMs?: number): Promise<Exclude<Found, false | undefined | null | 0 | ''>>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/official/find' {
import { type OfficialService } from 'ac5f078a/pubsub-guarantees-emulator/src/official/jars';
export type FoundOfficial<S extends OfficialService = OfficialService> = Readonly<{
	ok: true;
	java: string;
	javaVersion: number;
	jars: Readonly<Record<S, string>>;
	versions: string;
}>;
export type MissingOfficial = Readonly<{
	ok: false;
	missing: string;
}>;
export type FindOptions<S extends OfficialService> = Readonly<{
	services?: readonly S[];
	env?: NodeJS.ProcessEnv;
}>;
export function findOfficial<S extends OfficialService = OfficialService>({ services, env, }?: FindOptions<S>): FoundOfficial<S> | MissingOfficial;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/official/jars' {
export type OfficialService = 'pubsub' | 'firestore';
export type JarSearch = Readonly<{
	path: string;
} | {
	wrong: string;
} | {
	path?: never;
}>;
export function findJar(service: OfficialService, env: NodeJS.ProcessEnv, sdkRoot: () => string | undefined): JarSearch;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/official/start' {
import { type FoundOfficial, type MissingOfficial } from 'ac5f078a/pubsub-guarantees-emulator/src/official/find';
import type { OfficialService } from 'ac5f078a/pubsub-guarantees-emulator/src/official/jars';
export type OfficialOptions<S extends OfficialService> = Readonly<{
	port?: number;
	log?: (line: string) => void;
	found?: FoundOfficial<S> | MissingOfficial;
}>;
export type RunningOfficial = Readonly<{
	address: string;
	port: number;
	pid: number | undefined;
	guardPid: number | undefined;
	close(): Promise<void>;
}>;
export type OfficialPubsub = RunningOfficial & Readonly<{
	reset(): Promise<void>;
}>;
export type OfficialFirestore = RunningOfficial & Readonly<{
	reset(projectId: string, databaseId?: string): Promise<void>;
}>;
export function startOfficialPubsub(options?: OfficialOptions<'pubsub'>): Promise<OfficialPubsub>;
export function startOfficialFirestore(options?: OfficialOptions<'firestore'>): Promise<OfficialFirestore>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/queue' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import { type AttemptPorts } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/attempt';
import { type LargeMap } from 'ac5f078a/pubsub-guarantees-emulator/src/large-map';
import { type QueueConfig } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/queue-config';
import type { QueueStats } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/queue-stats';
import type { RememberedNames } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/remembered-names';
import { type Task } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/task';
export type QueuePorts = AttemptPorts & Readonly<{
	clock: Clock;
	log: (line: string) => void;
}>;
export type Queue = Readonly<{
	readonly config: QueueConfig;
	readonly tasks: Pick<LargeMap<string, Task>, 'get' | 'has' | 'size' | 'values'>;
	held(): Iterable<Task>;
	snapshot(): IteratorObject<Task>;
	readonly remembered: RememberedNames;
	add(task: Task): void;
	remove(task: Task): void;
	purge(): void;
	setPaused(paused: boolean): void;
	reconfigure(config: QueueConfig): void;
	run(task: Task): void;
	pump(): void;
	toMessage(): object;
	past(): QueuePast;
	stats(): QueueStats;
	close(): void;
}>;
export type QueuePast = Readonly<{
	paused?: boolean;
	purgedMs?: number | undefined;
}>;
export function createQueue(ports: QueuePorts, initial: QueueConfig, remembered: RememberedNames, past?: QueuePast): Queue;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/queue-stats' {
export type QueueStats = Readonly<{
	pending: number;
	inFlight: number;
	dispatched: number;
	succeeded: number;
	givenUp: number;
	nextDueMs: number | undefined;
}>;
export type CloudTasksStats = QueueStats & Readonly<{
	queues: number;
}>;
export function sumOf(queues: readonly Readonly<{
	stats(): QueueStats;
}>[]): CloudTasksStats;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { Caller } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/caller';
import { type Action, type ActionType, type Plan, type RestartSpec, type Service } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/plan';
import { type FaultRecord } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/record';
export type Fault = Readonly<{
	action: Action;
	rule?: number;
	n?: number;
}>;
export type FaultTarget = Readonly<{
	clock: Clock;
	restart(spec: RestartSpec): Promise<void>;
	up(): Promise<void>;
}>;
type DecideOptions = Readonly<{
	only?: ActionType;
	skip?: (action: Action) => string | undefined;
}>;
export type Faults = Readonly<{
	set(plan: unknown): void;
	clear(): void;
	plan(): Plan;
	fired(): readonly number[];
	log(): readonly FaultRecord[];
	dropped(): number;
	restart(service: Service, spec: RestartSpec): Promise<void>;
	up(): Promise<void>;
	attachCaller(caller: Caller): () => void;
	caller(): Caller | undefined;
	concern(service: Service, method: string, resource?: string): boolean;
	decide(service: Service, method: string, resource: string, options?: DecideOptions): Fault | undefined;
	restartDecided(service: Service, spec: RestartSpec): Promise<void>;
	attach(service: Service, target: FaultTarget): () => void;
}>;
export function createFaults({ log }?: Readonly<{
	log?: (line: string) => void;
}>): Faults;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/iam/methods' {
import type { Policies } from 'ac5f078a/pubsub-guarantees-emulator/src/iam/policies';
import type { GivenPolicy, Policy } from 'ac5f078a/pubsub-guarantees-emulator/src/iam/policy';
import { type Collection } from 'ac5f078a/pubsub-guarantees-emulator/src/iam/roles';
export type CallerNow = () => string | undefined;
export type IamPorts = Readonly<{
	policies: Policies;
	resource(name: string): Readonly<{
		collection: Collection;
		holder: object;
	}>;
	caller: CallerNow;
}>;
type ByResource = Readonly<{
	resource: string;
}>;
type SetRequest = ByResource & Readonly<{
	policy: GivenPolicy | null;
	updateMask: Readonly<{
		paths: readonly string[];
	}> | null;
}>;
type TestRequest = ByResource & Readonly<{
	permissions: readonly string[];
}>;
export function iamMethods({ policies, resource, caller }: IamPorts): {
	getIamPolicy: ({ resource: name }: ByResource) => Policy;
	setIamPolicy: ({ resource: name, policy, updateMask }: SetRequest) => Policy;
	testIamPermissions: ({ resource: name, permissions, }: TestRequest) => {
		permissions: readonly string[];
	};
};
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/identity' {
import { type JsonWebKey } from 'node:crypto';
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
export type Identity = Readonly<{
	token(claims: Readonly<{
		audience: string;
		email: string;
	}>): string;
	jwks(): Readonly<{
		keys: readonly JsonWebKey[];
	}>;
}>;
export function identity(clock: Clock): Identity;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/attempt' {
import type { Outgoing } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/outgoing';
import type { Identity } from 'ac5f078a/pubsub-guarantees-emulator/src/identity';
import type { HttpSender } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/http-sender';
import { type Outcome } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/outcome';
import type { AttemptRecord, Task } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/task';
export type AppEngineLocator = (routing: Readonly<{
	service?: string;
	version?: string;
	instance?: string;
}>) => string | undefined;
export type AttemptPorts = Readonly<{
	sender: HttpSender;
	requests?: Outgoing<Outcome>;
	appEngine: AppEngineLocator | undefined;
	identity: Identity | undefined;
	onWire: Set<AttemptRecord>;
}>;
export function startAttempt(ports: AttemptPorts, task: Task, queueName: string, now: number, done: (outcome: Outcome, record: AttemptRecord) => void): void;
export function recordOutcome(task: Task, record: AttemptRecord, outcome: Outcome, now: number): void;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/faults/caller' {
import type { Action, Service } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/plan';
export type IncomingCall = Readonly<{
	service: Service;
	method: string;
	resource: string;
	request: unknown;
}>;
export type CallVerdict = Readonly<{
	action?: Action | undefined;
	applied?(status: string): void;
}>;
export type Caller = Readonly<{
	kill(): Promise<unknown>;
	onCall?(call: IncomingCall): Promise<CallVerdict>;
}>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/faults/http' {
import type { RestAnswer } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/rest-error';
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults';
export function answerFaults(faults: Faults, method: string, path: string, query: string, body: Buffer): Promise<RestAnswer> | undefined;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/faults/plan' {
export const SERVICES: readonly ['pubsub', 'firestore', 'tasks'];
export type Service = (typeof SERVICES)[number];
export type Action = Readonly<{
	type: 'fail';
	code?: string;
	message?: string;
	status?: number;
}> | Readonly<{
	type: 'lose-reply';
	code?: string;
}> | Readonly<{
	type: 'delay';
	ms: number;
}> | Readonly<{
	type: 'cut';
	when?: 'before' | 'after';
	afterMessages?: number;
}> | Readonly<{
	type: 'kill-caller';
	when?: 'before' | 'after';
}> | Readonly<{
	type: 'drop-ack';
}> | Readonly<{
	type: 'duplicate';
}> | Readonly<{
	type: 'lose';
}> | Readonly<{
	type: 'reorder';
	window: number;
	atMostMs?: number;
}> | Readonly<{
	type: 'restart';
	state: RestartState;
	downMs?: number;
}>;
export type ActionType = Action['type'];
type RestartState = 'kept' | 'lost';
export type RestartSpec = Readonly<{
	state: RestartState;
	downMs: number;
}>;
export type Rule = Readonly<{
	service: Service;
	method: string;
	resource: string;
	nth?: readonly number[];
	share?: number;
	times?: number;
	action: Action;
}>;
export type Plan = Readonly<{
	seed: number;
	rules: readonly Rule[];
}>;
export const REORDER_AT_MOST_MS = 1000;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/faults/record' {
import type { ActionType, Service } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/plan';
export type FaultRecord = Readonly<{
	sequence: number;
	timeMs: number;
	service: Service;
	method: string;
	resource: string;
	n: number;
	rule: number | null;
	action: ActionType;
	skipped?: string;
}>;
export type Records = Readonly<{
	add(record: Omit<FaultRecord, 'sequence'>): void;
	all(): readonly FaultRecord[];
	dropped(): number;
	clear(): void;
}>;
export function createRecords(most?: number): Records;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/database' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import { type Steps } from 'ac5f078a/pubsub-guarantees-emulator/src/steps';
import { type ChangeFeed } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/change-feed';
import type { DatabaseOptions } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/database-options';
import type { Doc } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import { type Documents, type View } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/documents';
import type { Query } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/query';
import type { Reading, Selector } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/reading';
import { type Microseconds } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/time';
import { type TransactionOptions } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/transactions';
import { type Plan, type WireWrite } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/writes';
type ReadResult<T> = Readonly<{
	result: T;
	readTime: Microseconds;
	began: Buffer | undefined;
}>;
export type Committed = Readonly<{
	commitTime: Microseconds;
	results: Plan['results'];
}>;
export type DatabaseStats = Readonly<{
	documents: number;
	openTransactions: number;
	heldLocks: number;
	waitingRequests: number;
	replacedDocuments: number;
}>;
export type Database = Readonly<{
	read<T>(selector: Selector, reading: Reading<T>, signal?: AbortSignal): Promise<ReadResult<T>>;
	buildIndexes(query: Query): Promise<unknown> | undefined;
	building(): number;
	commit(writes: readonly WireWrite[], transaction: Uint8Array | undefined, signal?: AbortSignal): Promise<Committed>;
	begin(options: TransactionOptions): Buffer;
	rollback(transaction: Uint8Array): void;
	current(): Readonly<{
		view: View;
		readTime: Microseconds;
	}>;
	committed: View & Pick<Documents, 'all' | 'countIn'>;
	feed: ChangeFeed;
	stats(): DatabaseStats;
	clear(): void;
	end(error: Error): void;
	restore(docs: readonly Doc[]): Steps<(after: Microseconds) => void>;
	latest(): Microseconds;
}>;
export function database(name: string, clock: Clock, options?: DatabaseOptions): Database;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index-check' {
import type { FieldPath } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/field-path';
import type { WireFilter } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/filters';
import type { IndexDefinitions } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index-definitions';
import { type IndexPlan } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index-needs';
import type { Query } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/query';
export type IndexOptions = Readonly<{
	mode?: 'warn' | 'enforce' | 'off';
	definitions?: unknown;
}>;
export type IndexCheck = (query: Query, where: WireFilter | null, aggregated?: readonly FieldPath[]) => () => readonly IndexPlan[];
export type IndexChecks = (database: string) => IndexCheck;
export function indexChecks(mode: IndexOptions['mode'], defined: IndexDefinitions, log: (line: string) => void): IndexChecks;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/triggers' {
import type { ServiceDefinition } from '@grpc/grpc-js';
import { type Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults';
import type { Change } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
export type Trigger = Readonly<{
	collection: string;
	url: string;
	database?: string;
}>;
export type Triggers = Readonly<{
	committed(changes: readonly Change[]): void;
	inFlight(): number;
	clear(): void;
}>;
export type TriggerPorts = Readonly<{
	clock: Clock;
	triggers: () => readonly Trigger[];
	definition: ServiceDefinition;
	faults: Faults | undefined;
	remoteTargets: boolean;
	log: (line: string) => void;
}>;
export function checkTriggers(triggers: readonly Trigger[]): void;
export function firestoreTriggers(ports: TriggerPorts): Triggers;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/ttl' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import { type Database } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/database';
import type { DatabaseOptions } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/database-options';
import { type FieldPath } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/field-path';
export type TtlPolicy = Readonly<{
	collectionGroup: string;
	field: string;
}>;
type Policies = ReadonlyMap<string, FieldPath>;
export function parsePolicies(policies: readonly TtlPolicy[]): Policies;
export function expiringDatabase(name: string, clock: Clock, policies: Policies, log: (line: string) => void, options?: DatabaseOptions): Database;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/edge/after-reply' {
import type { Server } from '@grpc/grpc-js';
export type AfterReply = (peer: string, act: () => void) => void;
export function afterReplies(server: Server): AfterReply;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/edge/protos' {
import type { ServiceDefinition } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
export type Rpc = ServiceDefinition[string] & Readonly<{
	request: protobuf.Type;
	response: protobuf.Type;
	http: readonly HttpRule[];
}>;
export type HttpRule = Readonly<{
	verb: string;
	template: string;
	body: string | undefined;
}>;
export type Definition = Readonly<Record<string, Rpc>>;
export const pubsubServiceDefinitions: () => {
	publisher: Readonly<Record<string, Rpc>>;
	subscriber: Readonly<Record<string, Rpc>>;
	schemaService: Readonly<Record<string, Rpc>>;
	iamPolicy: Readonly<Record<string, Rpc>>;
};
export const firestoreDefinition: () => Definition;
export const cloudTasksDefinition: () => Definition;
export function definitionOf(server: 'pubsub' | 'firestore' | 'tasks'): Definition;
export const pubsubType: (name: string) => protobuf.Type;
export const tasksType: (name: string) => protobuf.Type;
export const statusType: (name: string) => protobuf.Type;
export const encode: (type: protobuf.Type, message: object) => Buffer;
export const decode: (type: protobuf.Type, bytes: Uint8Array) => Record<string, unknown>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/edge/rest' {
import type { Definition } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/protos';
import { type RestAnswer } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/rest-error';
export type RestHandler = (method: string, path: string, query: string, body: Buffer) => Promise<RestAnswer | undefined>;
export type Rest = Readonly<{
	handle: RestHandler;
	close(): void;
}>;
export function restOver(address: string, definition: Definition): Rest;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/postgres/start-up' {
export type PostgresAddress = Readonly<{
	host: string;
	port: number;
	user: string;
	database: string;
}>;
export function takesQueries({ host, port, user, database }: PostgresAddress): Promise<boolean>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/registry' {
import { type Policies } from 'ac5f078a/pubsub-guarantees-emulator/src/iam/policies';
import type { Collection } from 'ac5f078a/pubsub-guarantees-emulator/src/iam/roles';
import type { Steps } from 'ac5f078a/pubsub-guarantees-emulator/src/steps';
import type { Unacked } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/backlog';
import { type HeldPorts } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/held-subscription';
import { type MessageIds } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/message-ids';
import { type Recent } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/recent';
import { type Schema, type Schemas } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/schemas/schemas';
import { type Snapshots } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/snapshots';
import { type Stored } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/stored';
import { type SubscriptionState } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/subscription-state';
import { type Duration, type PubsubMessage, type Subscription, type Topic } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type Registry = Readonly<{
	signs: boolean;
	createTopic(topic: Topic, retained?: Set<Stored>): Topic;
	topic(name: string): Topic;
	replaceTopic(topic: Topic): Topic;
	deleteTopic(name: string): void;
	subscription(name: string): SubscriptionState;
	find(name: string): SubscriptionState | undefined;
	deleteSubscription(name: string): void;
	detachSubscription(name: string): void;
	topicRetention(topic: string): Duration | null;
	retained(topic: string): readonly Stored[];
	snapshots: Snapshots;
	schemas: Omit<Schemas, 'remove' | 'removeRevision'>;
	deleteSchema(name: string): void;
	deleteSchemaRevision(reference: string): Schema;
	topicSubscriptions(topic: string): readonly string[];
	publish(topic: string, messages: readonly PubsubMessage[]): Published;
	messageIds: MessageIds;
	createSubscription(config: Subscription): Subscription;
	prepareSubscription(saved: SavedSubscription): Steps<() => void>;
	replaceSubscription(config: Subscription): Subscription;
	policies: Policies;
	resource(name: string): Readonly<{
		collection: Collection;
		holder: object;
	}>;
	exists(name: string): boolean;
	topicNames(): Iterable<string>;
	subscriptionNames(): Iterable<string>;
	states(): Iterable<SubscriptionState>;
	recent: Recent;
	clear(error: Error): void;
}>;
export type SavedSubscription = Readonly<{
	config: Subscription;
	unacked: readonly Unacked[];
	acked: Set<Stored>;
	idleMs: number;
}>;
type Published = Readonly<{
	messageIds: readonly string[];
	deliver(): void;
}>;
type Settings = Pick<HeldPorts, 'clock'> & Partial<Pick<HeldPorts, 'log' | 'identity' | 'faults' | 'remoteTargets'>>;
export function createRegistry({ clock, log, identity, faults, remoteTargets, }: Settings): Registry;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire' {
export type Timestamp = Readonly<{
	seconds: string;
	nanos: number;
}>;
export type Duration = Readonly<{
	seconds: string;
	nanos: number;
}>;
type Labels = Readonly<Record<string, string>>;
export type StoragePolicy = Readonly<{
	allowedPersistenceRegions: readonly string[];
	enforceInTransit?: boolean;
}>;
export type IngestionSource = 'awsKinesis' | 'cloudStorage' | 'azureEventHubs' | 'awsMsk' | 'confluentCloud';
export type Ingestion = Readonly<Partial<Record<IngestionSource, Readonly<Record<string, unknown>> | null>>> & Readonly<{
	platformLogsSettings?: Readonly<{
		severity: string;
	}> | null;
}>;
export type SchemaSettings = Readonly<{
	schema: string;
	encoding: string;
	firstRevisionId: string;
	lastRevisionId: string;
}>;
export type PubsubMessage = Readonly<{
	data: Buffer;
	attributes: Readonly<Record<string, string>>;
	messageId: string;
	publishTime: Timestamp | null;
	orderingKey: string;
}>;
export type Topic = Readonly<{
	name: string;
	labels: Labels;
	messageRetentionDuration: Duration | null;
	schemaSettings?: SchemaSettings | null;
	messageStoragePolicy?: StoragePolicy | null;
	kmsKeyName?: string;
	ingestionDataSourceSettings?: Ingestion | null;
	state?: string;
}>;
export type Snapshot = Readonly<{
	name: string;
	topic: string;
	expireTime: Timestamp;
	labels: Labels;
}>;
export type PushConfig = Readonly<{
	pushEndpoint: string;
	attributes: Readonly<Record<string, string>>;
	oidcToken?: Readonly<{
		serviceAccountEmail: string;
		audience: string;
	}> | null;
	pubsubWrapper?: object | null;
	noWrapper?: Readonly<{
		writeMetadata: boolean;
	}> | null;
}>;
export type DeadLetterPolicy = Readonly<{
	deadLetterTopic: string;
	maxDeliveryAttempts: number;
}>;
export type RetryPolicy = Readonly<{
	minimumBackoff: Duration | null;
	maximumBackoff: Duration | null;
}>;
export type Subscription = Readonly<{
	name: string;
	topic: string;
	pushConfig: PushConfig | null;
	ackDeadlineSeconds: number;
	messageRetentionDuration: Duration | null;
	labels: Labels;
	enableMessageOrdering: boolean;
	expirationPolicy: Readonly<{
		ttl: Duration | null;
	}> | null;
	deadLetterPolicy: DeadLetterPolicy | null;
	retryPolicy: RetryPolicy | null;
	filter: string;
	retainAckedMessages: boolean;
	detached: boolean;
	enableExactlyOnceDelivery: boolean;
	state?: string;
	topicMessageRetentionDuration?: Duration | null;
}>;
export type FieldMask = Readonly<{
	paths: readonly string[];
}>;
export type Paging = Readonly<{
	pageSize: number;
	pageToken: string;
}>;
export type ReceivedMessage = Readonly<{
	ackId: string;
	message: PubsubMessage;
	deliveryAttempt: number;
}>;
export type StreamingPullRequest = Readonly<{
	subscription: string;
	ackIds: readonly string[];
	modifyDeadlineSeconds: readonly number[];
	modifyDeadlineAckIds: readonly string[];
	streamAckDeadlineSeconds: number;
	maxOutstandingMessages: string;
	maxOutstandingBytes: string;
	protocolVersion: string;
}>;
export type Confirmation = Readonly<{
	ackIds: readonly string[];
	invalidAckIds: readonly string[];
	unorderedAckIds?: readonly string[];
}>;
export type StreamingPullResponse = Readonly<{
	receivedMessages?: readonly ReceivedMessage[];
	acknowledgeConfirmation?: Confirmation;
	modifyAckDeadlineConfirmation?: Confirmation;
	subscriptionProperties?: Readonly<{
		exactlyOnceDeliveryEnabled: boolean;
		messageOrderingEnabled: boolean;
	}>;
}>;
export const durationMs: (duration: Duration) => number;
export const seconds: (count: number) => Duration;
export const milliseconds: (count: number) => Duration;
export const timestamp: (milliseconds: number) => Timestamp;
export const timestampMs: ({ seconds, nanos }: Timestamp) => number;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/edge/rest-error' {
export type RestAnswer = Readonly<{
	status: number;
	body: unknown;
}>;
export function restError(error: unknown): RestAnswer;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/log-line' {
type Severity = 'info' | 'warning' | 'error';
export type LogLine = Readonly<{
	source: string;
	severity: Severity;
	text: string;
}>;
export function isTold(line: string): boolean;
export function readLogLine(line: string): LogLine;
export function terminalLine(line: string, nowMs: number): string;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/faults/restart' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { GrpcServer } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/grpc-server';
import { type Steps } from 'ac5f078a/pubsub-guarantees-emulator/src/steps';
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults';
import type { Service } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/plan';
export type State = Readonly<{
	capture(): object;
	prepare(saved: unknown): Steps<() => void>;
}>;
export type Restartable = State & Readonly<{
	save(): object;
	load(saved: unknown): void;
	detach(): void;
}>;
export function restartable(faults: Faults | undefined, service: Service, clock: Clock, server: Pick<GrpcServer, 'down' | 'up' | 'isDown'>, state: State, log: (line: string) => void): Restartable;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/movable-clock' {
import { type Clock, type Moves } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
export type MovableClock = Clock & Readonly<{
	moves: Moves;
	isFrozen(): boolean;
	freeze(): void;
	resume(): void;
	advance(milliseconds: number): Promise<number>;
	runUntilIdle(limitMs: number): Promise<number>;
	nextDueMs(): number | undefined;
	startAt(time: number, act: () => void): Promise<void>;
	close(): void;
}>;
export function movableClock(settled: () => Promise<void>, real?: Clock): MovableClock;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/servers' {
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/index';
import { type FirestoreOptions } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index';
import type { CallerNow } from 'ac5f078a/pubsub-guarantees-emulator/src/iam/methods';
import type { Identity } from 'ac5f078a/pubsub-guarantees-emulator/src/identity';
import type { MovableClock } from 'ac5f078a/pubsub-guarantees-emulator/src/movable-clock';
import type { Looks } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/desk';
import type { Closers } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/closers';
import type { Holder } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/saved-stack';
import { type Ports, type Service } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/services';
type Own = Holder & Readonly<{
	stats(): object;
	unimplemented(): Readonly<Record<string, number>>;
	inFlight(): number;
}>;
type Served = Readonly<{
	address: string;
	own?: Own;
	look?: Looks;
}>;
export type Servers = Readonly<Partial<Record<Service, Served>>>;
export type Replaceable = 'pubsub' | 'firestore';
export type ServerSettings = Readonly<{
	services: ReadonlySet<Service>;
	ports: Ports;
	clock: MovableClock;
	identity: Identity;
	faults: Faults;
	log: (line: string) => void;
	firestore: Pick<FirestoreOptions, 'ttl' | 'indexes' | 'triggers'>;
	maxTaskBytes: number | undefined;
	appEngine: string | undefined;
	caller: CallerNow | undefined;
	remoteTargets: boolean;
	official: boolean;
	external: Readonly<Partial<Record<Replaceable, string>>>;
}>;
export function startServers(settings: ServerSettings, closers: Closers): Promise<Servers>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/programs' {
import { type ChildSettings } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/children';
import type { Closers } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/closers';
import type { Extended, Sight } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/open';
import { type ProvisionPorts } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/provision';
import type { Stack } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack';
import { type Swept } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/sweeping';
import { type FunctionName } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/topology';
export type FunctionUrls = Readonly<Record<FunctionName, string>>;
export type Programs = Readonly<{
	functions: Readonly<{
		kill(...names: readonly FunctionName[]): Promise<void>;
		start(...names: readonly FunctionName[]): Promise<void>;
	}>;
	extended: Extended;
}>;
export type ProgramSettings = Omit<ChildSettings, 'runName'> & Pick<ProvisionPorts, 'pushRetryPolicy' | 'keepDeadLetters'> & Readonly<{
	addresses: Stack['addresses'];
	isolate: boolean;
	swept: Swept | undefined;
}>;
export function startPrograms(settings: ProgramSettings, urls: FunctionUrls, closers: Closers, { looks, now }: Sight): Promise<Programs>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/sweeping' {
import { type FunctionName, SWEPT } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/topology';
export type Swept = readonly (typeof SWEPT)[number][];
export type Sweeping = Readonly<{
	running(): number;
	once(): Promise<void>;
	last(name: string): Readonly<{
		at: number;
		hasFailed: boolean;
	}> | undefined;
	isPaused(): boolean;
	setPaused(isPaused: boolean): void;
	close(): Promise<void>;
}>;
export const SWEEP_EVERY_MS = 5000;
export function startSweeping(functions: Readonly<Record<FunctionName, string>>, log: (line: string) => void, swept?: Swept): Sweeping;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/large-map' {
export type LargeMap<Key, Value> = Readonly<{
	get(key: Key): Value | undefined;
	has(key: Key): boolean;
	set(key: Key, value: Value): boolean;
	delete(key: Key): boolean;
	clear(): void;
	size(): number;
	values(): IteratorObject<Value>;
	toArray(): Value[];
}>;
export function largeMap<Key, Value>(segmentSize?: number): LargeMap<Key, Value>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/queue-config' {
import { type QueueMessage, type Routing } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/messages';
import type { RetryConfig } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/retry';
type RateLimits = Readonly<{
	maxDispatchesPerSecond: number;
	maxBurstSize: number;
	maxConcurrentDispatches: number;
}>;
export type QueueConfig = Readonly<{
	name: string;
	routingOverride: Routing | undefined;
	rateLimits: RateLimits;
	retry: RetryConfig;
}>;
export function parseQueueConfig(message: QueueMessage): QueueConfig;
export function defaultQueueConfig(name: string): QueueConfig;
export function configToMessage({ name, routingOverride, rateLimits, retry }: QueueConfig): QueueMessage;
export function queueToMessage(config: QueueConfig, paused: boolean, purgedMs: number | undefined): object;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/remembered-names' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
export type RememberedNames = Readonly<{
	add(name: string): void;
	has(name: string): boolean;
	all(): Readonly<{
		names: readonly string[];
		endsMs: readonly number[];
	}>;
	restore(name: string, untilMs: number): void;
	clear(): void;
}>;
export function createRememberedNames(clock: Clock, forMs: number): RememberedNames;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/task' {
import type { HeapItem } from 'ac5f078a/pubsub-guarantees-emulator/src/heap';
import { type TaskMessage } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/messages';
import { type Target, type TargetRules } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/target';
export type AttemptRecord = {
	readonly scheduleMicros: number;
	readonly dispatchMs: number;
	responseMs?: number;
	status?: Readonly<{
		code: number;
		message: string;
	}>;
};
export type Task = HeapItem & {
	readonly name: string;
	readonly id: string;
	target: Target;
	readonly createdMs: number;
	readonly deadlineMs: number;
	readonly deadlineGiven: boolean;
	scheduleMicros: number;
	dispatches: number;
	responses: number;
	executions: number;
	inFlight: number;
	first?: AttemptRecord;
	last?: AttemptRecord;
	previous?: Readonly<{
		response: number;
		reason: string;
	}>;
};
export const TASK_LIFE_MS: number;
export function createTask(message: TaskMessage, name: string, sequence: number, now: number, rules: TargetRules): Task;
export function copyTask(task: Task): Task;
export const endOf: ({ createdMs }: Task) => number;
export function expired(tasks: Iterable<Task>, now: number): Generator<Task>;
export function taskToMessage(task: Task, view: 'BASIC' | 'FULL'): object;
export function taskAsStored(task: Task): object;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/iam/policies' {
import { type GivenPolicy, type Policy } from 'ac5f078a/pubsub-guarantees-emulator/src/iam/policy';
export type Policies = Readonly<{
	get(resource: object): Policy;
	set(resource: object, given: GivenPolicy): Policy;
	find(resource: object): Policy | undefined;
	restore(resource: object, policy: Policy): void;
}>;
export function createPolicies(now: () => number): Policies;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/iam/policy' {
type Condition = Readonly<{
	expression: string;
	title: string;
	description: string;
	location: string;
}>;
export type Binding = Readonly<{
	role: string;
	members: readonly string[];
	condition?: Condition | null;
}>;
export type Policy = Readonly<{
	version: number;
	bindings: readonly Binding[];
	etag: Buffer;
}>;
export type GivenPolicy = Readonly<{
	version?: number;
	bindings?: readonly Binding[];
	auditConfigs?: readonly object[];
	etag?: Buffer;
}>;
export function checkedBindings(given: GivenPolicy): readonly Binding[];
export const versionOf: (bindings: readonly Binding[]) => number;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/iam/roles' {
export const PERMISSIONS: {
	readonly topics: readonly string[];
	readonly subscriptions: readonly string[];
	readonly snapshots: readonly string[];
	readonly schemas: readonly string[];
	readonly queues: readonly string[];
};
export type Collection = keyof typeof PERMISSIONS;
export const permissionsOf: (role: string) => readonly string[];
export function isRole(role: string): boolean;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/faults/outgoing' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults';
import type { Service } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/plan';
export type Abort = () => void;
type Send<Outcome> = (done: (outcome: Outcome) => void) => Abort;
export type Outgoing<Outcome> = Readonly<{
	send(resource: string, send: Send<Outcome>, done: (outcome: Outcome) => void): Abort;
	beyond(): number;
	close(): void;
}>;
export type OutgoingPorts<Outcome> = Readonly<{
	faults: Faults | undefined;
	clock: Clock;
	service: Service;
	method: string;
	answered: (status: number) => Outcome;
	broken: (why: string) => Outcome;
	lost?: Outcome;
	copyLimitMs?: () => number;
}>;
export function outgoing<Outcome>(ports: OutgoingPorts<Outcome>): Outgoing<Outcome>;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/http-sender' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { Headers } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/headers';
import type { Outcome } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/outcome';
type Outgoing = Readonly<{
	url: string;
	method: string;
	headers: Headers;
	body: Buffer;
	deadlineMs: number;
}>;
export type HttpSender = Readonly<{
	send(outgoing: Outgoing, done: (outcome: Outcome) => void): void;
	close(): void;
}>;
export function createHttpSender(clock: Clock, remoteTargets?: boolean): HttpSender;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/outcome' {
import type { TargetKind } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/headers';
export type Outcome = Readonly<{
	kind: 'response';
	status: number;
	retryAfter?: string | undefined;
}> | Readonly<{
	kind: 'timeout';
}> | Readonly<{
	kind: 'unreachable';
	error: string;
}>;
export const isSuccess: (outcome: Outcome) => boolean;
export function countsAsExecution(kind: TargetKind, outcome: Outcome): boolean;
export function previousOf(kind: TargetKind, outcome: Outcome): {
	response: number;
	reason: string;
};
export function retryAfterMs(kind: TargetKind, outcome: Outcome, now: number): number | undefined;
export function statusOf(outcome: Outcome): {
	code: number;
	message: string;
};
export function describeOutcome(outcome: Outcome): string;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/steps' {
export type Steps<T = void> = Generator<void, T, void>;
export function runAtOnce<T>(steps: Steps<T>): T;
export function runInTurns<T>(steps: Steps<T>): Promise<T>;
export type Admission = Readonly<{
	enter(): Promise<void> | undefined;
	waiting(): number;
}>;
export function admission(perTurn: number): Admission;
export function forEach<T>(items: Iterable<T>, act: (item: T) => unknown): Steps;
export function mapSteps<T, U>(items: readonly T[], convert: (item: T, index: number) => Steps<U>): Steps<U[]>;
export function sort<T extends object>(items: readonly T[], compare: (a: T, b: T) => number): Steps<T[]>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/change-feed' {
import type { Change, Doc } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import type { DocumentName } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/names';
import type { Scope } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/query';
export type Touched = Readonly<{
	name: DocumentName;
	before: Doc | undefined;
}>;
export type Interest = Readonly<{
	documents: ReadonlySet<string>;
} | {
	scope: Scope;
}>;
export type Watched = Readonly<{
	take(): ReadonlyMap<string, Touched> | undefined;
	isTouched(): boolean;
	end(): void;
}>;
export type ChangeFeed = Readonly<{
	changed(changes: readonly Change[]): void;
	cleared(): void;
	watch(interest: Interest, notify: () => void): Watched;
	settle(): void;
	watched(): number;
}>;
export function changeFeed(): ChangeFeed;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/database-options' {
import type { Change } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import type { IndexEntryCheck } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index-entry-limits';
import type { Microseconds } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/time';
export type DatabaseOptions = Readonly<{
	onWritten?: (changes: readonly Change[]) => void;
	after?: Microseconds;
	checkEntries?: IndexEntryCheck;
}>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc' {
import { type FieldPath } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/field-path';
import type { DocumentName } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/names';
import type { Microseconds } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/time';
import type { Fields, Value } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/values';
export type Doc = Readonly<{
	name: DocumentName;
	fields: Fields;
	createTime: Microseconds;
	updateTime: Microseconds;
}>;
export type Change = Readonly<{
	name: DocumentName;
	before: Doc | undefined;
	after: Doc | undefined;
}>;
export function fieldOf(doc: Doc, path: FieldPath): Value | undefined;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/documents' {
import type { Change, Doc } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import { type Order } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/entries';
import { type Index } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/indexes';
import { type DocumentName } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/names';
export type View = Readonly<{
	get(name: DocumentName): Doc | undefined;
	collection(path: string): Iterable<Doc>;
	ordered(path: string, orders: readonly Order[]): Index | undefined;
	collections(): Iterable<string>;
}>;
export type Snapshot = View & Readonly<{
	close(): void;
}>;
export type Documents = View & Readonly<{
	apply(changes: readonly Change[]): void;
	snapshot(past?: ReadonlyMap<string, Change>): Snapshot;
	before(past: ReadonlyMap<string, Change>): View;
	all(): readonly (readonly Doc[])[];
	count(): number;
	countIn(path: string): number;
	replaced(): number;
	clear(): void;
}>;
export const groupPath: (collectionId: string) => string;
export function documents(): Documents;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/query' {
import type { Order } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/entries';
import { type FieldPath } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/field-path';
import { type Filter, type WireFilter } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/filters';
import { type Nearest, type WireNearest } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/nearest';
import { type Value, type WireValue } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/values';
type WireField = Readonly<{
	fieldPath: string;
}> | null;
type WireCursor = Readonly<{
	values: readonly WireValue[];
	before: boolean;
}> | null;
export type WireQuery = Readonly<{
	select: Readonly<{
		fields: readonly WireField[];
	}> | null;
	from: readonly Readonly<{
		collectionId: string;
		allDescendants: boolean;
	}>[];
	where: WireFilter | null;
	orderBy: readonly Readonly<{
		field: WireField;
		direction: string | number;
	}>[];
	startAt: WireCursor;
	endAt: WireCursor;
	offset: number;
	limit: Readonly<{
		value: number;
	}> | null;
	findNearest?: WireNearest | null;
}>;
export type Scope = Readonly<{
	parent: string;
	collectionId: string;
	allDescendants: boolean;
}>;
export type Cursor = Readonly<{
	values: readonly Value[];
	before: boolean;
}>;
export type Query = Readonly<{
	scope: Scope;
	filter: Filter | undefined;
	orders: readonly Order[];
	start: Cursor | undefined;
	end: Cursor | undefined;
	offset: number;
	limit: number;
	nearest: Nearest | undefined;
	select: readonly FieldPath[] | undefined;
}>;
export function parseQuery(wire: WireQuery, parent: string, database: string): Query;
export function refuseNearest({ nearest }: Query, method: string): void;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/reading' {
import type { View } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/documents';
import type { QueryRange } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/query-run';
import type { Microseconds } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/time';
import type { TransactionOptions } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/transactions';
export type Selector = Readonly<{
	kind: 'strong';
}> | Readonly<{
	kind: 'transaction';
	id: Uint8Array;
}> | Readonly<{
	kind: 'newTransaction';
	options: TransactionOptions;
}> | Readonly<{
	kind: 'readTime';
	time: Microseconds;
}>;
export type Reading<T> = Readonly<{
	range?: QueryRange;
	look(view: View): Readonly<{
		documents: readonly string[];
		range?: QueryRange;
		result: T;
	}>;
}>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/time' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
export type WireTimestamp = Readonly<{
	seconds: string;
	nanos: number;
}>;
export type Microseconds = number;
export function toWire(time: Microseconds): WireTimestamp;
export function fromWire(wire: WireTimestamp, where: string): Microseconds;
export function truncateToMicroseconds(wire: WireTimestamp, where: string): WireTimestamp;
export type DatabaseTime = Readonly<{
	read(): Microseconds;
	commit(): Microseconds;
	latest(): Microseconds;
	skipTo(time: Microseconds): void;
}>;
export function databaseTime(clock: Clock, after: Microseconds): DatabaseTime;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/transactions' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { Change } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import type { Documents, Snapshot } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/documents';
import type { History } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/history';
import type { Owner } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/lock-types';
import type { Locks } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/locks';
import type { QueryRange } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/query-run';
import type { DatabaseTime, Microseconds } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/time';
export type TransactionOptions = Readonly<{
	mode: 'readWrite';
	retry: Uint8Array | undefined;
} | {
	mode: 'readOnly';
	readTime?: Microseconds;
}>;
export type Transaction = Readonly<{
	id: Buffer;
	owner: Owner;
	snapshot: Readonly<{
		view: Snapshot;
		time: Microseconds;
	}> | undefined;
}>;
export type Transactions = Readonly<{
	begin(options: TransactionOptions): Transaction;
	get(id: Uint8Array): Transaction;
	during<T>(transaction: Transaction, call: () => Promise<T>): Promise<T>;
	supersede(transaction: Transaction): void;
	end(transaction: Transaction, error?: Error): void;
	rollback(id: Uint8Array): void;
	nextAge(): number;
	open(): number;
	endAll(): void;
}>;
export const IDLE_MS = 60000;
export const TOTAL_MS = 270000;
export function transactions(clock: Clock, locks: Locks<QueryRange, Change>, documents: Documents, time: DatabaseTime, past: History): Transactions;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/writes' {
import type { Change, Doc } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import type { View } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/documents';
import type { IndexEntryCheck } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index-entry-limits';
import { type DocumentName } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/names';
import { type Precondition, type WirePrecondition } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/preconditions';
import { type Microseconds } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/time';
import { type Transform, type WireTransform } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/transforms';
import { type Fields, type Value, type WireValue } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/values';
export type WireMask = Readonly<{
	fieldPaths: readonly string[];
}> | null;
export type WireWrite = Readonly<{
	operation?: string;
	update?: Readonly<{
		name: string;
		fields: Readonly<Record<string, WireValue>>;
	}>;
	delete?: string;
	transform?: Readonly<{
		document: string;
		fieldTransforms: readonly WireTransform[];
	}>;
	updateMask: WireMask;
	updateTransforms: readonly WireTransform[];
	currentDocument: WirePrecondition;
}>;
export type Write = Readonly<{
	name: DocumentName;
	precondition: Precondition | undefined;
	edit(fields: Fields): Fields | undefined;
	transforms: readonly Transform[];
}>;
export type Plan = Readonly<{
	changes: readonly Change[];
	results: readonly Readonly<{
		updateTime: Microseconds | undefined;
		transformResults: readonly Value[];
		doc: Doc | undefined;
	}>[];
}>;
export function parseWrite(wire: WireWrite, database: string): Write;
export function planWrites(view: View, writes: readonly Write[], now: Microseconds, checkEntries: IndexEntryCheck): Plan;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/field-path' {
import { type Fields, type Value } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/values';
export type FieldPath = readonly string[];
export const NAME = "__name__";
export function parseFieldPath(text: string): FieldPath;
export const isName: (path: FieldPath) => boolean;
export const formatFieldPath: (path: FieldPath) => string;
export function getField(fields: Fields, path: FieldPath): Value | undefined;
export function setField(fields: Fields, path: FieldPath, value: Value | undefined): Fields;
export function projectFields(fields: Fields, mask: readonly FieldPath[]): Fields;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/filters' {
import { type Doc } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import { type FieldPath } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/field-path';
import { type Value, type WireValue } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/values';
type WireField = Readonly<{
	fieldPath: string;
}> | null;
export type WireFilter = Readonly<{
	filterType?: string;
	compositeFilter?: Readonly<{
		op: string | number;
		filters: readonly WireFilter[];
	}>;
	fieldFilter?: Readonly<{
		field: WireField;
		op: string | number;
		value: WireValue;
	}>;
	unaryFilter?: Readonly<{
		op: string | number;
		operandType?: string;
		field?: WireField;
	}>;
}>;
export type Constraints = Readonly<{
	equalities: ReadonlyMap<string, Value>;
	bounds: readonly Readonly<{
		path: string;
		value: Value;
		side: 1 | -1;
	}>[];
	element?: Readonly<{
		path: FieldPath;
		value: Value;
	}> | undefined;
}>;
export type Filter = Constraints & Readonly<{
	matches(doc: Doc): boolean;
	branches(): readonly Constraints[];
	isRange: boolean;
	inequalities: readonly FieldPath[];
	alternatives: number;
	arrayFilters: number;
	operators: readonly string[];
}>;
export const UNCONSTRAINED: Constraints;
export function parseFilter(wire: WireFilter): Filter;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index-definitions' {
import { type FieldPath } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/field-path';
export type QueryScope = 'COLLECTION' | 'COLLECTION_GROUP';
type IndexKind = 'ASCENDING' | 'DESCENDING' | 'CONTAINS';
type Order = Exclude<IndexKind, 'CONTAINS'>;
export type IndexField = Readonly<{
	path: string;
	kind: IndexKind;
}>;
export type Index = Readonly<{
	fields: readonly IndexField[];
	nameOrder: Order;
}>;
export type VectorIndex = Readonly<{
	fields: readonly IndexField[];
	path: string;
	dimension: number;
}>;
export type FieldIndex = Readonly<{
	queryScope: QueryScope;
	kind: IndexKind;
}>;
export type IndexDefinitions = Readonly<{
	composites(collectionGroup: string, queryScope: QueryScope): readonly Index[];
	vectors(collectionGroup: string, queryScope: QueryScope): readonly VectorIndex[];
	ofField(collectionGroup: string, path: FieldPath): readonly FieldIndex[];
}>;
export function parseDefinitions(definitions: unknown, where: string): IndexDefinitions;
export const impliedNameOrder: (fields: readonly IndexField[]) => Order;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index-needs' {
import { type FieldPath } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/field-path';
import type { WireFilter } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/filters';
import { type Index, type IndexDefinitions, type QueryScope, type VectorIndex } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index-definitions';
import type { Query } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/query';
type MissingIndex = Readonly<{
	indexes: readonly object[];
	fieldOverrides: readonly object[];
}>;
export type IndexPlan = Readonly<{
	queryScope: QueryScope;
	vector?: VectorIndex;
	indexes: readonly Index[];
	missing: MissingIndex | undefined;
}>;
export function indexPlans(definitions: IndexDefinitions, query: Query, where: WireFilter | null, aggregated: readonly FieldPath[]): readonly IndexPlan[];
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/backlog' {
import { type Alarm, type Deadlines } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/deadlines';
import { type LinkedQueue } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/linked-queue';
import type { Stored } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/stored';
import type { PubsubMessage } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type Entry = {
	readonly message: PubsubMessage;
	readonly publishTimeMs: number;
	readonly bytes: number;
	readonly serial: number;
	readonly line: Line | undefined;
	failures: number;
	countedFailures: number;
	backoff: Backoff | undefined;
	readonly isCopy?: true;
};
export type Unacked = Readonly<{
	stored: Stored;
} & Pick<Entry, 'failures' | 'countedFailures'>>;
type Backoff = {
	readonly alarm: Alarm;
	setIn: Deadlines | undefined;
};
type Line = {
	readonly key: string;
	readonly waiting: LinkedQueue<Entry>;
	readonly outstanding: Set<Entry>;
	queued: boolean;
	readonly backoff: Backoff;
};
export type Room = Readonly<{
	messages: number;
	bytes: number;
	oversize: boolean;
	oneOfAKey: boolean;
	turn: number;
}>;
export type Until = Readonly<{
	at: number;
	among: Deadlines;
}>;
export type Backlog = Readonly<{
	add(stored: Stored): Entry;
	hasReady(): boolean;
	take(room: Room, isStale: (entry: Entry) => boolean): Entry[];
	done(entry: Entry): void;
	putBack(entry: Entry, until?: Until): readonly Entry[];
	size(): number;
}>;
export function createBacklog(ordered: boolean): Backlog;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/held-subscription' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults';
import type { Identity } from 'ac5f078a/pubsub-guarantees-emulator/src/identity';
import { type Push } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/push';
import type { Recent } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/recent';
import { type SubscriptionState } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/subscription-state';
import { type PubsubMessage, type Subscription } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type Held = SubscriptionState & {
	current: Subscription;
	push: Push | undefined;
	readonly clock: Clock;
};
export type HeldPorts = Readonly<{
	clock: Clock;
	log: (line: string) => void;
	identity: Identity | undefined;
	faults: Faults | undefined;
	remoteTargets: boolean;
	topics: Readonly<{
		has(name: string): boolean;
	}>;
	publish: (topic: string, messages: readonly PubsubMessage[]) => Readonly<{
		deliver(): void;
	}>;
	topicRetentionMs: (topic: string) => number;
	recent: Recent;
	lives: (held: Held) => boolean;
}>;
export function holdSubscription(ports: HeldPorts, config: Subscription, nextAckId: () => string): Held;
export function setPush({ log, identity, faults, remoteTargets }: HeldPorts, state: Held): void;
export function dropHeld(state: Held, error: Error): void;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/message-ids' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
export type MessageIds = Readonly<{
	next(): string;
	upcoming(): string;
	startAt(id: string): void;
}>;
export function messageIds(clock: Clock): MessageIds;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/schemas/schemas' {
import { type Timestamp } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
import type { Judge, SchemaType } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/schemas/language';
export type Schema = Readonly<{
	name: string;
	type: SchemaType;
	definition: string;
	revisionId: string;
	revisionCreateTime: Timestamp;
}>;
export type Revision = Readonly<{
	schema: Schema;
	judge: Judge;
}>;
export type Definition = Readonly<{
	type: string;
	definition: string;
}>;
export type Schemas = Readonly<{
	create(name: string, definition: Definition | null): Schema;
	commit(name: string, definition: Definition | null): Schema;
	rollback(name: string, revisionId: string): Schema;
	get(reference: string): Revision;
	revisions(name: string): readonly Revision[];
	find(name: string): readonly Revision[] | undefined;
	holder(name: string): object;
	remove(name: string): void;
	removeRevision(reference: string): Schema;
	names(): Iterable<string>;
	restore(name: string, revisions: readonly Revision[]): void;
	clear(): void;
}>;
export const MAX_REVISIONS = 20;
export function createSchemas(now: () => number): Schemas;
export const revisionOf: (schema: Schema) => Revision;
export function checked(given: Definition | null): Readonly<{
	type: SchemaType;
	definition: string;
}>;
export const timeKey: ({ seconds, nanos }: Timestamp) => string;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/snapshots' {
import type { Stored } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/stored';
import { type Snapshot } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type Snapshots = Readonly<{
	create(name: string, topic: string, labels: Snapshot['labels'], backlog: readonly Stored[]): Snapshot;
	get(name: string): Snapshot;
	messages(name: string): readonly Stored[];
	holder(name: string): object;
	replace(snapshot: Snapshot): Snapshot;
	remove(name: string): void;
	list(): readonly Snapshot[];
	published(topic: string, stored: readonly Stored[]): void;
	topicDeleted(topic: string): void;
	restore(snapshot: Snapshot, messages: Iterable<Stored>): void;
	clear(): void;
}>;
export function createSnapshots(now: () => number): Snapshots;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/stored' {
import { type PubsubMessage } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type Stored = Readonly<{
	message: PubsubMessage;
	publishTimeMs: number;
	bytes: number;
}>;
export function store(messages: readonly PubsubMessage[], publishTimeMs: number, nextMessageId: () => string): readonly Stored[];
export function inOrder(...lists: readonly Iterable<Stored>[]): readonly Stored[];
export type Retained = Readonly<{
	add(stored: Stored): void;
	all(): readonly Stored[];
	replace(stored: Set<Stored>): void;
}>;
export function retained(now: () => number, retentionMs: () => number): Retained;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/subscription-state' {
import type { Delivery } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/delivery';
import type { Expiration } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/expiration';
import type { Filter } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/filter';
import type { Consumer } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/lease';
import type { Subscription } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type SubscriptionState = Readonly<{
	config(): Subscription;
	delivery: Delivery;
	expiration: Expiration;
	matches: Filter;
	pushing(): number;
	open: Map<Consumer, (error: Error) => void>;
}>;
export function leaveCall({ open, delivery, expiration }: SubscriptionState, consumer: Consumer): void;
export function endCalls(state: SubscriptionState, error: Error): void;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/closers' {
type Closable = Readonly<{
	close(): Promise<void>;
}>;
export type Closers = Readonly<{
	add(close: () => Promise<void>): void;
	started<Part extends Closable>(part: Promise<Part>): Promise<Part>;
	close(): Promise<void>;
}>;
export function closers(): Closers;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/children' {
import { type Child } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/child';
import { type FunctionName, type ProgramPorts } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/topology';
export type ClaimsInPostgres = Readonly<{
	url: string;
	schema: string;
}>;
export type ChildSettings = Readonly<{
	ports: ProgramPorts;
	addresses: Readonly<Record<'pubsub' | 'firestore' | 'tasks' | 'control', string>>;
	redisUrl: string | undefined;
	postgres: ClaimsInPostgres | undefined;
	sagas: string;
	runName: string;
	log: (line: string) => void;
	outcomes: boolean;
}>;
export function functionChild(name: FunctionName, settings: ChildSettings): Child;
export function hostChild(settings: ChildSettings): Child;
export function republisherChild(settings: ChildSettings): Child;
export function variablesOf(name: FunctionName | 'republisher', settings: ChildSettings): Record<string, string>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/open' {
import { type Closers } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/closers';
import type { RestHandler } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/rest';
import { type Looks, type OpenDesk } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/desk';
import { type SavedStack } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/saved-stack';
import type { Stack } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack';
import { type StackOptions } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/stack-options';
export type Extension = Readonly<{
	addresses: object;
	saved: object;
	adopt(saved: SavedStack): SavedStack;
	unsavable?: string;
	secrets?: Readonly<Record<string, string>>;
	desk?: () => Promise<OpenDesk>;
	start(addresses: Stack['addresses'], closers: Closers, log: (line: string) => void, sight: Sight): Promise<Extended>;
}>;
export type Sight = Readonly<{
	looks: Looks;
	now(): number;
}>;
export type Extended = Readonly<{
	handle: RestHandler;
	inFlight(): number;
	afterMove(): Promise<void>;
	afterLoad(): Promise<void>;
	isIdle(): Promise<boolean>;
}>;
export function openStack(options: StackOptions, extension?: Extension): Promise<Stack>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/provision' {
import { type FunctionName } from 'ac5f078a/pubsub-guarantees-emulator/src/stack/topology';
export type ProvisionPorts = Readonly<{
	addresses: Readonly<{
		pubsub: string;
		tasks: string;
		control: string;
	}>;
	functions: Readonly<Record<FunctionName, string>>;
	pushRetryPolicy: boolean;
	keepDeadLetters: boolean;
}>;
export function provision({ addresses, functions, pushRetryPolicy, keepDeadLetters, }: ProvisionPorts): Promise<void>;
export const NEVER_EXPIRES: {
	expirationPolicy: {};
};
export const ACK_DEADLINE_SECONDS = 90;
export const pushEndpoint: (functionUrl: string) => string;
export const deskEndpoint: (control: string) => string;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/stack/topology' {
export const PROJECT = "demo-project";
export const LOCATION = "us-central1";
export const QUEUE = "projects/demo-project/locations/us-central1/queues/delay-queue";
export const WAKE_QUEUE = "projects/demo-project/locations/us-central1/queues/wake-queue";
export const DEAD_LETTERS = "dead-letters";
export const OUTBOX_ROWS = "pubsub-guarantees-outbox-rows";
export const FORWARDING: readonly ['dedup', 'delay', 'fifo', 'pipeline'];
export const FUNCTIONS: readonly ["dedup", "delay", "fifo", "pipeline", "saga"];
export type FunctionName = (typeof FUNCTIONS)[number];
export const SWEPT: readonly ["delay", "fifo", "pipeline", "saga"];
export const topicName: (id: string) => string;
export const subscriptionName: (id: string) => string;
export const inputOf: (name: FunctionName) => string;
export const returnOf: (name: FunctionName) => string;
export const DESK_SUBSCRIPTION: string;
export const TOPICS: readonly string[];
export const SUBSCRIPTIONS: ReadonlySet<string>;
export const PACKAGES: {
	readonly functions: string;
	readonly appengine: string;
	readonly packaging: string;
	readonly desk: string;
};
export const EXAMPLE_SAGAS: string;
export const PROGRAMS: readonly ["republisher", "dedup", "delay", "fifo", "pipeline", "saga"];
type Program = (typeof PROGRAMS)[number];
export type ProgramPorts = Readonly<Record<Program, number>>;
export const PORT_COUNT: number;
export const programPorts: (ports: readonly number[]) => ProgramPorts;
export const urlOf: (port: number) => string;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/messages' {
import type { Duration, Timestamp } from 'ac5f078a/pubsub-guarantees-emulator/src/edge/json-times';
type Maybe<T> = T | null | undefined;
export type Routing = Readonly<{
	service: string;
	version: string;
	instance: string;
}>;
export type HttpRequestMessage = Readonly<{
	url: string;
	httpMethod: string;
	headers: Readonly<Record<string, string>>;
	body: Buffer;
	authorizationHeader?: string;
	oidcToken?: Maybe<Readonly<{
		serviceAccountEmail: string;
		audience: string;
	}>>;
}>;
export type AppEngineRequestMessage = Readonly<{
	httpMethod: string;
	appEngineRouting: Maybe<Routing>;
	relativeUri: string;
	headers: Readonly<Record<string, string>>;
	body: Buffer;
}>;
export type TaskMessage = Readonly<{
	name: string;
	httpRequest?: Maybe<HttpRequestMessage>;
	appEngineHttpRequest?: Maybe<AppEngineRequestMessage>;
	scheduleTime: Maybe<Timestamp>;
	dispatchDeadline: Maybe<Duration>;
}>;
export type QueueMessage = Readonly<{
	name: string;
	appEngineRoutingOverride: Maybe<Routing>;
	rateLimits: Maybe<Readonly<{
		maxDispatchesPerSecond: number;
		maxConcurrentDispatches: number;
	}>>;
	retryConfig: Maybe<Readonly<{
		maxAttempts: number;
		maxRetryDuration: Maybe<Duration>;
		minBackoff: Maybe<Duration>;
		maxBackoff: Maybe<Duration>;
		maxDoublings: number;
	}>>;
	stackdriverLoggingConfig: Maybe<Readonly<{
		samplingRatio: number;
	}>>;
}>;
export type ByName = Readonly<{
	name: string;
}>;
export type ViewOfName = Readonly<{
	name: string;
	responseView: string;
}>;
export type CreateQueueRequest = Readonly<{
	parent: string;
	queue: Maybe<QueueMessage>;
}>;
export type UpdateQueueRequest = Readonly<{
	queue: Maybe<QueueMessage>;
	updateMask: Maybe<Readonly<{
		paths: readonly string[];
	}>>;
}>;
export type CreateTaskRequest = Readonly<{
	parent: string;
	task: Maybe<TaskMessage>;
	responseView: string;
}>;
export type ListQueuesRequest = Readonly<{
	parent: string;
	filter: string;
	pageSize: number;
	pageToken: string;
}>;
export type ListTasksRequest = Readonly<{
	parent: string;
	responseView: string;
	pageSize: number;
	pageToken: string;
}>;
export function checkedTimestamp(time: Timestamp, field: string): {
	seconds: number;
	nanos: number;
};
export function checkedDuration(duration: Duration, field: string): number;
export const timestampOfMicros: (micros: number) => Timestamp;
export const timestampOfMs: (ms: number) => Timestamp;
export const durationOfMs: (ms: number) => Duration;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/retry' {
export type RetryConfig = Readonly<{
	maxAttempts: number;
	maxRetryDurationMs: number;
	minBackoffMs: number;
	maxBackoffMs: number;
	maxDoublings: number;
}>;
export function backoffMs(retry: RetryConfig, failures: number): number;
export function givesUp(retry: RetryConfig, attempts: number, sinceFirstAttemptMs: number): boolean;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/heap' {
export type HeapItem = {
	dueMs: number;
	readonly sequence: number;
	place: number;
};
export type Heap<T extends HeapItem> = Readonly<{
	add(item: T): void;
	first(): T | undefined;
	remove(item: T): void;
	clear(): void;
}>;
export function createHeap<T extends HeapItem>(): Heap<T>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/target' {
import { type Headers } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/headers';
import type { Routing, TaskMessage } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/messages';
import { type OidcToken } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/oidc';
type Common = Readonly<{
	method: string;
	headers: Headers;
	body: Buffer;
}>;
type HttpTarget = Common & Readonly<{
	kind: 'http';
	url: string;
	oidc: OidcToken | undefined;
}>;
export type AppEngineTarget = Common & Readonly<{
	kind: 'appEngine';
	relativeUri: string;
	routing: Routing;
	ownRouting: Routing;
}>;
export type Target = HttpTarget | AppEngineTarget;
export type TargetRules = Readonly<{
	appEngine: boolean;
	oidcTokens: boolean;
	routingOverride: Routing | undefined;
}>;
export function parseTarget(task: TaskMessage, rules: TargetRules): Target;
export function rerouted(target: Target, override: Routing | undefined): Target;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/headers' {
export type Headers = Readonly<Record<string, string>>;
export type TargetKind = 'http' | 'appEngine';
export const APP_ENGINE_AGENT = "AppEngine-Google; (+http://code.google.com/appengine)";
export function storedHeaders(kind: TargetKind, given: Headers, bodyBytes: number): Headers;
export type AttemptFacts = Readonly<{
	kind: TargetKind;
	queueId: string;
	taskId: string;
	retryCount: number;
	executionCount: number;
	scheduleMicros: number;
	previous: Readonly<{
		response: number;
		reason: string;
	}> | undefined;
}>;
export function attemptHeaders(facts: AttemptFacts): Headers;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/names' {
export type DocumentName = Readonly<{
	full: string;
	collection: string;
}>;
export function numericId(id: string): bigint | undefined;
export const isReserved: (id: string) => boolean;
export function parseDatabase(name: string): string;
export function databaseOf(name: string): string;
export function parseDocument(full: string, database: string): DocumentName;
export const idOf: ({ full }: DocumentName) => string;
export const collectionIdOf: ({ collection }: DocumentName) => string;
export const pathOf: (name: DocumentName) => string;
export function parseParent(full: string, database: string): readonly string[];
export function checkCollectionId(id: string): void;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index-entry-limits' {
import type { IndexDefinitions } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/index-definitions';
import { type DocumentName } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/names';
import type { Fields } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/values';
export type IndexEntryCheck = (name: DocumentName, fields: Fields, documentBytes: number) => void;
export function indexEntryCheck(definitions: IndexDefinitions): IndexEntryCheck;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/values' {
import { type WireTimestamp } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/time';
export type Fields = Readonly<Record<string, Value>>;
export type GeoPoint = Readonly<{
	latitude: number;
	longitude: number;
}>;
export type Value = Readonly<{
	valueType: 'nullValue';
	nullValue: 'NULL_VALUE';
}> | Readonly<{
	valueType: 'booleanValue';
	booleanValue: boolean;
}> | Readonly<{
	valueType: 'integerValue';
	integerValue: string;
}> | Readonly<{
	valueType: 'doubleValue';
	doubleValue: number;
}> | Readonly<{
	valueType: 'timestampValue';
	timestampValue: WireTimestamp;
}> | Readonly<{
	valueType: 'stringValue';
	stringValue: string;
}> | Readonly<{
	valueType: 'bytesValue';
	bytesValue: Buffer;
}> | Readonly<{
	valueType: 'referenceValue';
	referenceValue: string;
}> | Readonly<{
	valueType: 'geoPointValue';
	geoPointValue: GeoPoint;
}> | Readonly<{
	valueType: 'arrayValue';
	arrayValue: Readonly<{
		values: readonly Value[];
	}>;
}> | Readonly<{
	valueType: 'mapValue';
	mapValue: Readonly<{
		fields: Fields;
	}>;
}>;
export type ArrayOf = Extract<Value, {
	valueType: 'arrayValue';
}>;
export type WireValue = Value | Readonly<{
	valueType?: string;
}> | null | undefined;
export const MAX_VECTOR_DIMENSIONS = 2048;
export const NULL: Value;
export const arrayOf: (values: readonly Value[]) => ArrayOf;
export function fieldsOf(entries: Iterable<readonly [string, Value]>): Fields;
export function checkFields(fields: Readonly<Record<string, WireValue>>, where: string, depth?: number): Fields;
export function checkFieldName(name: string, where: string): void;
export function checkValue(wire: WireValue, where: string, depth?: number): Value;
export function vectorOf(value: Value): readonly Value[] | undefined;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/entries' {
import { type Doc } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import { type FieldPath } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/field-path';
import type { Value } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/values';
export type Order = Readonly<{
	path: FieldPath;
	sign: 1 | -1;
	byElement?: true;
}>;
export type Entry = Readonly<{
	doc: Doc;
	keys: readonly Value[];
}>;
export function entryIn(orders: readonly Order[], doc: Doc): Entry | undefined;
export function entriesIn(orders: readonly Order[], doc: Doc): readonly Entry[];
export function compareEntries(a: Entry, b: Entry, orders: readonly Order[]): number;
export function firstNotBefore<Item>(items: readonly Item[], isBefore: (item: Item) => boolean): number;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/indexes' {
import type { Change, Doc } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import { type Order } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/entries';
import { type SortedEntries } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/sorted-entries';
export type Index = Readonly<{
	build(steps: number): boolean;
	from: SortedEntries['from'];
}>;
export type Indexes = Readonly<{
	get(orders: readonly Order[], docs: Iterable<Doc>): Index;
	change(change: Change): void;
}>;
export const MAX_INDEXES = 16;
export function indexes(): Indexes;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/nearest' {
import { type Doc } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import { type WireValue } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/values';
import { type FieldPath } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/field-path';
export type WireNearest = Readonly<{
	vectorField: Readonly<{
		fieldPath: string;
	}> | null;
	queryVector: WireValue;
	distanceMeasure: string | number;
	limit: Readonly<{
		value: number;
	}> | null;
	distanceResultField?: string;
	distanceThreshold?: Readonly<{
		value: number;
	}> | null;
}>;
export type Nearest = Readonly<{
	path: FieldPath;
	vector: readonly number[];
	measure: Measure;
	limit: number;
	threshold: number | undefined;
	resultField: FieldPath | undefined;
}>;
type Measure = keyof typeof MEASURES;
const MEASURES: {
	readonly EUCLIDEAN: (a: readonly number[], b: readonly number[]) => number;
	readonly COSINE: (a: readonly number[], b: readonly number[]) => number;
	readonly DOT_PRODUCT: typeof dot;
};
export function parseNearest(wire: WireNearest): Nearest;
export function nearestOf(docs: readonly Doc[], nearest: Nearest): readonly Doc[];
function dot(a: readonly number[], b: readonly number[]): number;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/query-run' {
import { type Change, type Doc } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import { type View } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/documents';
import { type Constraints } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/filters';
import { type Index } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/indexes';
import type { Query, Scope } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/query';
import type { Value } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/values';
export type QueryResult = Readonly<{
	docs: readonly Doc[];
	skipped: number;
	range: QueryRange;
}>;
export type QueryRange = Readonly<{
	query: Query;
	covers(doc: Doc): boolean;
}>;
export function runQuery(view: View, query: Query): QueryResult;
export const rangeOf: (query: Query) => QueryRange;
export const alters: ({ before, after }: Change, range: QueryRange) => boolean;
export function overlap(a: QueryRange, b: QueryRange): boolean;
export const isOneCollection: ({ collectionId, allDescendants }: Scope) => boolean;
export const collectionOf: ({ parent, collectionId }: Scope) => string;
export function isPathInScope(path: string, { parent, collectionId, allDescendants }: Scope): boolean;
type Stretch = Readonly<{
	index: Index;
	equal: readonly Value[];
	bounds: Constraints['bounds'];
}>;
export function stretchesOf(view: View, query: Query): readonly Stretch[];
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/history' {
import type { Change } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import type { Microseconds } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/time';
export type History = Readonly<{
	record(changes: readonly Change[], time: Microseconds): void;
	since(time: Microseconds, now: Microseconds): ReadonlyMap<string, Change>;
	forget(time: Microseconds): void;
}>;
export function history(): History;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/lock-types' {
export type Owner = {
	readonly age: number;
	readonly documents: Set<string>;
	readonly isExclusive: boolean;
	readonly predecessor: Owner | undefined;
	readonly requests: Set<Request>;
	hasHeld: boolean;
	readonly onAbort: (error: Error) => void;
};
export type Request = {
	readonly number: number;
	readonly owner: Owner;
	readonly isChange: boolean;
	documents: readonly string[];
	holders: Set<Owner>;
	ahead: Set<Owner>;
	settled: boolean;
};
export type Attempt<R, C, T> = Readonly<{
	range?: R;
	look(): Readonly<{
		documents: readonly string[];
		range?: R;
	}>;
	plan?(): readonly C[];
	run(): T;
	isLast?: boolean;
}>;
export type LockRules<R, C> = Readonly<{
	overlap(a: R, b: R): boolean;
	alters(change: C, range: R): boolean;
}>;
export type Waiting<R, C> = Request & {
	readonly attempt: Attempt<R, C, unknown>;
	changes: readonly C[];
	readonly resolve: (value: unknown) => void;
	readonly reject: (error: unknown) => void;
	forget: () => void;
};
export const isBlocked: (request: Request) => boolean;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/locks' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import { type Attempt, type LockRules, type Owner } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/lock-types';
export type Locks<R, C> = Readonly<{
	owner(age: number, onAbort: Owner['onAbort'], retry?: Readonly<{
		predecessor: Owner | undefined;
	}>): Owner;
	request<T>(owner: Owner, attempt: Attempt<R, C, T>, signal?: AbortSignal): Promise<T>;
	release(owner: Owner, error?: Error): void;
	refuseWaiting(error: Error): void;
	held(): number;
	waiting(): number;
}>;
export const LOCK_WAIT_MS = 30000;
export function lockTable<R, C>(clock: Clock, rules: LockRules<R, C>): Locks<R, C>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/preconditions' {
import type { Doc } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/doc';
import { type Microseconds, type WireTimestamp } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/time';
export type WirePrecondition = Readonly<{
	conditionType?: string;
	exists?: boolean;
	updateTime?: WireTimestamp;
}> | null;
export type Precondition = Readonly<{
	kind: 'exists';
	exists: boolean;
}> | Readonly<{
	kind: 'updateTime';
	updateTime: Microseconds;
}>;
export function parsePrecondition(wire: WirePrecondition): Precondition | undefined;
export function checkPrecondition(precondition: Precondition | undefined, doc: Doc | undefined, name: string, now: Microseconds): void;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/transforms' {
import { type FieldPath } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/field-path';
import type { WireTimestamp } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/time';
import { type Fields, type Value, type WireValue } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/values';
export type WireTransform = Readonly<{
	fieldPath: string;
	transformType?: string;
	setToServerValue?: string | number;
	increment?: WireValue;
	maximum?: WireValue;
	minimum?: WireValue;
	appendMissingElements?: Readonly<{
		values: readonly WireValue[];
	}>;
	removeAllFromArray?: Readonly<{
		values: readonly WireValue[];
	}>;
}>;
export type Transform = Readonly<{
	path: FieldPath;
	apply(current: Value | undefined, now: WireTimestamp): Readonly<{
		value: Value;
		result?: Value;
	}>;
}>;
export function parseTransforms(wire: readonly WireTransform[]): readonly Transform[];
export function applyTransforms(fields: Fields, transforms: readonly Transform[], now: WireTimestamp): Readonly<{
	fields: Fields;
	results: readonly Value[];
}>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/deadlines' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
export type Alarm = {
	at: number;
	index: number;
	serial: number;
	readonly due: () => void;
};
export const alarm: (due: () => void) => Alarm;
export type Deadlines = Readonly<{
	set(item: Alarm, at: number): void;
	remove(item: Alarm): void;
	size(): number;
	close(): void;
}>;
export function createDeadlines(clock: Clock, afterDue: () => void): Deadlines;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/linked-queue' {
export type LinkedQueue<T> = Readonly<{
	push(value: T): void;
	pushFront(value: T): void;
	shift(): T | undefined;
	peek(): T | undefined;
	size(): number;
}>;
export function linkedQueue<T>(): LinkedQueue<T>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/push' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults';
import type { Identity } from 'ac5f078a/pubsub-guarantees-emulator/src/identity';
import type { Delivery } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/delivery';
import type { PushConfig, Subscription } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type Push = Readonly<{
	inFlight(): number;
	stop(): void;
	abort(): void;
}>;
export type PushPorts = Readonly<{
	clock: Clock;
	delivery: Delivery;
	pushed: () => void;
	log: (line: string) => void;
	identity: Identity | undefined;
	faults: Faults | undefined;
	remoteTargets: boolean;
}>;
export function startPush(ports: PushPorts, subscription: () => Subscription, config: PushConfig): Push;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/schemas/language' {
export type SchemaType = 'AVRO' | 'PROTOCOL_BUFFER';
export type Encoding = 'JSON' | 'BINARY';
export type Judge = Readonly<{
	violation(encoding: Encoding, data: Buffer): string | undefined;
}>;
export type Language = Readonly<{
	parse(definition: string): Judge;
	conflict(newer: string, older: string): string | undefined;
}>;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/delivery' {
import type { Clock } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import { type Steps } from 'ac5f078a/pubsub-guarantees-emulator/src/steps';
import type { Entry, Unacked } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/backlog';
import type { NewBacklog } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/disturbed-backlog';
import type { Consumer, Lease } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/lease';
import type { Waiting } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/look';
import type { Ended } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/recent';
import { type Stored } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/stored';
import type { Subscription } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type Delivery = Readonly<{
	enqueue(stored: Stored): void;
	admit(): void;
	dispatch(): void;
	join(consumer: Consumer): void;
	leave(consumer: Consumer): void;
	acknowledge(ackIds: readonly string[]): readonly string[];
	unordered(ackIds: readonly string[]): readonly string[];
	modifyAckDeadlines(seconds: ReadonlyMap<string, number>): readonly string[];
	takeBack(leases: readonly Lease[]): void;
	unacked(): readonly Entry[];
	look(limit: number): readonly Waiting[];
	acked(): readonly Stored[];
	restart(unacked: readonly Stored[], acked: readonly Stored[]): void;
	restore(unacked: readonly Unacked[], acked: Set<Stored>): Steps;
	outstanding(): number;
	awaited(): number;
	backlog(): number;
	close(): void;
}>;
export function createDelivery(clock: Clock, config: () => Subscription, newBacklog: NewBacklog, nextAckId: () => string, toDeadLetters: (entry: Entry) => boolean, retentionMs: () => number, ended?: (entry: Entry, how: Ended['how'], by: Consumer['kind']) => void): Delivery;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/expiration' {
import { type Subscription } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type Expiration = Readonly<{
	used(): void;
	restore(idleMs: number): void;
	isOver(): boolean;
	idleMs(): number | undefined;
}>;
export function expiration(now: () => number, config: () => Subscription, connected: () => boolean): Expiration;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/filter' {
type Attributes = Readonly<Record<string, string>>;
export type Filter = (attributes: Attributes) => boolean;
export function parseFilter(source: string): Filter;
export {};
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/lease' {
import type { Move } from 'ac5f078a/pubsub-guarantees-emulator/src/clock';
import type { Entry, Room } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/backlog';
import type { Alarm } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/deadlines';
import type { ReceivedMessage } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type Lease = {
	readonly ackId: string;
	readonly entry: Entry;
	readonly consumer: Consumer;
	readonly deliveryAttempt: number;
	readonly deadline: Alarm;
	since: Readonly<{
		clockMs: number;
		realMs: number;
	}>;
	readonly givenIn: Move | undefined;
};
export type LeaseEnd = 'acked' | 'failed' | 'revoked';
export type Consumer = Readonly<{
	kind: 'stream' | 'pull' | 'push';
	ackDeadlineSeconds(): number;
	room(): Room | undefined;
	deliver(leases: readonly Lease[]): void;
	released(lease: Lease, end: LeaseEnd): void;
}>;
export const received: ({ ackId, entry, deliveryAttempt }: Lease) => ReceivedMessage;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/edge/json-times' {
export type Timestamp = Readonly<{
	seconds: string;
	nanos: number;
}>;
export type Duration = Timestamp;
export function readTimestamp(text: string): Timestamp | undefined;
export function readDuration(text: string): Duration | undefined;
export const writeTimestamp: ({ seconds, nanos }: Timestamp) => string;
export const writeDuration: ({ seconds, nanos }: Duration) => string;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/oidc' {
import type { Identity } from 'ac5f078a/pubsub-guarantees-emulator/src/identity';
import type { Headers } from 'ac5f078a/pubsub-guarantees-emulator/src/cloud-tasks/headers';
export type OidcToken = Readonly<{
	serviceAccountEmail: string;
	audience: string;
}>;
export function checkedOidcToken({ serviceAccountEmail, audience }: OidcToken): OidcToken;
export function withToken(headers: Headers, oidc: OidcToken, url: string, identity: Identity): Headers;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/firestore/sorted-entries' {
import { type Entry, type Order } from 'ac5f078a/pubsub-guarantees-emulator/src/firestore/entries';
export type SortedEntries = Readonly<{
	from(isBefore: (entry: Entry) => boolean): Iterable<Entry>;
	append(entry: Entry): void;
	insert(entry: Entry): void;
	remove(entry: Entry): void;
	movedAtMost(): number;
}>;
export function sortedEntries(orders: readonly Order[], longest?: number): SortedEntries;
}
declare module 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/disturbed-backlog' {
import type { Faults } from 'ac5f078a/pubsub-guarantees-emulator/src/faults/faults';
import { type Backlog } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/backlog';
import { type Deadlines } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/deadlines';
import type { Subscription } from 'ac5f078a/pubsub-guarantees-emulator/src/pubsub/wire';
export type NewBacklog = (deadlines: Deadlines) => Backlog;
export function newBacklogs(faults: Faults | undefined, now: () => number, config: () => Subscription): NewBacklog;
}
