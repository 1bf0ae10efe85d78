declare module '65754f7:pubsub-guarantees' {
export * from '65754f7/pubsub-guarantees/src/index';
}
declare module '65754f7:pubsub-guarantees/dedup/firestore' {
export * from '65754f7/pubsub-guarantees/src/dedup/firestore';
}
declare module '65754f7:pubsub-guarantees/dedup/redis' {
export * from '65754f7/pubsub-guarantees/src/dedup/redis';
}
declare module '65754f7:pubsub-guarantees/delay/cloud-tasks' {
export * from '65754f7/pubsub-guarantees/src/delay/cloud-tasks';
}
declare module '65754f7:pubsub-guarantees/order/firestore' {
export * from '65754f7/pubsub-guarantees/src/order/firestore';
}
declare module '65754f7:pubsub-guarantees/outbox/firestore' {
export * from '65754f7/pubsub-guarantees/src/outbox/firestore';
}
declare module '65754f7:pubsub-guarantees/payload/firestore' {
export * from '65754f7/pubsub-guarantees/src/payload/firestore';
}
declare module '65754f7:pubsub-guarantees/publish/pubsub' {
export * from '65754f7/pubsub-guarantees/src/publish/pubsub';
}
declare module '65754f7:pubsub-guarantees/receive/pubsub' {
export * from '65754f7/pubsub-guarantees/src/receive/pubsub';
}
declare module '65754f7:pubsub-guarantees/schedules/firestore' {
export * from '65754f7/pubsub-guarantees/src/schedules/firestore';
}
declare module '65754f7:pubsub-guarantees/testing' {
export * from '65754f7/pubsub-guarantees/src/testing/index';
}
declare module '65754f7:pubsub-guarantees/environment' {
export * from '65754f7/pubsub-guarantees/src/environment';
}
declare module '65754f7/pubsub-guarantees/src/index' {
export { ATTRIBUTE, LONGEST_DELAY_SECONDS, parseWishes, type Sequence, type Wishes } from '65754f7/pubsub-guarantees/src/attributes';
export { type Cancel, type Clock, sleep, systemClock } from '65754f7/pubsub-guarantees/src/clock';
export { type DeadLetteringOptions, deadLettering, WHOLE_MESSAGE } from '65754f7/pubsub-guarantees/src/dead-letter/dead-lettering';
export type { ClaimAnswer, ClaimRequest, ClaimStore, HeldClaim, RenewalAnswer } from '65754f7/pubsub-guarantees/src/dedup/claim-store';
export { dedup } from '65754f7/pubsub-guarantees/src/dedup/dedup';
export { inbox, type InboxOptions } from '65754f7/pubsub-guarantees/src/dedup/inbox';
export { type MemoryInbox, memoryInbox, type MemoryTransaction } from '65754f7/pubsub-guarantees/src/dedup/inbox-memory';
export type { InboxContext, InboxHandler } from '65754f7/pubsub-guarantees/src/dedup/inbox-run';
export type { Completion, InboxStore, OutboxRow, OutboxRows, PendingRow } from '65754f7/pubsub-guarantees/src/dedup/inbox-store';
export { memoryClaims } from '65754f7/pubsub-guarantees/src/dedup/memory';
export { publishPending, type PublishPendingOptions, type PublishPendingResult, } from '65754f7/pubsub-guarantees/src/dedup/publish-pending';
export type { DedupOptions } from '65754f7/pubsub-guarantees/src/dedup/settings';
export { checkWindows, type Misfit, type SubscriptionWindows, type Windows } from '65754f7/pubsub-guarantees/src/dedup/windows';
export { type DelayOptions, delay } from '65754f7/pubsub-guarantees/src/delay/delay';
export { republish, type RepublishOptions, type RepublishPorts } from '65754f7/pubsub-guarantees/src/delay/republish';
export { type RetryLaterOptions, retryLater } from '65754f7/pubsub-guarantees/src/delay/retry-later';
export { type NamedQueue, severalQueues } from '65754f7/pubsub-guarantees/src/delay/several-queues';
export { taskHeaders } from '65754f7/pubsub-guarantees/src/delay/task-headers';
export type { CreateLimits, Task, TaskQueue } from '65754f7/pubsub-guarantees/src/delay/task-queue';
export { type Duration, toMilliseconds } from '65754f7/pubsub-guarantees/src/duration';
export { ConfigError, PermanentError, TransientError } from '65754f7/pubsub-guarantees/src/errors';
export { compose, type Context, type Handler, type Middleware } from '65754f7/pubsub-guarantees/src/handler';
export { clockFrom, type LocalClock, localClock } from '65754f7/pubsub-guarantees/src/local-clock';
export { consoleLog, jsonLog, type JsonLogOptions, type Log, type LogFields, silent } from '65754f7/pubsub-guarantees/src/log';
export { type Attributes, checkOutgoing, LIMITS, type Message, type OutgoingMessage } from '65754f7/pubsub-guarantees/src/message';
export type { CounterStart } from '65754f7/pubsub-guarantees/src/order/counter-start';
export type { CounterStore } from '65754f7/pubsub-guarantees/src/order/counter-store';
export { inOrder } from '65754f7/pubsub-guarantees/src/order/in-order';
export { memoryOrder } from '65754f7/pubsub-guarantees/src/order/memory';
export { memoryCounters } from '65754f7/pubsub-guarantees/src/order/memory-counters';
export type { GapOptions, InOrderOptions } from '65754f7/pubsub-guarantees/src/order/options';
export type { ListedState, OrderStore } from '65754f7/pubsub-guarantees/src/order/order-store';
export { type Orders, orders, type OrdersOptions, type StreamListOptions, type StreamPage, } from '65754f7/pubsub-guarantees/src/order/orders';
export type { StreamDetails, StreamState, StreamView } from '65754f7/pubsub-guarantees/src/order/orders-view';
export { type Numbered, type Sequencer, type SequencerOptions, sequencer } from '65754f7/pubsub-guarantees/src/order/sequencer';
export { type SweepContext, type SweepResult, sweepOrder } from '65754f7/pubsub-guarantees/src/order/sweep';
export { type Woken, wakeOrder } from '65754f7/pubsub-guarantees/src/order/wake';
export { readWake, type WakeCall, type WakeTasks, wakeTasks, type WakeTasksOptions, } from '65754f7/pubsub-guarantees/src/order/wake-tasks';
export { type GapRepair, gapRepair } from '65754f7/pubsub-guarantees/src/outbox/gap-repair';
export { memoryOutbox, type MemoryOutbox, type MemoryOutboxTransaction } from '65754f7/pubsub-guarantees/src/outbox/memory';
export { type Added, type Outbox, outbox, type OutboxOptions, type OutboxSlot, type SlotOptions, } from '65754f7/pubsub-guarantees/src/outbox/outbox';
export type { OutboxStore, RelayStore, Troubled } from '65754f7/pubsub-guarantees/src/outbox/outbox-store';
export type { PassResult } from '65754f7/pubsub-guarantees/src/outbox/pass';
export type { PassContext } from '65754f7/pubsub-guarantees/src/outbox/pass-work';
export { type Relay, relay, type RelayOptions } from '65754f7/pubsub-guarantees/src/outbox/relay';
export { type OutboxSender, outboxSender } from '65754f7/pubsub-guarantees/src/outbox/sender';
export { ack, type AckReason, deadLetter, type Outcome, retry } from '65754f7/pubsub-guarantees/src/outcome';
export { lazyPayloads } from '65754f7/pubsub-guarantees/src/payload/lazy-payloads';
export type { PayloadRef, PayloadRoom, PayloadSweep } from '65754f7/pubsub-guarantees/src/payload/payload-room';
export { type MessageParts, outgoing } from '65754f7/pubsub-guarantees/src/publish/compose-message';
export { type ForwardOptions, forward } from '65754f7/pubsub-guarantees/src/publish/forward';
export type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
export { type PublishingOptions, publishing } from '65754f7/pubsub-guarantees/src/publish/publishing';
export { type DeliverOptions, deliver } from '65754f7/pubsub-guarantees/src/receive/deliver';
export { type HttpDoorOptions, type HttpRequest, type HttpResponse, httpDoor } from '65754f7/pubsub-guarantees/src/receive/http-door';
export { settle } from '65754f7/pubsub-guarantees/src/receive/settle';
export type { EntryState, LedgerTimes } from '65754f7/pubsub-guarantees/src/schedules/entry';
export { lazyLedger } from '65754f7/pubsub-guarantees/src/schedules/lazy-ledger';
export type { Ledger, TransactionalLedger } from '65754f7/pubsub-guarantees/src/schedules/ledger';
export { type MemoryPayloads, memoryPayloads } from '65754f7/pubsub-guarantees/src/payload/memory';
export { type MemoryTasks, memoryTasks } from '65754f7/pubsub-guarantees/src/delay/memory';
export { type MemoryLedger, memoryLedger, type MemoryLedgerOptions } from '65754f7/pubsub-guarantees/src/schedules/memory';
export { type Change, type ScheduleParts, type Schedules, schedules, type SchedulesOptions, type Slot, } from '65754f7/pubsub-guarantees/src/schedules/schedules';
export type { ListOptions, ScheduleList, ScheduleView } from '65754f7/pubsub-guarantees/src/schedules/views';
export { type ScheduleSweep, sweepSchedules } from '65754f7/pubsub-guarantees/src/schedules/sweep';
export { decodeMessage } from '65754f7/pubsub-guarantees/src/stored-message';
}
declare module '65754f7/pubsub-guarantees/src/dedup/firestore' {
import type { Firestore } from '@google-cloud/firestore';
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import type { ClaimStore } from '65754f7/pubsub-guarantees/src/dedup/claim-store';
export { type FirestoreInboxOptions, firestoreInbox } from '65754f7/pubsub-guarantees/src/dedup/firestore-inbox';
export type FirestoreClaimsOptions = Readonly<{
	collection?: string;
	timeout?: Duration;
	clock?: Clock;
}>;
export function firestoreClaims(firestore: Firestore, { collection, timeout, clock, }?: FirestoreClaimsOptions): ClaimStore;
}
declare module '65754f7/pubsub-guarantees/src/dedup/redis' {
import type { Cluster, Redis } from 'ioredis';
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import type { ClaimStore } from '65754f7/pubsub-guarantees/src/dedup/claim-store';
export type RedisClaimsOptions = Readonly<{
	prefix?: string;
	timeout?: Duration;
	clock?: Clock;
}>;
export function redisClaims(redis: Redis | Cluster, { prefix, timeout, clock }?: RedisClaimsOptions): ClaimStore;
export function evictionWarning(redis: Redis, clock?: Clock): Promise<string | undefined>;
export function evictionPolicy(redis: Redis, clock?: Clock): Promise<string | undefined>;
}
declare module '65754f7/pubsub-guarantees/src/delay/cloud-tasks' {
import { CloudTasksClient } from '@google-cloud/tasks';
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import type { TaskQueue } from '65754f7/pubsub-guarantees/src/delay/task-queue';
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
	timeout?: Duration;
	patience?: Duration;
	clock?: Clock;
	random?: () => number;
}>;
export function cloudTasksQueue(client: CloudTasksClient, options: CloudTasksOptions): TaskQueue;
export function cloudTasksClient(options?: Readonly<{
	projectId?: string;
	emulatorHost?: string;
}>): CloudTasksClient;
export function timestampOf(milliseconds: number): {
	seconds: number;
	nanos: number;
};
}
declare module '65754f7/pubsub-guarantees/src/order/firestore' {
import type { Firestore } from '@google-cloud/firestore';
import { type CallOptions } from '65754f7/pubsub-guarantees/src/order/firestore-call';
import type { OrderStore } from '65754f7/pubsub-guarantees/src/order/order-store';
export { firestoreCounterStart } from '65754f7/pubsub-guarantees/src/order/firestore-counter-start';
export { type FirestoreCountersOptions, firestoreCounters } from '65754f7/pubsub-guarantees/src/order/firestore-counters';
export type FirestoreOrderOptions = CallOptions & Readonly<{
	collection?: string;
}>;
export function firestoreOrder(firestore: Firestore, options?: FirestoreOrderOptions): OrderStore;
}
declare module '65754f7/pubsub-guarantees/src/outbox/firestore' {
import type { Firestore, Transaction } from '@google-cloud/firestore';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import { type CallOptions } from '65754f7/pubsub-guarantees/src/order/firestore-call';
import type { OutboxStore } from '65754f7/pubsub-guarantees/src/outbox/outbox-store';
export type FirestoreOutboxOptions = Pick<CallOptions, 'callTimeout' | 'clock'> & Readonly<{
	rows?: string;
	streams?: string;
	counters?: string;
	scope?: string;
	retention?: Duration;
}>;
export function firestoreOutbox(firestore: Firestore, options?: FirestoreOutboxOptions): OutboxStore<Transaction>;
}
declare module '65754f7/pubsub-guarantees/src/payload/firestore' {
import type { Firestore } from '@google-cloud/firestore';
import { type CallOptions } from '65754f7/pubsub-guarantees/src/order/firestore-call';
import { type PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
export type FirestorePayloadsOptions = CallOptions & Readonly<{
	collection?: string;
}>;
export function firestorePayloads(firestore: Firestore, options?: FirestorePayloadsOptions): PayloadRoom;
}
declare module '65754f7/pubsub-guarantees/src/publish/pubsub' {
import { type PubSub } from '@google-cloud/pubsub';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
export type PubsubPublisherOptions = Readonly<{
	timeout?: Duration;
	batchDelay?: Duration;
	batchMessages?: number;
	maxBytes?: number;
}>;
export type PubsubPublisher = Publisher & Readonly<{
	close(): Promise<void>;
}>;
export function pubsubPublisher(client: PubSub, options?: PubsubPublisherOptions): PubsubPublisher;
}
declare module '65754f7/pubsub-guarantees/src/receive/pubsub' {
import { type Subscription } from '@google-cloud/pubsub';
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import type { Handler } from '65754f7/pubsub-guarantees/src/handler';
import { type Log } from '65754f7/pubsub-guarantees/src/log';
export { subscriptionWindows } from '65754f7/pubsub-guarantees/src/receive/pubsub-windows';
export type ReceiveOptions = Readonly<{
	consumer: string;
	source?: string;
	clock?: Clock;
	log?: Log;
	timeout?: Duration;
	concurrency?: number;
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
declare module '65754f7/pubsub-guarantees/src/schedules/firestore' {
import type { Firestore, Transaction } from '@google-cloud/firestore';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import { type CallOptions } from '65754f7/pubsub-guarantees/src/order/firestore-call';
import { type TransactionalLedger } from '65754f7/pubsub-guarantees/src/schedules/ledger';
export type FirestoreLedgerOptions = CallOptions & Readonly<{
	collection?: string;
	endedRetention?: Duration;
	lostAfter?: Duration;
}>;
export function firestoreLedger(firestore: Firestore, options?: FirestoreLedgerOptions): TransactionalLedger<Transaction>;
}
declare module '65754f7/pubsub-guarantees/src/testing/index' {
export { type MemoryPublisher, memoryPublisher } from '65754f7/pubsub-guarantees/src/testing/memory-publisher';
export { type VirtualClock, virtualClock } from '65754f7/pubsub-guarantees/src/testing/virtual-clock';
}
declare module '65754f7/pubsub-guarantees/src/environment' {
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import { ConfigError } from '65754f7/pubsub-guarantees/src/errors';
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
export function hostAndPort(environment: Environment, variable: string): string | undefined;
export function email(variable: string, value: string, accepted?: string): string;
export function delayQueues(environment: Environment, project: string): readonly string[];
export const taskQueue: (environment: Environment, project: string, variable: string) => string;
export function republisherService(environment: Environment): string | undefined;
export const firestoreNames: (environment: Environment) => Readonly<{
	database: string;
	collectionPrefix: string;
}>;
export const isHttpUrl: (text: string) => boolean;
export function project(environment: Environment): string;
export function bad(variable: string, value: string | undefined, accepted: string): ConfigError;
}
declare module '65754f7/pubsub-guarantees/src/attributes' {
import { type Attributes, type Message } from '65754f7/pubsub-guarantees/src/message';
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
	readonly retryAttempt: 'retryAttempt';
	readonly deadLetterReason: 'deadLetterReason';
	readonly deadLetterError: 'deadLetterError';
	readonly deadLetterEncoding: 'deadLetterEncoding';
	readonly traceparent: 'traceparent';
	readonly tracestate: 'tracestate';
};
export const LONGEST_DELAY_SECONDS = 315360000;
export type Sequence = Readonly<{
	number: number;
	key: string;
	epoch?: string;
}>;
export type Wishes = Readonly<{
	dedupId?: string;
	deliverAtMs?: number;
	scheduleKey?: string;
	cancel?: true;
	sequence?: Sequence;
}>;
export function parseWishes(message: Pick<Message, 'attributes' | 'publishTime' | 'orderingKey'>): Wishes;
export function refuseSchedule({ scheduleKey }: Wishes): void;
export function without(attributes: Attributes, names: readonly string[]): Attributes;
}
declare module '65754f7/pubsub-guarantees/src/clock' {
export type Cancel = () => void;
export type Clock = Readonly<{
	now(): number;
	monotonic(): number;
	after(milliseconds: number, callback: () => void): Cancel;
}>;
export function systemClock(): Clock;
export function sleep(clock: Clock, milliseconds: number, signal?: AbortSignal): Promise<void>;
}
declare module '65754f7/pubsub-guarantees/src/dead-letter/dead-lettering' {
import type { Middleware } from '65754f7/pubsub-guarantees/src/handler';
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
export type DeadLetteringOptions = Readonly<{
	maxBytes?: number;
}>;
export const WHOLE_MESSAGE = "message-v1";
export function deadLettering(publisher: Publisher, topic: string, options?: DeadLetteringOptions): Middleware;
}
declare module '65754f7/pubsub-guarantees/src/dedup/claim-store' {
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
	kind: 'foreign';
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
declare module '65754f7/pubsub-guarantees/src/dedup/dedup' {
import type { Middleware } from '65754f7/pubsub-guarantees/src/handler';
import type { ClaimStore } from '65754f7/pubsub-guarantees/src/dedup/claim-store';
import { type DedupOptions } from '65754f7/pubsub-guarantees/src/dedup/settings';
export function dedup(claims: ClaimStore, options?: DedupOptions): Middleware;
}
declare module '65754f7/pubsub-guarantees/src/dedup/inbox' {
import type { Handler } from '65754f7/pubsub-guarantees/src/handler';
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
import { type InboxHandler } from '65754f7/pubsub-guarantees/src/dedup/inbox-run';
import type { InboxStore } from '65754f7/pubsub-guarantees/src/dedup/inbox-store';
import { type DedupOptions } from '65754f7/pubsub-guarantees/src/dedup/settings';
export type InboxOptions = Omit<DedupOptions, 'onConflict' | 'onStoreUnavailable'> & Readonly<{
	onConflict?: 'deadLetter' | 'ack';
	publisher?: Publisher;
	maxBytes?: number;
}>;
export function inbox<Tx>(store: InboxStore<Tx>, options?: InboxOptions): (handler: InboxHandler<Tx>) => Handler;
}
declare module '65754f7/pubsub-guarantees/src/dedup/inbox-memory' {
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type InboxDocuments } from '65754f7/pubsub-guarantees/src/dedup/document-inbox';
import type { InboxStore } from '65754f7/pubsub-guarantees/src/dedup/inbox-store';
export type MemoryTransaction = Readonly<{
	get(id: string): Promise<unknown>;
	set(id: string, value: unknown): void;
	delete(id: string): void;
}>;
export type MemoryInbox = InboxStore<MemoryTransaction> & Readonly<{
	peek(id: string): unknown;
	put(id: string, value: unknown): void;
}>;
export type MemoryInboxOptions = Readonly<{
	clock: Clock;
	transactionMs?: number;
	maxAttempts?: number;
	network?: Network;
}>;
export type Network = <Value>(request: string, send: () => Promise<Value>) => Promise<Value>;
export type MemoryInboxDocuments = InboxDocuments<MemoryTransaction> & Pick<MemoryInbox, 'peek' | 'put'>;
export function memoryInbox(options: MemoryInboxOptions): MemoryInbox;
export function memoryInboxDocuments(options: MemoryInboxOptions): MemoryInboxDocuments;
}
declare module '65754f7/pubsub-guarantees/src/dedup/inbox-run' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { Context } from '65754f7/pubsub-guarantees/src/handler';
import type { Message } from '65754f7/pubsub-guarantees/src/message';
import { type Outcome } from '65754f7/pubsub-guarantees/src/outcome';
import type { Claimed, Received } from '65754f7/pubsub-guarantees/src/dedup/claiming';
import type { InboxStore, OutboxRow } from '65754f7/pubsub-guarantees/src/dedup/inbox-store';
import type { DedupSettings } from '65754f7/pubsub-guarantees/src/dedup/settings';
export type InboxContext<Tx> = Context & Readonly<{
	transaction: Tx;
}>;
export type InboxHandler<Tx> = (message: Message, context: InboxContext<Tx>) => Promise<Outcome>;
type Ran = Readonly<{
	kind: 'committed';
	outcome: Outcome;
	rows?: readonly OutboxRow[];
}> | Readonly<{
	kind: 'rolledBack';
	outcome: Outcome;
}>;
export type RunInTransaction = (received: Received, claimed: Claimed, sentAt: number) => Promise<Ran>;
export type InboxRunOptions = Readonly<{
	clock: Clock;
	settings: DedupSettings;
	hasPublisher: boolean;
	maxBytes: number;
}>;
export function runInTransaction<Tx>(store: InboxStore<Tx>, handler: InboxHandler<Tx>, options: InboxRunOptions): RunInTransaction;
export {};
}
declare module '65754f7/pubsub-guarantees/src/dedup/inbox-store' {
import type { ClaimStore, HeldClaim } from '65754f7/pubsub-guarantees/src/dedup/claim-store';
export type OutboxRow = Readonly<{
	id: string;
	key: string;
	topic: string;
	message: Uint8Array;
}>;
export type PendingRow = Readonly<{
	id: string;
	ageMs: number;
	row?: OutboxRow;
	what?: string;
}>;
export type OutboxRows = Readonly<{
	of(key: string): Promise<readonly PendingRow[]>;
	page(after: string | undefined, limit: number): Promise<readonly PendingRow[]>;
	remove(ids: readonly string[]): Promise<void>;
}>;
export type Completion = Readonly<{
	held: HeldClaim;
	rows: readonly OutboxRow[];
}>;
export type ClaimStanding = Readonly<{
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
	rows: OutboxRows;
	transact(attempt: (transaction: Tx) => Promise<Completion>): Promise<void>;
	look(held: HeldClaim): Promise<ClaimStanding>;
	withdraw(held: HeldClaim): Promise<'withdrawn' | 'completed' | 'lost'>;
}>;
}
declare module '65754f7/pubsub-guarantees/src/dedup/memory' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { ClaimStore } from '65754f7/pubsub-guarantees/src/dedup/claim-store';
import { type ClaimDocuments } from '65754f7/pubsub-guarantees/src/dedup/document-claims';
export function memoryClaims({ clock }: Readonly<{
	clock: Clock;
}>): ClaimStore;
export type MemoryDocuments = ClaimDocuments & Readonly<{
	size(): number;
	revisionOf(key: string): string | undefined;
}>;
export function memoryDocuments({ clock }: Readonly<{
	clock: Clock;
}>): MemoryDocuments;
}
declare module '65754f7/pubsub-guarantees/src/dedup/publish-pending' {
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import { type Log } from '65754f7/pubsub-guarantees/src/log';
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
import type { OutboxRows } from '65754f7/pubsub-guarantees/src/dedup/inbox-store';
export type PublishPendingOptions = Readonly<{
	olderThan?: Duration;
	pageSize?: number;
	limit?: number;
	after?: string;
	log?: Log;
	signal?: AbortSignal;
}>;
export type PublishPendingResult = Readonly<{
	published: number;
	failed: number;
	left: number;
	cursor?: string;
}>;
export function publishPending(store: Readonly<{
	rows: OutboxRows;
}>, publisher: Publisher, options?: PublishPendingOptions): Promise<PublishPendingResult>;
}
declare module '65754f7/pubsub-guarantees/src/dedup/settings' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
export type DedupOptions = Readonly<{
	clock?: Clock;
	lease?: Duration;
	retention?: Duration;
	waitBudget?: Duration;
	minimumHandlerTime?: Duration;
	onConflict?: 'deadLetter' | 'ack' | 'process';
	onStoreUnavailable?: 'retry' | 'process';
	newOwner?: () => string;
}>;
export type DedupSettings = Readonly<{
	leaseMs: number;
	retentionMs: number;
	waitBudgetMs: number;
	minimumHandlerMs: number;
	onConflict: 'deadLetter' | 'ack' | 'process';
	onStoreUnavailable: 'retry' | 'process';
	newOwner: () => string;
}>;
export const SUBSCRIPTION_RETENTION_MS: number;
export function dedupSettings(options: DedupOptions): DedupSettings;
export function dedupWindows({ lease, retention, waitBudget, minimumHandlerTime, }: DedupOptions): Pick<DedupSettings, 'leaseMs' | 'retentionMs' | 'waitBudgetMs' | 'minimumHandlerMs'>;
export function checkStore(store: Readonly<Record<string, unknown>>, methods: readonly string[]): void;
}
declare module '65754f7/pubsub-guarantees/src/dedup/windows' {
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import { type DedupOptions } from '65754f7/pubsub-guarantees/src/dedup/settings';
export type Windows = Readonly<{
	dedup?: Pick<DedupOptions, 'lease' | 'retention' | 'waitBudget' | 'minimumHandlerTime'>;
	handlerTimeout?: Duration;
	functionTimeout?: Duration;
	door?: 'push' | 'pull';
	subscription?: SubscriptionWindows;
	evictionPolicy?: string;
}>;
export type SubscriptionWindows = Readonly<{
	ackDeadlineMs?: number;
	messageRetentionMs?: number;
	maxDeliveryAttempts?: number;
	minimumBackoffMs?: number;
	maximumBackoffMs?: number;
}>;
export type Misfit = Readonly<{
	code: string;
	text: string;
}>;
export function checkWindows(windows: Windows): readonly Misfit[];
}
declare module '65754f7/pubsub-guarantees/src/delay/delay' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { Middleware } from '65754f7/pubsub-guarantees/src/handler';
import type { PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import type { Ledger } from '65754f7/pubsub-guarantees/src/schedules/ledger';
import type { TaskQueue } from '65754f7/pubsub-guarantees/src/delay/task-queue';
export type DelayOptions = Readonly<{
	clock: Clock;
	topic: string;
	maxTaskBytes?: number;
	payloads?: PayloadRoom;
	ledger?: Ledger;
	ledgerFor?: 'keys' | 'all';
}>;
export function delay(queue: TaskQueue, options: DelayOptions): Middleware;
}
declare module '65754f7/pubsub-guarantees/src/delay/republish' {
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import { type Middleware } from '65754f7/pubsub-guarantees/src/handler';
import type { Log } from '65754f7/pubsub-guarantees/src/log';
import type { PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
import type { Ledger } from '65754f7/pubsub-guarantees/src/schedules/ledger';
import { type TaskAnswer } from '65754f7/pubsub-guarantees/src/delay/task-answer';
import type { TaskQueue } from '65754f7/pubsub-guarantees/src/delay/task-queue';
export type RepublishPorts = Readonly<{
	publisher: Publisher;
	queue: TaskQueue;
	deadLetters: Middleware;
	payloads?: PayloadRoom;
	ledger?: Ledger;
	clock: Clock;
	log: Log;
}>;
export type RepublishOptions = Readonly<{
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
declare module '65754f7/pubsub-guarantees/src/delay/retry-later' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import type { Middleware } from '65754f7/pubsub-guarantees/src/handler';
import type { PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import type { TaskQueue } from '65754f7/pubsub-guarantees/src/delay/task-queue';
export type RetryLaterOptions = Readonly<{
	clock: Clock;
	topic: string;
	maxAttempts?: number;
	inProgress?: Duration;
	payloads?: PayloadRoom;
	maxTaskBytes?: number;
}>;
export function retryLater(queue: TaskQueue, options: RetryLaterOptions): Middleware;
}
declare module '65754f7/pubsub-guarantees/src/delay/several-queues' {
import type { TaskQueue } from '65754f7/pubsub-guarantees/src/delay/task-queue';
export type NamedQueue = Readonly<{
	name: string;
	queue: TaskQueue;
}>;
export function severalQueues(queues: readonly NamedQueue[]): TaskQueue;
}
declare module '65754f7/pubsub-guarantees/src/delay/task-headers' {
export type TaskHeaders = Readonly<{
	etaMs?: number;
	retryCount?: number;
}>;
type Headers = Readonly<Record<string, string | readonly string[] | undefined>>;
export function taskHeaders(headers: Headers): TaskHeaders;
export {};
}
declare module '65754f7/pubsub-guarantees/src/delay/task-queue' {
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
declare module '65754f7/pubsub-guarantees/src/duration' {
export type Duration = `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`;
export function toMilliseconds(duration: string, name?: string): number;
}
declare module '65754f7/pubsub-guarantees/src/errors' {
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
export class ConfigError extends CodedError {
}
export const inProgressElsewhere: (message: string) => TransientError;
export const leaseLost: (message: string, cause?: unknown) => TransientError;
export const storeUnavailable: (message: string, cause?: unknown) => TransientError;
export function countsAsAttempt(error: unknown): boolean;
export function codeOf(error: unknown): string;
export function textOf(error: unknown): string;
export function stackOf(error: unknown): string | undefined;
export {};
}
declare module '65754f7/pubsub-guarantees/src/handler' {
import type { Log } from '65754f7/pubsub-guarantees/src/log';
import type { Message } from '65754f7/pubsub-guarantees/src/message';
import { type Outcome } from '65754f7/pubsub-guarantees/src/outcome';
export type Context = Readonly<{
	consumer: string;
	source: string;
	now(): number;
	deadline: number;
	signal: AbortSignal;
	log: Log;
	fencingToken?: string;
	possibleDuplicate?: boolean;
}>;
export type Handler = (message: Message, context: Context) => Promise<Outcome>;
export type Middleware = (next: Handler) => Handler;
export function compose(handler: Handler, middleware: readonly Middleware[]): Handler;
}
declare module '65754f7/pubsub-guarantees/src/local-clock' {
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
export type LocalClock = Clock & Readonly<{
	sync(): Promise<void>;
}>;
export type ReadClock = () => Promise<Readonly<{
	nowMs: number;
	frozen: boolean;
}>>;
export function localClock(controlUrl: string, real?: Clock): LocalClock;
export function clockFrom(environment: Readonly<Record<string, string | undefined>>): LocalClock;
export function followingClock(read: ReadClock, real: Clock): LocalClock;
}
declare module '65754f7/pubsub-guarantees/src/log' {
export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;
export type Log = Readonly<{
	debug?(message: string, fields?: LogFields): void;
	info(message: string, fields?: LogFields): void;
	warn(message: string, fields?: LogFields): void;
	error(message: string, fields?: LogFields): void;
}>;
export const silent: Log;
export type JsonLogOptions = Readonly<{
	project?: string;
	labels?: Readonly<Record<string, string>>;
	debug?: boolean;
}>;
export function jsonLog(write: (line: string) => void, options?: JsonLogOptions): Log;
export function withFields(log: Log, fields: LogFields): Log;
export function consoleLog(): Log;
}
declare module '65754f7/pubsub-guarantees/src/message' {
export type Attributes = Readonly<Record<string, string>>;
export type Message = Readonly<{
	id: string;
	data: Buffer;
	attributes: Attributes;
	orderingKey?: string;
	publishTime: Date;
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
export function checkTypes(message: OutgoingMessage): void;
export function checkOutgoing(message: OutgoingMessage, maxBytes?: number): void;
}
declare module '65754f7/pubsub-guarantees/src/order/counter-start' {
import { type KeyState } from '65754f7/pubsub-guarantees/src/order/key-state';
import type { Ports } from '65754f7/pubsub-guarantees/src/order/options';
import type { KeyRef } from '65754f7/pubsub-guarantees/src/order/order-store';
export type CounterStart = Readonly<{
	read(key: string): Promise<Readonly<{
		next: number;
		epoch: string;
	}> | undefined>;
}>;
export function firstState({ start, counter, maxAhead }: Ports, ref: KeyRef): Promise<KeyState>;
export const isOpening: ({ opening }: KeyState, number: number) => boolean;
export const hasNotBegun: (state: KeyState) => boolean;
}
declare module '65754f7/pubsub-guarantees/src/order/counter-store' {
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
declare module '65754f7/pubsub-guarantees/src/order/in-order' {
import type { Middleware } from '65754f7/pubsub-guarantees/src/handler';
import { type InOrderOptions } from '65754f7/pubsub-guarantees/src/order/options';
import type { OrderStore } from '65754f7/pubsub-guarantees/src/order/order-store';
export function inOrder(store: OrderStore, options: InOrderOptions): Middleware;
}
declare module '65754f7/pubsub-guarantees/src/order/memory' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type KeyState } from '65754f7/pubsub-guarantees/src/order/key-state';
import type { KeyRef, OrderStore } from '65754f7/pubsub-guarantees/src/order/order-store';
export type MemoryOrder = OrderStore & Readonly<{
	heldNumbers(ref: KeyRef): readonly number[];
	stateOf(ref: KeyRef): KeyState | undefined;
}>;
export function memoryOrder(options: Readonly<{
	clock: Clock;
	maxHeldBytes?: number;
}>): MemoryOrder;
}
declare module '65754f7/pubsub-guarantees/src/order/memory-counters' {
import { type CounterStore } from '65754f7/pubsub-guarantees/src/order/counter-store';
export function memoryCounters(): CounterStore;
}
declare module '65754f7/pubsub-guarantees/src/order/options' {
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import type { Middleware } from '65754f7/pubsub-guarantees/src/handler';
import type { GapRepair } from '65754f7/pubsub-guarantees/src/outbox/gap-repair';
import type { PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import type { CounterStart } from '65754f7/pubsub-guarantees/src/order/counter-start';
import type { OrderStore } from '65754f7/pubsub-guarantees/src/order/order-store';
export type GapOptions = Readonly<{
	timeout?: Duration;
	policy?: 'wait' | 'skip';
	repair?: GapRepair;
}>;
export type InOrderOptions = Readonly<{
	clock?: Clock;
	lease?: Duration;
	start?: number | CounterStart;
	maxAhead?: number;
	retryMin?: Duration;
	retryMax?: Duration;
	maxAttempts?: number;
	poison?: 'halt' | 'skip';
	deadLetters?: Middleware;
	payloads?: PayloadRoom;
	gaps?: GapOptions;
	maxRun?: number;
	wake?: (key: string, atMs: number) => void | Promise<void>;
	newId?: () => string;
}>;
export type Ports = Readonly<{
	store: OrderStore;
	clock: Clock;
	leaseMs: number;
	start: number;
	counter: CounterStart | undefined;
	maxAhead: number;
	retryMinMs: number;
	retryMaxMs: number;
	maxRun: number;
	maxAttempts: number;
	poison: 'halt' | 'skip';
	deadLetters: Middleware;
	gapTimeoutMs: number;
	gapPolicy: 'wait' | 'skip';
	repair: GapRepair | undefined;
	payloads: PayloadRoom | undefined;
	wake: (key: string, atMs: number) => void | Promise<void>;
	newId: () => string;
}>;
export function portsOf(store: OrderStore, options: InOrderOptions): Ports;
}
declare module '65754f7/pubsub-guarantees/src/order/order-store' {
import type { PayloadRef } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import type { KeyPatch, KeyState } from '65754f7/pubsub-guarantees/src/order/key-state';
export type KeyRef = Readonly<{
	consumer: string;
	key: string;
}>;
export type HeldMessage = Readonly<{
	number: number;
	hash: string;
	source: string;
	message: Uint8Array;
	payload?: PayloadRef;
}>;
type KeyView = Readonly<{
	state: KeyState | undefined;
	version: string | undefined;
	nowMs: number;
}>;
export type HeldQuery = Readonly<{
	numbers: readonly number[];
}> | Readonly<{
	from: number;
	limit: number;
}>;
export type Decision<Result> = Readonly<{
	result: Result;
	patch?: KeyPatch;
	create?: readonly HeldMessage[];
	remove?: readonly number[];
}>;
export type OrderStore = Readonly<{
	maxHeldBytes: number;
	read(ref: KeyRef): Promise<KeyView>;
	write(ref: KeyRef, expected: Readonly<{
		version: string | undefined;
		base: KeyState;
	}>, patch: KeyPatch, remove?: readonly number[]): Promise<string | undefined>;
	transact<Result>(ref: KeyRef, base: KeyState, query: HeldQuery, decide: (state: KeyState, held: readonly HeldMessage[], nowMs: number) => Decision<Result>): Promise<Result>;
	held(ref: KeyRef, from: number, limit: number): Promise<readonly HeldMessage[]>;
	ready(consumer: string, limit: number): Promise<readonly ReadyKey[]>;
	list(consumer: string, query: KeyQuery): Promise<KeyPage>;
	count(consumer: string, state: ListedState): Promise<number>;
	countHeld(ref: KeyRef): Promise<number>;
}>;
export type ListedState = 'any' | 'ready' | 'waiting' | 'halted';
export type KeyQuery = Readonly<{
	state: ListedState;
	forMs?: number;
	limit: number;
	after?: string;
}>;
export type KeyPage = Readonly<{
	keys: readonly ReadyKey[];
	next?: string;
}>;
export type ReadyKey = Readonly<{
	ref: KeyRef;
	state: KeyState;
	version: string;
	nowMs: number;
	error?: never;
}> | Readonly<{
	ref: KeyRef;
	error: unknown;
}>;
export {};
}
declare module '65754f7/pubsub-guarantees/src/order/orders' {
import { type Middleware } from '65754f7/pubsub-guarantees/src/handler';
import { type Log } from '65754f7/pubsub-guarantees/src/log';
import type { PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type StreamDetails, type StreamView } from '65754f7/pubsub-guarantees/src/order/orders-view';
import type { ListedState, OrderStore } from '65754f7/pubsub-guarantees/src/order/order-store';
export type OrdersOptions = Readonly<{
	consumer: string;
	deadLetters?: Middleware;
	start?: number;
	payloads?: PayloadRoom;
	clock?: Clock;
	log?: Log;
}>;
export type StreamPage = Readonly<{
	streams: readonly StreamView[];
	unreadable: readonly Readonly<{
		key: string;
		error: unknown;
	}>[];
	nextPageToken?: string;
}>;
export type StreamListOptions = Readonly<{
	state?: ListedState;
	pageSize?: number;
	pageToken?: string;
}>;
export type Orders = Readonly<{
	inspect(key: string): Promise<StreamDetails | undefined>;
	list(options?: StreamListOptions): Promise<StreamPage>;
	resume(key: string): Promise<boolean>;
	skip(key: string, number: number): Promise<boolean>;
}>;
export function orders(store: OrderStore, options: OrdersOptions): Orders;
}
declare module '65754f7/pubsub-guarantees/src/order/orders-view' {
import type { Gap } from '65754f7/pubsub-guarantees/src/order/giving-up';
import { type KeyState } from '65754f7/pubsub-guarantees/src/order/key-state';
import type { HeldMessage } from '65754f7/pubsub-guarantees/src/order/order-store';
export type StreamState = 'halted' | 'running' | 'stalled' | 'retrying' | 'ready' | 'waiting' | 'idle';
export type StreamView = Readonly<{
	key: string;
	state: StreamState;
	last: number;
	next: number;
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
	held: number;
	firstHeld?: number;
	gap?: Gap;
	leaseOwner?: string;
}>;
export function streamView(key: string, state: KeyState, nowMs: number): StreamView;
export function streamDetails(view: StreamView, state: KeyState, held: number, first: HeldMessage | undefined): StreamDetails;
}
declare module '65754f7/pubsub-guarantees/src/order/sequencer' {
import { type OutgoingMessage } from '65754f7/pubsub-guarantees/src/message';
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
import type { CounterStore } from '65754f7/pubsub-guarantees/src/order/counter-store';
export type SequencerOptions = Readonly<{
	tries?: number;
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
declare module '65754f7/pubsub-guarantees/src/order/sweep' {
import type { Context, Handler } from '65754f7/pubsub-guarantees/src/handler';
import { type InOrderOptions } from '65754f7/pubsub-guarantees/src/order/options';
import type { OrderStore } from '65754f7/pubsub-guarantees/src/order/order-store';
export type SweepResult = Readonly<{
	ready: number;
	taken: number;
	drained: number;
	failed: number;
	repaired: number;
	skipped: number;
}>;
export type SweepContext = Omit<Context, 'source' | 'fencingToken' | 'possibleDuplicate'>;
export function sweepOrder(store: OrderStore, options: InOrderOptions, next: Handler): (context: SweepContext) => Promise<SweepResult>;
}
declare module '65754f7/pubsub-guarantees/src/order/wake' {
import type { Handler } from '65754f7/pubsub-guarantees/src/handler';
import { type InOrderOptions } from '65754f7/pubsub-guarantees/src/order/options';
import type { OrderStore } from '65754f7/pubsub-guarantees/src/order/order-store';
import type { SweepContext } from '65754f7/pubsub-guarantees/src/order/sweep';
export type Woken = Readonly<{
	kind: 'taken' | 'left' | 'unknown';
	drained: number;
	repaired: number;
	skipped: number;
}>;
export function wakeOrder(store: OrderStore, options: InOrderOptions, next: Handler): (key: string, context: SweepContext) => Promise<Woken>;
}
declare module '65754f7/pubsub-guarantees/src/order/wake-tasks' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { TaskQueue } from '65754f7/pubsub-guarantees/src/delay/task-queue';
import type { Log } from '65754f7/pubsub-guarantees/src/log';
export type WakeTasksOptions = Readonly<{
	consumer: string;
	clock: Clock;
	log: Log;
}>;
export type WakeTasks = Readonly<{
	wake(key: string, atMs: number): Promise<void>;
	settled(): Promise<void>;
}>;
export type WakeCall = Readonly<{
	consumer: string;
	key: string;
}>;
export function wakeTasks(queue: TaskQueue, { consumer, clock, log }: WakeTasksOptions): WakeTasks;
export function readWake(body: Uint8Array): WakeCall;
}
declare module '65754f7/pubsub-guarantees/src/outbox/gap-repair' {
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
import type { RelayStore } from '65754f7/pubsub-guarantees/src/outbox/outbox-store';
import { type RelayOptions } from '65754f7/pubsub-guarantees/src/outbox/relay';
export type GapRepair = Readonly<{
	republish(key: string, range: Readonly<{
		from: number;
		to: number;
	}>): Promise<readonly number[]>;
}>;
export function gapRepair(store: RelayStore, publisher: Publisher, options?: RelayOptions): GapRepair;
}
declare module '65754f7/pubsub-guarantees/src/outbox/memory' {
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type MemoryRow, type Table } from '65754f7/pubsub-guarantees/src/outbox/memory-table';
import type { OutboxStore } from '65754f7/pubsub-guarantees/src/outbox/outbox-store';
export type MemoryOutboxTransaction = Readonly<{
	get(id: string): Promise<unknown>;
	set(id: string, value: unknown): void;
}>;
export type MemoryOutbox = OutboxStore<MemoryOutboxTransaction> & Readonly<{
	transact<Result>(work: (transaction: MemoryOutboxTransaction) => Promise<Result>): Promise<Result>;
	peek(id: string): unknown;
	rows(): readonly MemoryRow[];
}>;
export type Network = <Value>(request: string, send: () => Promise<Value>) => Promise<Value>;
export type MemoryOutboxOptions = Readonly<{
	clock: Clock;
	network?: Network;
	maxAttempts?: number;
	stamp?: () => number;
	table?: Table;
}>;
export function memoryOutbox(options: MemoryOutboxOptions): MemoryOutbox;
}
declare module '65754f7/pubsub-guarantees/src/outbox/outbox' {
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type OutgoingMessage } from '65754f7/pubsub-guarantees/src/message';
import type { PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import type { OutboxWriter } from '65754f7/pubsub-guarantees/src/outbox/outbox-store';
import type { Relay } from '65754f7/pubsub-guarantees/src/outbox/relay';
export type OutboxOptions = Readonly<{
	relay?: Relay;
	payloads?: PayloadRoom;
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
export function outbox<Tx extends object>(writer: OutboxWriter<Tx>, options?: OutboxOptions): Outbox<Tx>;
}
declare module '65754f7/pubsub-guarantees/src/outbox/outbox-store' {
import type { TransientError } from '65754f7/pubsub-guarantees/src/errors';
import type { Place, Row, StreamRef } from '65754f7/pubsub-guarantees/src/outbox/rows';
export type Head = Readonly<{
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
	readSlot(transaction: Tx, firstRow: string, key: string | undefined): Promise<Readonly<{
		committed?: Written;
		head?: Head;
	}>>;
	writeSlot(transaction: Tx, slot: SlotWrite): void;
}>;
type SlotWrite = Readonly<{
	rows: readonly Row[];
	head?: Head & Readonly<{
		key: string;
		isNew: boolean;
	}>;
	lease?: Readonly<{
		owner: string;
		leaseMs: number;
	}>;
}>;
export type Halt = Readonly<{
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
	halted: Halt | undefined;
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
	createdMs: number;
	problem?: TransientError;
}>;
export type PendingRow = Readonly<{
	id: string;
	createdMs: number;
	place?: Place;
	problem?: TransientError;
}>;
type PendingPage = Readonly<{
	rows: readonly PendingRow[];
	next?: string;
	readMs: number;
}>;
type ClaimedRow = Readonly<{
	row: Row;
	version: string;
	attempts: number;
	createdMs: number;
	nowMs: number;
}>;
export type RelayStore = Readonly<{
	readStream(ref: StreamRef): Promise<StreamView>;
	writeStream(ref: StreamRef, version: string | undefined, state: StreamWrite, sent: readonly string[]): Promise<string | undefined>;
	after(ref: StreamRef, number: number, limit: number): Promise<readonly StreamRow[]>;
	streamOf(key: string): Promise<StreamRef | undefined>;
	bound(): Promise<number>;
	raiseBound(boundMs: number): Promise<void>;
	pending(fromMs: number, after: string | undefined, limit: number): Promise<PendingPage>;
	look(id: string): Promise<Readonly<{
		createdMs: number;
		nowMs: number;
	}> | undefined>;
	claim(id: string, owner: string, leaseMs: number): Promise<ClaimedRow | undefined>;
	markSent(ids: readonly string[]): Promise<void>;
	putOff(id: string, version: string, how: Readonly<{
		attempts: number;
		nextTryMs: number;
	}> | Readonly<{
		code: string;
		text: string;
	}>): Promise<void>;
	troubled(limit: number): Promise<Troubled>;
	reopen(id: string): Promise<boolean>;
}>;
export type Troubled = Readonly<{
	streams: readonly Readonly<{
		ref: StreamRef;
		halted: Halt;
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
declare module '65754f7/pubsub-guarantees/src/outbox/pass' {
import { type PassContext } from '65754f7/pubsub-guarantees/src/outbox/pass-work';
import type { DrainPorts } from '65754f7/pubsub-guarantees/src/outbox/stream-lease';
export type PassResult = Readonly<{
	pending: number;
	published: number;
	failed: number;
	halted: number;
	isWhole: boolean;
}>;
export function passOver(ports: DrainPorts, context: PassContext): Promise<PassResult>;
}
declare module '65754f7/pubsub-guarantees/src/outbox/pass-work' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { Log } from '65754f7/pubsub-guarantees/src/log';
export type PassContext = Readonly<{
	signal: AbortSignal;
	deadline?: number;
}>;
export function inParallel(jobs: readonly ((() => Promise<unknown>) | undefined)[], isOver: () => boolean): Promise<void>;
export function within<Result>(clock: Clock, { signal, deadline }: PassContext, limitMs: number, work: (limited: AbortSignal) => Promise<Result>): Promise<Result>;
export function tried<Result>(log: Log, fields: Readonly<Record<string, string>>, failed: () => void, work: () => Promise<Result>): Promise<Result | undefined>;
}
declare module '65754f7/pubsub-guarantees/src/outbox/relay' {
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import { type Log } from '65754f7/pubsub-guarantees/src/log';
import type { OutboxRows } from '65754f7/pubsub-guarantees/src/dedup/inbox-store';
import type { PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
import type { RelayStore, Troubled } from '65754f7/pubsub-guarantees/src/outbox/outbox-store';
import { type PassResult } from '65754f7/pubsub-guarantees/src/outbox/pass';
import { type PassContext } from '65754f7/pubsub-guarantees/src/outbox/pass-work';
import type { Row, StreamRef } from '65754f7/pubsub-guarantees/src/outbox/rows';
import type { DrainPorts } from '65754f7/pubsub-guarantees/src/outbox/stream-lease';
export type RelayOptions = Readonly<{
	clock?: Clock;
	log?: Log;
	payloads?: PayloadRoom;
	lease?: Duration;
	publishTimeout?: Duration;
	retryMin?: Duration;
	retryMax?: Duration;
	interval?: Duration;
	pageSize?: number;
	inbox?: Readonly<{
		rows: OutboxRows;
	}>;
	newId?: () => string;
}>;
export type Relay = Readonly<{
	flush(ref: StreamRef, upTo: number): Promise<void>;
	publishRows(rows: readonly Row[]): Promise<void>;
	flushRows(ids: readonly string[]): Promise<void>;
	pass(context: PassContext): Promise<PassResult>;
	run(signal: AbortSignal): Promise<void>;
	troubled(limit?: number): Promise<Troubled>;
	resume(stream: string | StreamRef): Promise<boolean>;
	skip(stream: string | StreamRef, number?: number): Promise<number | undefined>;
	reopen(id: string): Promise<boolean>;
}>;
export function relay(store: RelayStore, publisher: Publisher, options?: RelayOptions): Relay;
export function portsOf(store: RelayStore, publisher: Publisher, options: RelayOptions): DrainPorts;
}
declare module '65754f7/pubsub-guarantees/src/outbox/sender' {
import { type OutgoingMessage } from '65754f7/pubsub-guarantees/src/message';
import { type OutboxOptions } from '65754f7/pubsub-guarantees/src/outbox/outbox';
import type { OutboxWriter } from '65754f7/pubsub-guarantees/src/outbox/outbox-store';
export type Transact<Tx> = <Result>(work: (transaction: Tx) => Promise<Result>) => Promise<Result>;
export type OutboxSender = Readonly<{
	send(sequenceKey: string, ...messages: readonly OutgoingMessage[]): Promise<readonly number[]>;
}>;
export function outboxSender<Tx extends object>(writer: OutboxWriter<Tx>, transact: Transact<Tx>, options?: OutboxOptions): OutboxSender;
}
declare module '65754f7/pubsub-guarantees/src/outcome' {
import type { Duration } from '65754f7/pubsub-guarantees/src/duration';
import type { OutgoingMessage } from '65754f7/pubsub-guarantees/src/message';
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
export const ack: (reason?: AckReason, publish?: readonly OutgoingMessage[]) => Outcome;
export const retry: (error: unknown, after?: Duration) => Outcome;
export const deadLetter: (error: unknown) => Outcome;
export const outcomeOf: (error: unknown) => Outcome;
export const isOutcome: (value: unknown) => value is Outcome;
}
declare module '65754f7/pubsub-guarantees/src/payload/lazy-payloads' {
import type { PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
export function lazyPayloads(load: () => Promise<PayloadRoom>): PayloadRoom;
}
declare module '65754f7/pubsub-guarantees/src/payload/payload-room' {
export type PayloadRef = Readonly<{
	id: string;
	bytes: number;
	digest: string;
}>;
export type PayloadSweep = Readonly<{
	removed: number;
	failed: number;
}>;
export type PayloadRoom = Readonly<{
	put(owner: string, content: Uint8Array, neededAtMs: number): Promise<PayloadRef>;
	get(ref: PayloadRef): Promise<Uint8Array>;
	done(ref: PayloadRef): Promise<void>;
	sweep(signal: AbortSignal): Promise<PayloadSweep>;
}>;
export const KEEP_MS: number;
export const GRACE_MS = 86400000;
export const UNFINISHED_MS = 86400000;
export const REPEAT_MARGIN_MS = 86400000;
export function payloadRef(owner: string, content: Uint8Array): PayloadRef;
export const keepUntil: (neededAtMs: number, nowMs: number) => number;
}
declare module '65754f7/pubsub-guarantees/src/publish/compose-message' {
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import { type Attributes, type OutgoingMessage } from '65754f7/pubsub-guarantees/src/message';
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
	now?: () => number;
	maxBytes?: number;
}>;
export function outgoing(topic: string, parts: MessageParts, options?: ComposeOptions): OutgoingMessage;
}
declare module '65754f7/pubsub-guarantees/src/publish/forward' {
import type { Handler } from '65754f7/pubsub-guarantees/src/handler';
export type ForwardOptions = Readonly<{
	maxBytes?: number;
}>;
export function forward(topic: string, options?: ForwardOptions): Handler;
}
declare module '65754f7/pubsub-guarantees/src/publish/publisher' {
import type { OutgoingMessage } from '65754f7/pubsub-guarantees/src/message';
export type Publisher = Readonly<{
	publish(message: OutgoingMessage): Promise<string>;
}>;
}
declare module '65754f7/pubsub-guarantees/src/publish/publishing' {
import type { Middleware } from '65754f7/pubsub-guarantees/src/handler';
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
export type PublishingOptions = Readonly<{
	maxBytes?: number;
}>;
export function publishing(publisher: Publisher, options?: PublishingOptions): Middleware;
}
declare module '65754f7/pubsub-guarantees/src/receive/deliver' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import { type Handler } from '65754f7/pubsub-guarantees/src/handler';
import type { Log } from '65754f7/pubsub-guarantees/src/log';
import type { Message } from '65754f7/pubsub-guarantees/src/message';
import { type Outcome } from '65754f7/pubsub-guarantees/src/outcome';
export type DeliverOptions = Readonly<{
	consumer: string;
	source?: string;
	clock: Clock;
	log: Log;
	timeout: Duration;
	stop?: AbortSignal;
	report?: (outcome: Outcome, log: Log) => void;
}>;
export function deliver(handler: Handler, message: Message, options: DeliverOptions): Promise<Outcome>;
export function outcomeFields(message: Message, outcome: Outcome): Record<string, string>;
export function logOutcome(message: Message, outcome: Outcome, log: Log): void;
}
declare module '65754f7/pubsub-guarantees/src/receive/http-door' {
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { Handler } from '65754f7/pubsub-guarantees/src/handler';
import type { Log } from '65754f7/pubsub-guarantees/src/log';
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
import { type HttpRequest } from '65754f7/pubsub-guarantees/src/receive/http-request';
export type { HttpRequest } from '65754f7/pubsub-guarantees/src/receive/http-request';
export type HttpResponse = Readonly<{
	status: number;
	body: string;
}>;
export type HttpDoorOptions = Readonly<{
	consumer: string;
	source?: string;
	clock: Clock;
	log: Log;
	timeout: Duration;
	deadLetters?: Readonly<{
		publisher: Publisher;
		topic: string;
	}>;
}>;
export function httpDoor(handler: Handler, options: HttpDoorOptions): (request: HttpRequest) => Promise<HttpResponse>;
}
declare module '65754f7/pubsub-guarantees/src/receive/settle' {
import type { Outcome } from '65754f7/pubsub-guarantees/src/outcome';
export function settle(outcome: Outcome): 'ack' | 'nack';
export function isPublished({ publish }: Outcome & {
	kind: 'ack';
}): boolean;
}
declare module '65754f7/pubsub-guarantees/src/schedules/entry' {
import type { Delayed } from '65754f7/pubsub-guarantees/src/delay/task-body';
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
	instantMs?: number;
	delayed?: Delayed;
	firing?: Run;
	underWay?: readonly Run[];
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
export const isUnderWay: (entry: Entry | undefined, nowMs: number) => boolean;
export function runsLeftBy(entry: Entry, nowMs: number): readonly Run[];
export function sweepAtMs(entry: Entry, times: LedgerTimes): number | undefined;
export const expiresAtMs: (entry: Entry, { endedRetentionMs }: LedgerTimes) => number | undefined;
}
declare module '65754f7/pubsub-guarantees/src/schedules/lazy-ledger' {
import { type Ledger } from '65754f7/pubsub-guarantees/src/schedules/ledger';
export function lazyLedger(load: () => Promise<Ledger>, times?: Readonly<{
	firingLeaseMs: number;
	unscheduledGraceMs: number;
	lostGraceMs: number;
	endedRetentionMs: number;
}>): Ledger;
}
declare module '65754f7/pubsub-guarantees/src/schedules/ledger' {
import type { Decision, Rule } from '65754f7/pubsub-guarantees/src/schedules/decide';
import type { Entry, LedgerTimes } from '65754f7/pubsub-guarantees/src/schedules/entry';
export type Found = Readonly<{
	entry: Entry | undefined;
	nowMs: number;
}>;
export type DueEntry = Readonly<{
	id: string;
}> & (Readonly<{
	entry: Entry;
}> | Readonly<{
	error: unknown;
}>);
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
	due(consumer: string, limit: number, after?: string): Promise<Page<DueEntry>>;
	pending(consumer: string): Promise<number>;
	list(query: ListQuery): Promise<Page<Entry>>;
}>;
export type TransactionalLedger<Transaction> = Ledger & Readonly<{
	readIn(transaction: Transaction, id: string): Promise<Found>;
	writeIn(transaction: Transaction, id: string, entry: Entry): void;
}>;
export const LEDGER_TIMES: LedgerTimes;
}
declare module '65754f7/pubsub-guarantees/src/payload/memory' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
export type MemoryPayloads = PayloadRoom & Readonly<{
	stored(): number;
	storedBytes(): number;
	calls(): number;
	failOn(call: number, how: 'refused' | 'reply lost'): void;
}>;
export function memoryPayloads(options: Readonly<{
	clock: Clock;
}>): MemoryPayloads;
}
declare module '65754f7/pubsub-guarantees/src/delay/memory' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { Task, TaskQueue } from '65754f7/pubsub-guarantees/src/delay/task-queue';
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
export function memoryTasks(options: Readonly<{
	clock: Clock;
}>): MemoryTasks;
export {};
}
declare module '65754f7/pubsub-guarantees/src/schedules/memory' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Entry, type LedgerTimes } from '65754f7/pubsub-guarantees/src/schedules/entry';
import { type TransactionalLedger } from '65754f7/pubsub-guarantees/src/schedules/ledger';
type MemoryLedgerTransaction = Readonly<{
	reads: Map<string, number>;
	writes: Map<string, Entry>;
}>;
export type MemoryLedger = TransactionalLedger<MemoryLedgerTransaction> & Readonly<{
	transact<Result>(work: (transaction: MemoryLedgerTransaction) => Promise<Result>): Promise<Result>;
	entries(): ReadonlyMap<string, Entry>;
}>;
export type MemoryLedgerOptions = Readonly<{
	clock: Clock;
	times?: Partial<LedgerTimes>;
}>;
export function memoryLedger({ clock, times: given }: MemoryLedgerOptions): MemoryLedger;
export {};
}
declare module '65754f7/pubsub-guarantees/src/schedules/schedules' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { TaskQueue } from '65754f7/pubsub-guarantees/src/delay/task-queue';
import type { PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import { type MessageParts } from '65754f7/pubsub-guarantees/src/publish/compose-message';
import { type Answered } from '65754f7/pubsub-guarantees/src/schedules/decide';
import type { TransactionalLedger } from '65754f7/pubsub-guarantees/src/schedules/ledger';
import { type ListOptions, type ScheduleList, type ScheduleView } from '65754f7/pubsub-guarantees/src/schedules/views';
export type SchedulesOptions = Readonly<{
	clock: Clock;
	consumer: string;
	source: string;
	topic: string;
	maxTaskBytes?: number;
	payloads?: PayloadRoom;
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
	list(options?: ListOptions): Promise<ScheduleList>;
}>;
export function schedules<Transaction extends object>(ledger: TransactionalLedger<Transaction>, queue: TaskQueue, options: SchedulesOptions): Schedules<Transaction>;
}
declare module '65754f7/pubsub-guarantees/src/schedules/views' {
import { type Entry, type EntryState } from '65754f7/pubsub-guarantees/src/schedules/entry';
import type { Ledger } from '65754f7/pubsub-guarantees/src/schedules/ledger';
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
declare module '65754f7/pubsub-guarantees/src/schedules/sweep' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { TaskQueue } from '65754f7/pubsub-guarantees/src/delay/task-queue';
import type { SweepContext } from '65754f7/pubsub-guarantees/src/order/sweep';
import type { Ledger } from '65754f7/pubsub-guarantees/src/schedules/ledger';
export type ScheduleSweep = Readonly<{
	due: number;
	recovered: number;
	failed: number;
}>;
export function sweepSchedules(ledger: Ledger, queue: TaskQueue, { clock }: Readonly<{
	clock: Clock;
}>): (context: SweepContext) => Promise<ScheduleSweep>;
}
declare module '65754f7/pubsub-guarantees/src/stored-message' {
import type { Message } from '65754f7/pubsub-guarantees/src/message';
export function encodeMessage(message: Message): Buffer;
export function decodeMessage(bytes: Uint8Array): Message;
}
declare module '65754f7/pubsub-guarantees/src/dedup/firestore-inbox' {
import { type Firestore, type Transaction } from '@google-cloud/firestore';
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
import type { InboxStore } from '65754f7/pubsub-guarantees/src/dedup/inbox-store';
export type FirestoreInboxOptions = Readonly<{
	collection?: string;
	outbox?: string;
	timeout?: Duration;
	transactionTime?: Duration;
	maxAttempts?: number;
	clock?: Clock;
}>;
export function firestoreInbox(firestore: Firestore, options?: FirestoreInboxOptions): InboxStore<Transaction>;
}
declare module '65754f7/pubsub-guarantees/src/order/firestore-call' {
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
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
export function boundedCalls(options: CallOptions): Calls;
export function isRefused(error: unknown): boolean;
export const isContention: (error: unknown) => boolean;
}
declare module '65754f7/pubsub-guarantees/src/order/firestore-counter-start' {
import type { Firestore } from '@google-cloud/firestore';
import type { CounterStart } from '65754f7/pubsub-guarantees/src/order/counter-start';
import { type FirestoreCountersOptions } from '65754f7/pubsub-guarantees/src/order/firestore-counters';
export function firestoreCounterStart(firestore: Firestore, options?: FirestoreCountersOptions): CounterStart;
}
declare module '65754f7/pubsub-guarantees/src/order/firestore-counters' {
import type { DocumentReference, Firestore } from '@google-cloud/firestore';
import { type Counter, type CounterStore } from '65754f7/pubsub-guarantees/src/order/counter-store';
import { type CallOptions } from '65754f7/pubsub-guarantees/src/order/firestore-call';
export type FirestoreCountersOptions = CallOptions & Readonly<{
	collection?: string;
	scope?: string;
}>;
export function counterDocuments(firestore: Firestore, options: Pick<FirestoreCountersOptions, 'collection' | 'scope'>): (key: string) => DocumentReference;
export function firestoreCounters(firestore: Firestore, options?: FirestoreCountersOptions): CounterStore;
export function counterOf(data: Readonly<Record<string, unknown>> | undefined, path: string): Counter | undefined;
}
declare module '65754f7/pubsub-guarantees/src/receive/pubsub-windows' {
import type { PubSub } from '@google-cloud/pubsub';
import { type Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { SubscriptionWindows } from '65754f7/pubsub-guarantees/src/dedup/windows';
import { type Duration } from '65754f7/pubsub-guarantees/src/duration';
export function subscriptionWindows(client: PubSub, subscription: string, { timeout, clock }?: Readonly<{
	timeout?: Duration;
	clock?: Clock;
}>): Promise<SubscriptionWindows | undefined>;
}
declare module '65754f7/pubsub-guarantees/src/testing/memory-publisher' {
import { type OutgoingMessage } from '65754f7/pubsub-guarantees/src/message';
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
export type MemoryPublisher = Publisher & Readonly<{
	published: readonly OutgoingMessage[];
	failOn(call: number, how: 'refused' | 'reply lost'): void;
}>;
export function memoryPublisher(): MemoryPublisher;
}
declare module '65754f7/pubsub-guarantees/src/testing/virtual-clock' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
export type VirtualClock = Clock & Readonly<{
	advance(milliseconds: number): Promise<void>;
	runToIdle(limitMs?: number): Promise<void>;
	until<Value>(done: Promise<Value>, limitMs?: number): Promise<Value>;
	pending(): number;
}>;
export function virtualClock(startMs?: number): VirtualClock;
}
declare module '65754f7/pubsub-guarantees/src/dedup/document-inbox' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import { type ClaimDocuments } from '65754f7/pubsub-guarantees/src/dedup/document-claims';
import type { InboxStore } from '65754f7/pubsub-guarantees/src/dedup/inbox-store';
export type InboxDocuments<Tx> = ClaimDocuments & Pick<InboxStore<Tx>, 'transactionMs' | 'maxMessageBytes' | 'rows' | 'transact'>;
export function documentInbox<Tx>(documents: InboxDocuments<Tx>, clock: Clock, timeoutMs: number): InboxStore<Tx>;
}
declare module '65754f7/pubsub-guarantees/src/dedup/claiming' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { Context, Handler } from '65754f7/pubsub-guarantees/src/handler';
import type { Message } from '65754f7/pubsub-guarantees/src/message';
import { type Outcome } from '65754f7/pubsub-guarantees/src/outcome';
import type { ClaimAnswer, ClaimStore } from '65754f7/pubsub-guarantees/src/dedup/claim-store';
import { type Identity } from '65754f7/pubsub-guarantees/src/dedup/identity';
import { type DedupSettings } from '65754f7/pubsub-guarantees/src/dedup/settings';
export type Received = Readonly<{
	message: Message;
	context: Context;
	identity: Identity;
}>;
export type Claimed = Extract<ClaimAnswer, {
	kind: 'claimed';
}>;
export type Steps = Readonly<{
	claimed(received: Received, answer: Claimed, sentAt: number): Promise<Outcome>;
	duplicate(received: Received): Promise<Outcome> | Outcome;
	unguarded(received: Received, reason: string, event: string): Promise<Outcome> | Outcome;
}>;
export function claiming(store: ClaimStore, clock: Clock, settings: DedupSettings, steps: Steps): Handler;
}
declare module '65754f7/pubsub-guarantees/src/dedup/document-claims' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { ClaimRequest, ClaimStore } from '65754f7/pubsub-guarantees/src/dedup/claim-store';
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
	kind: 'foreign';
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
declare module '65754f7/pubsub-guarantees/src/delay/task-answer' {
import type { Log } from '65754f7/pubsub-guarantees/src/log';
import type { Outcome } from '65754f7/pubsub-guarantees/src/outcome';
export type TaskAnswer = Readonly<{
	status: 200 | 204 | 403 | 503;
}>;
export const NOT_ALLOWED = "TOPIC_NOT_ALLOWED";
export function report(outcome: Outcome, log: Log): void;
export function answer(outcome: Outcome): TaskAnswer;
}
declare module '65754f7/pubsub-guarantees/src/order/key-state' {
import { type Range } from '65754f7/pubsub-guarantees/src/order/skipped-ranges';
export type KeyState = Readonly<{
	last: number;
	epoch: string | null;
	lease: Readonly<{
		owner: string;
		untilMs: number;
	}> | null;
	attempts: number;
	nextTryAt: number;
	waitingSince: number | null;
	gapAt: number | null;
	repairedAt: number | null;
	readyAt: number | null;
	run: Run | null;
	halted: Halt | null;
	skipped: readonly Range[];
	ring: readonly string[];
	opening?: number;
}>;
export type Run = Readonly<{
	number: number;
	hash: string;
	behind?: string;
}>;
export type Halt = Readonly<{
	code: string;
	text: string;
	atMs: number;
}>;
export type KeyPatch = Readonly<Partial<Omit<KeyState, 'lease'>> & {
	lease?: Readonly<{
		owner: string;
		lengthMs: number;
	}> | null;
}>;
export const freshKey: (start: number) => KeyState;
export function patched(state: KeyState, patch: KeyPatch, nowMs: number): KeyState;
export function progress(state: KeyState, hashes: readonly string[]): KeyPatch;
export function startedRun({ run }: KeyState, number: number, hashes: readonly string[]): Run;
export const runHash: ({ run }: KeyState, number: number) => string | undefined;
export const NO_GAP: {
	readonly waitingSince: null;
	readonly gapAt: null;
	readonly repairedAt: null;
};
export function givingUp(state: KeyState, to: number): KeyPatch;
export function doneHash(state: KeyState, number: number): string | undefined;
export const isSkipped: (state: KeyState, number: number) => boolean;
export const hasLiveLease: (state: KeyState, nowMs: number) => boolean;
export const isEmpty: (state: KeyState) => boolean;
export const isIdle: (state: KeyState) => boolean;
}
declare module '65754f7/pubsub-guarantees/src/order/giving-up' {
import { type KeyState } from '65754f7/pubsub-guarantees/src/order/key-state';
import type { Decision, HeldMessage } from '65754f7/pubsub-guarantees/src/order/order-store';
type Decide<Result> = (state: KeyState, held: readonly HeldMessage[], nowMs: number) => Decision<Result>;
export type Gap = Readonly<{
	from: number;
	to: number;
}>;
export function gapOf(state: KeyState, first: HeldMessage | undefined): Gap | undefined;
export const mayRepair: (state: KeyState, timeoutMs: number, nowMs: number) => boolean;
export function skippingGap(timeoutMs: number, missing: Gap): Decide<Gap | undefined>;
export function markingRepair(missing: Gap): Decide<boolean>;
export type Resumed = 'resumed' | 'not halted' | 'unknown';
export function resuming(known: boolean): Decide<Resumed>;
export type Skipped = Readonly<{
	kind: 'skipped';
	from: number;
	to: number;
}> | Readonly<{
	kind: 'passed';
}> | Readonly<{
	kind: 'busy';
}> | Readonly<{
	kind: 'held';
	number: number;
}> | Readonly<{
	kind: 'poison';
	held: HeldMessage;
	halted: NonNullable<KeyState['halted']>;
}>;
export function skipping(number: number, buried: HeldMessage | undefined): Decide<Skipped>;
export {};
}
declare module '65754f7/pubsub-guarantees/src/outbox/memory-table' {
import type { Row } from '65754f7/pubsub-guarantees/src/outbox/rows';
export type MemoryRow = Readonly<{
	row: Row;
	count: number;
	state: 'pending' | 'sent' | 'failed';
	createdMs: number;
	owner: string | undefined;
	untilMs: number;
	attempts: number;
	nextTryMs: number;
	failure?: Readonly<{
		code: string;
		text: string;
	}>;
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
}
declare module '65754f7/pubsub-guarantees/src/outbox/rows' {
import { type OutgoingMessage } from '65754f7/pubsub-guarantees/src/message';
import type { PayloadRef } from '65754f7/pubsub-guarantees/src/payload/payload-room';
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
}>;
export type RowLimits = Readonly<{
	maxMessageBytes: number;
	maxBytes: number;
	nowMs: number;
}>;
export function rowOf(id: string, message: OutgoingMessage, limits: RowLimits, place?: Place, payload?: PayloadRef): Row;
export function outgoingOf({ topic, message }: Row): OutgoingMessage;
}
declare module '65754f7/pubsub-guarantees/src/outbox/stream-lease' {
import type { Clock } from '65754f7/pubsub-guarantees/src/clock';
import type { Log } from '65754f7/pubsub-guarantees/src/log';
import type { PayloadRoom } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import type { Publisher } from '65754f7/pubsub-guarantees/src/publish/publisher';
import { type Pauses, type Standing } from '65754f7/pubsub-guarantees/src/outbox/decide';
import type { RelayStore, StreamState, StreamWrite } from '65754f7/pubsub-guarantees/src/outbox/outbox-store';
import type { StreamRef } from '65754f7/pubsub-guarantees/src/outbox/rows';
export type DrainPorts = Pauses & Readonly<{
	store: RelayStore;
	publisher: Publisher;
	payloads: PayloadRoom | undefined;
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
	deadline: number;
	storeOffsetMs: number;
};
export type NotTaken = Readonly<{
	kind: Exclude<Standing, 'free'>;
	sent: number;
}>;
export function take({ store, clock, leaseMs, newId }: DrainPorts, ref: StreamRef): Promise<Held | NotTaken>;
export function commit({ store, clock, leaseMs }: DrainPorts, ref: StreamRef, held: Held, write: StreamWrite, ids: readonly string[]): Promise<boolean>;
}
declare module '65754f7/pubsub-guarantees/src/receive/http-request' {
export type HttpRequest = Readonly<{
	method: string;
	headers: Readonly<Record<string, string | readonly string[] | undefined>>;
	rawBody: Uint8Array;
}>;
export type Headers = ReadonlyMap<string, string>;
export function headersOf(request: HttpRequest): Headers;
export const mediaType: (headers: Headers) => string;
}
declare module '65754f7/pubsub-guarantees/src/delay/task-body' {
import { type Message } from '65754f7/pubsub-guarantees/src/message';
import type { PayloadRef } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import type { Task } from '65754f7/pubsub-guarantees/src/delay/task-queue';
export type Delayed = Readonly<{
	key: string;
	topic: string;
	instantMs: number;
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
declare module '65754f7/pubsub-guarantees/src/schedules/decide' {
import type { Delayed } from '65754f7/pubsub-guarantees/src/delay/task-body';
import type { PayloadRef } from '65754f7/pubsub-guarantees/src/payload/payload-room';
import { type Entry, type LedgerTimes, type ScheduleRef, type Version } from '65754f7/pubsub-guarantees/src/schedules/entry';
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
export const cancelByMessage: (asked: Writer & Readonly<{
	generation: string;
}>) => Rule<'cancelled' | 'tooLate' | 'stale'>;
export type Answered<Done extends string> = Done | 'tooLate' | 'superseded';
export const putByProgram: (asked: NewSchedule) => Rule<Answered<'scheduled'>>;
export const cancelByProgram: (asked: Writer & Readonly<{
	generation: string;
}>) => Rule<Answered<'cancelled'>>;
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
export const recover: (times: LedgerTimes) => Rule<Readonly<{
	kind: 'enqueue';
	entry: Entry;
}> | 'movedOn'>;
export {};
}
declare module '65754f7/pubsub-guarantees/src/dedup/identity' {
import type { Context } from '65754f7/pubsub-guarantees/src/handler';
import type { Message } from '65754f7/pubsub-guarantees/src/message';
export type Identity = Readonly<{
	key: string;
	fingerprint: string;
	name: string;
}>;
export function identify(message: Message, context: Pick<Context, 'consumer' | 'source'>): Identity;
}
declare module '65754f7/pubsub-guarantees/src/order/skipped-ranges' {
export type Range = Readonly<{
	from: number;
	to: number;
}>;
export const MAX_RANGES = 100;
export function addRange(ranges: readonly Range[], range: Range): readonly Range[];
}
declare module '65754f7/pubsub-guarantees/src/outbox/decide' {
import type { Halt, StreamRow, StreamState, StreamView, StreamWrite } from '65754f7/pubsub-guarantees/src/outbox/outbox-store';
export const UNKNOWN: StreamState;
export type Standing = 'free' | 'busy' | 'waiting' | 'halted';
export function standing({ state, nowMs }: StreamView): Standing;
export function next({ place, isSent }: StreamRow, sent: number): 'publish' | 'skip' | 'missing';
export type Pauses = Readonly<{
	retryMinMs: number;
	retryMaxMs: number;
}>;
export function pauseOf(attempts: number, error: unknown, { retryMinMs, retryMaxMs }: Pauses): number;
export function haltOf(number: number, error: unknown): Halt | undefined;
export function letGo(before: StreamState, sent: number, failure: Readonly<{
	number: number;
	error: unknown;
}> | undefined, nowMs: number, pauses: Pauses): StreamWrite;
}
declare module '65754f7:pubsub-guarantees-emulator' {
export * from '65754f7/pubsub-guarantees-emulator/src/index';
}
declare module '65754f7:pubsub-guarantees-emulator/official' {
export * from '65754f7/pubsub-guarantees-emulator/src/official/index';
}
declare module '65754f7/pubsub-guarantees-emulator/src/index' {
export { type CloudTasksOptions, type RunningCloudTasks, startCloudTasks } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/index';
export { type Cancel, type Clock, systemClock } from '65754f7/pubsub-guarantees-emulator/src/clock';
export { type Action as FaultAction, createFaults, type FaultRecord, type Faults, type Plan as FaultPlan, type RestartSpec, type Rule as FaultRule, } from '65754f7/pubsub-guarantees-emulator/src/faults/index';
export { type FirestoreOptions, type RunningFirestore, startFirestore } from '65754f7/pubsub-guarantees-emulator/src/firestore/index';
export { freePort, freePorts } from '65754f7/pubsub-guarantees-emulator/src/free-ports';
export type { RunningServer } from '65754f7/pubsub-guarantees-emulator/src/grpc-server';
export { type PubsubOptions, type RunningPubsub, startPubsub } from '65754f7/pubsub-guarantees-emulator/src/pubsub/index';
export { SeedError } from '65754f7/pubsub-guarantees-emulator/src/seed/named';
export { type Seed, type SeedDescription, seedFrom } from '65754f7/pubsub-guarantees-emulator/src/seed/seed';
export { parseSeed } from '65754f7/pubsub-guarantees-emulator/src/seed/seed-file';
export { onOrphaned } from '65754f7/pubsub-guarantees-emulator/src/stack/orphan';
export type { SavedStack } from '65754f7/pubsub-guarantees-emulator/src/stack/saved-stack';
export { type Service, UnsupportedError } from '65754f7/pubsub-guarantees-emulator/src/stack/services';
export { type Stack, type StackAddresses, type StackState, startStack } from '65754f7/pubsub-guarantees-emulator/src/stack/stack';
export type { StackClock } from '65754f7/pubsub-guarantees-emulator/src/stack/stack-clock';
export type { StackFaults } from '65754f7/pubsub-guarantees-emulator/src/stack/stack-faults';
export type { StackOptions } from '65754f7/pubsub-guarantees-emulator/src/stack/stack-options';
export { startToolkit, type Toolkit, type ToolkitAddresses, type ToolkitOptions } from '65754f7/pubsub-guarantees-emulator/src/stack/toolkit';
}
declare module '65754f7/pubsub-guarantees-emulator/src/official/index' {
export { type FindOptions, type FoundOfficial, findOfficial, type MissingOfficial, } from '65754f7/pubsub-guarantees-emulator/src/official/find';
export type { OfficialService } from '65754f7/pubsub-guarantees-emulator/src/official/jars';
export { type OfficialFirestore, type OfficialOptions, type OfficialPubsub, type RunningOfficial, startOfficialFirestore, startOfficialPubsub, } from '65754f7/pubsub-guarantees-emulator/src/official/start';
}
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/index' {
import { type Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
import type { Faults } from '65754f7/pubsub-guarantees-emulator/src/faults/faults';
import { type RunningServer } from '65754f7/pubsub-guarantees-emulator/src/grpc-server';
import type { Identity } from '65754f7/pubsub-guarantees-emulator/src/identity';
import type { AppEngineLocator } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/attempt';
import { type CloudTasksStats } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/queue-stats';
import { type RestHandler } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/rest';
export type CloudTasksOptions = Readonly<{
	port?: number;
	clock: Clock;
	deadlineClock?: Clock;
	identity?: Identity;
	appEngine?: AppEngineLocator;
	faults?: Faults;
	log?: (line: string) => void;
	maxTaskBytes?: number;
	rememberTaskNamesForMs?: number;
	rememberQueueNamesForMs?: number;
}>;
export type RunningCloudTasks = RunningServer & Readonly<{
	stats(): CloudTasksStats;
	underWay(): number;
	rest: RestHandler;
	save(): object;
	load(saved: unknown): void;
}>;
export function startCloudTasks(options: CloudTasksOptions): Promise<RunningCloudTasks>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/clock' {
export type Cancel = () => void;
export type Clock = Readonly<{
	now(): number;
	after(milliseconds: number, callback: () => void): Cancel;
}>;
export function systemClock(): Clock;
}
declare module '65754f7/pubsub-guarantees-emulator/src/faults/index' {
export { createFaults, type Faults } from '65754f7/pubsub-guarantees-emulator/src/faults/faults';
export { answerFaults } from '65754f7/pubsub-guarantees-emulator/src/faults/http';
export type { Action, Plan, RestartSpec, Rule } from '65754f7/pubsub-guarantees-emulator/src/faults/plan';
export type { FaultRecord } from '65754f7/pubsub-guarantees-emulator/src/faults/record';
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/index' {
import { type ServiceDefinition } from '@grpc/grpc-js';
import type { Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
import type { Faults } from '65754f7/pubsub-guarantees-emulator/src/faults/faults';
import { type RunningServer } from '65754f7/pubsub-guarantees-emulator/src/grpc-server';
import type { DatabaseStats } from '65754f7/pubsub-guarantees-emulator/src/firestore/database';
import { type IndexOptions } from '65754f7/pubsub-guarantees-emulator/src/firestore/index-check';
import { type TtlPolicy } from '65754f7/pubsub-guarantees-emulator/src/firestore/ttl';
export type FirestoreOptions = Readonly<{
	port?: number;
	clock: Clock;
	log?: (line: string) => void;
	faults?: Faults;
	ttl?: readonly TtlPolicy[];
	indexes?: IndexOptions;
}>;
type FirestoreStats = DatabaseStats & Readonly<{
	databases: number;
	listeners: number;
}>;
export type RunningFirestore = RunningServer & Readonly<{
	stats(): FirestoreStats;
	clear(): void;
	save(): object;
	load(saved: unknown): void;
}>;
export function startFirestore(options: FirestoreOptions): Promise<RunningFirestore>;
export function firestoreDefinition(): ServiceDefinition;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/free-ports' {
export function freePorts(count: number): Promise<readonly number[]>;
export function freePort(): Promise<number>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/grpc-server' {
import { type MethodDefinition, type ServiceDefinition, type UntypedHandleCall, type UntypedServiceImplementation } from '@grpc/grpc-js';
import { type Unimplemented } from '65754f7/pubsub-guarantees-emulator/src/unimplemented';
export type RunningServer = Readonly<{
	address: string;
	port: number;
	unimplemented(): Readonly<Record<string, number>>;
	close(): Promise<void>;
}>;
export type GrpcServer = RunningServer & Readonly<{
	down(): Promise<void>;
	up(): Promise<void>;
	isDown(): boolean;
}>;
export class StatusError extends Error {
	readonly code: number;
	constructor(code: number, message: string);
	get details(): string;
}
export const notFound: (message: string) => StatusError;
export const invalidArgument: (message: string) => StatusError;
export const unimplemented: (message: string) => StatusError;
export function loadServices<Name extends string>(file: string, includeDirs: readonly string[], names: readonly Name[]): Record<Name, ServiceDefinition>;
export type ServeOptions = Readonly<{
	onDisconnect?: (peer: string) => void;
	intercept?: Intercept;
	missing?: Unimplemented;
}>;
export type Intercept = (name: string, definition: MethodDefinition<unknown, unknown>, handler: UntypedHandleCall, cut: (peer: string) => void) => UntypedHandleCall;
export function serve(port: number, services: readonly (readonly [ServiceDefinition, UntypedServiceImplementation])[], { onDisconnect, intercept, missing }?: ServeOptions): Promise<GrpcServer>;
export function assertFree(port: number): Promise<void>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/pubsub/index' {
import type { Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
import type { Faults } from '65754f7/pubsub-guarantees-emulator/src/faults/faults';
import { type RunningServer } from '65754f7/pubsub-guarantees-emulator/src/grpc-server';
import type { Identity } from '65754f7/pubsub-guarantees-emulator/src/identity';
export type PubsubOptions = Readonly<{
	port?: number;
	clock: Clock;
	log?: (line: string) => void;
	identity?: Identity;
	faults?: Faults;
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
	underWay(): number;
	save(): object;
	load(saved: unknown): void;
}>;
export function startPubsub({ port, clock, log, identity, faults, }: PubsubOptions): Promise<RunningPubsub>;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/seed/named' {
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
declare module '65754f7/pubsub-guarantees-emulator/src/seed/seed' {
import type { TtlPolicy } from '65754f7/pubsub-guarantees-emulator/src/firestore/ttl';
import { type Service } from '65754f7/pubsub-guarantees-emulator/src/stack/services';
import { type PlaceOf } from '65754f7/pubsub-guarantees-emulator/src/seed/named';
export type SeedStep = Readonly<{
	at: string;
	service: Service;
	rpc: 'CreateTopic' | 'CreateSubscription' | 'CreateQueue' | 'Commit';
	request: object;
}>;
export type Seed = Readonly<{
	project: string;
	ttl: readonly TtlPolicy[];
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
		indexes?: readonly object[];
		fieldOverrides?: readonly object[];
	}>;
}>;
export function seedFrom(description: SeedDescription, placeOf?: PlaceOf): Seed;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/seed/seed-file' {
import { type Seed } from '65754f7/pubsub-guarantees-emulator/src/seed/seed';
export function parseSeed(text: string, file: string): Seed;
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/orphan' {
export function onOrphaned(stop: () => void): void;
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/saved-stack' {
import type { MovableClock } from '65754f7/pubsub-guarantees-emulator/src/movable-clock';
import { type Service } from '65754f7/pubsub-guarantees-emulator/src/stack/services';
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
export type Holder = Readonly<{
	save(): object;
	load(saved: unknown): void;
}>;
export type Holders = Readonly<Partial<Record<Service, Holder>>>;
export const LATEST_MS: number;
export function saveAll(holders: Holders, now: number): SavedStack;
export function parseSaved(saved: unknown, holders: Holders): SavedStack;
export function resetAll(holders: Holders, clock: MovableClock, saved: SavedStack): Promise<void>;
export function loadAll(holders: Holders, clock: MovableClock, saved: SavedStack, empty: SavedStack): Promise<void>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/services' {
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
declare module '65754f7/pubsub-guarantees-emulator/src/stack/stack' {
import type { SavedStack } from '65754f7/pubsub-guarantees-emulator/src/stack/saved-stack';
import type { Service } from '65754f7/pubsub-guarantees-emulator/src/stack/services';
import type { StackClock } from '65754f7/pubsub-guarantees-emulator/src/stack/stack-clock';
import type { StackFaults } from '65754f7/pubsub-guarantees-emulator/src/stack/stack-faults';
import type { StackOptions } from '65754f7/pubsub-guarantees-emulator/src/stack/stack-options';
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
	save(): SavedStack;
	load(saved: unknown): Promise<void>;
	reset(): Promise<void>;
	close(): Promise<void>;
}>;
export function startStack<S extends Service = Service>(options?: StackOptions<S>): Promise<Stack<S>>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/stack-clock' {
import type { MovableClock } from '65754f7/pubsub-guarantees-emulator/src/movable-clock';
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
declare module '65754f7/pubsub-guarantees-emulator/src/stack/stack-faults' {
import { type Faults } from '65754f7/pubsub-guarantees-emulator/src/faults/index';
import type { Servers } from '65754f7/pubsub-guarantees-emulator/src/stack/servers';
export type StackFaults = Pick<Faults, 'set' | 'clear' | 'plan' | 'fired' | 'log' | 'dropped' | 'restart'>;
export function stackFaults(faults: Faults, servers: Servers): Faults;
export function assertFaultsOf(servers: Servers, plan: unknown): void;
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/stack-options' {
import type { FirestoreOptions } from '65754f7/pubsub-guarantees-emulator/src/firestore/index';
import type { Seed } from '65754f7/pubsub-guarantees-emulator/src/seed/seed';
import type { Replaceable } from '65754f7/pubsub-guarantees-emulator/src/stack/servers';
import { type PortOptions, type Service } from '65754f7/pubsub-guarantees-emulator/src/stack/services';
export type StackOptions<S extends Service = Service> = Readonly<{
	services?: readonly S[];
	portBase?: number;
	ports?: PortOptions;
	project?: string;
	log?: (line: string) => void;
	ttl?: NonNullable<FirestoreOptions['ttl']>;
	indexes?: NonNullable<FirestoreOptions['indexes']>;
	seed?: Seed;
	state?: unknown;
	faults?: unknown;
	maxTaskBytes?: number;
	appEngine?: string;
	official?: boolean;
	external?: Readonly<Partial<Record<Replaceable, string>>>;
}>;
export function chosenServices({ services, project, seed, state, indexes, }: StackOptions): ReadonlySet<Service>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/toolkit' {
import { type FunctionUrls, type Programs } from '65754f7/pubsub-guarantees-emulator/src/stack/programs';
import type { Stack, StackAddresses } from '65754f7/pubsub-guarantees-emulator/src/stack/stack';
import type { StackOptions } from '65754f7/pubsub-guarantees-emulator/src/stack/stack-options';
export type ToolkitOptions = Omit<StackOptions, 'services' | 'project' | 'appEngine' | 'seed'> & Readonly<{
	store?: 'firestore' | 'redis';
	redisUrl?: string;
}>;
export type ToolkitAddresses = StackAddresses & Readonly<{
	functions: FunctionUrls;
	republisher: string;
}>;
export type Toolkit = Omit<Stack, 'addresses'> & Readonly<{
	addresses: ToolkitAddresses;
	functions: Programs['functions'];
}>;
export function startToolkit(options?: ToolkitOptions): Promise<Toolkit>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/official/find' {
import { type OfficialService } from '65754f7/pubsub-guarantees-emulator/src/official/jars';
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
declare module '65754f7/pubsub-guarantees-emulator/src/official/jars' {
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
declare module '65754f7/pubsub-guarantees-emulator/src/official/start' {
import { type FoundOfficial, type MissingOfficial } from '65754f7/pubsub-guarantees-emulator/src/official/find';
import type { OfficialService } from '65754f7/pubsub-guarantees-emulator/src/official/jars';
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
declare module '65754f7/pubsub-guarantees-emulator/src/faults/faults' {
import type { Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
import { type Action, type ActionType, type Plan, type RestartSpec, type Service } from '65754f7/pubsub-guarantees-emulator/src/faults/plan';
import { type FaultRecord } from '65754f7/pubsub-guarantees-emulator/src/faults/record';
export type Fault = Readonly<{
	action: Action;
	rule: number;
	n: number;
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
declare module '65754f7/pubsub-guarantees-emulator/src/identity' {
import { type JsonWebKey } from 'node:crypto';
import type { Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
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
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/attempt' {
import type { Outgoing } from '65754f7/pubsub-guarantees-emulator/src/faults/outgoing';
import type { Identity } from '65754f7/pubsub-guarantees-emulator/src/identity';
import type { HttpSender } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/http-sender';
import { type Outcome } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/outcome';
import type { AttemptRecord, Task } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/task';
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
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/queue-stats' {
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
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/rest' {
import { type ServiceDefinition } from '@grpc/grpc-js';
import { type Unimplemented } from '65754f7/pubsub-guarantees-emulator/src/unimplemented';
import type { RpcCall } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/grpc-service';
import { type RestAnswer } from '65754f7/pubsub-guarantees-emulator/src/rest-error';
export type RestHandler = (method: string, path: string, query: string, body: Buffer) => Promise<RestAnswer | undefined>;
export function cloudTasksRest(definition: ServiceDefinition, call: RpcCall, missing: Unimplemented): RestHandler;
}
declare module '65754f7/pubsub-guarantees-emulator/src/faults/http' {
import type { RestAnswer } from '65754f7/pubsub-guarantees-emulator/src/rest-error';
import type { Faults } from '65754f7/pubsub-guarantees-emulator/src/faults/faults';
export function answerFaults(faults: Faults, method: string, path: string, query: string, body: Buffer): Promise<RestAnswer> | undefined;
}
declare module '65754f7/pubsub-guarantees-emulator/src/faults/plan' {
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
	type: 'drop-ack';
}> | Readonly<{
	type: 'duplicate';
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
declare module '65754f7/pubsub-guarantees-emulator/src/faults/record' {
import type { ActionType, Service } from '65754f7/pubsub-guarantees-emulator/src/faults/plan';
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
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/database' {
import type { Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
import { type ChangeFeed } from '65754f7/pubsub-guarantees-emulator/src/firestore/change-feed';
import type { DatabaseOptions } from '65754f7/pubsub-guarantees-emulator/src/firestore/database-options';
import type { Doc } from '65754f7/pubsub-guarantees-emulator/src/firestore/doc';
import { type View } from '65754f7/pubsub-guarantees-emulator/src/firestore/documents';
import type { Reading, Selector } from '65754f7/pubsub-guarantees-emulator/src/firestore/reading';
import { type Microseconds } from '65754f7/pubsub-guarantees-emulator/src/firestore/time';
import { type TransactionOptions } from '65754f7/pubsub-guarantees-emulator/src/firestore/transactions';
import { type Plan, type WireWrite } from '65754f7/pubsub-guarantees-emulator/src/firestore/writes';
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
	commit(writes: readonly WireWrite[], transaction: Uint8Array | undefined, signal?: AbortSignal): Promise<Committed>;
	begin(options: TransactionOptions): Buffer;
	rollback(transaction: Uint8Array): void;
	current(): Readonly<{
		view: View;
		readTime: Microseconds;
	}>;
	feed: ChangeFeed;
	stats(): DatabaseStats;
	clear(): void;
	end(error: Error): void;
	restore(docs: readonly Doc[]): void;
	latest(): Microseconds;
}>;
export function database(name: string, clock: Clock, options?: DatabaseOptions): Database;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/index-check' {
import type { FieldPath } from '65754f7/pubsub-guarantees-emulator/src/firestore/field-path';
import type { WireFilter } from '65754f7/pubsub-guarantees-emulator/src/firestore/filters';
import type { IndexDefinitions } from '65754f7/pubsub-guarantees-emulator/src/firestore/index-definitions';
import { type IndexPlan } from '65754f7/pubsub-guarantees-emulator/src/firestore/index-needs';
import type { Query } from '65754f7/pubsub-guarantees-emulator/src/firestore/query';
export type IndexOptions = Readonly<{
	mode?: 'warn' | 'enforce' | 'off';
	definitions?: unknown;
}>;
export type IndexCheck = (query: Query, where: WireFilter | null, aggregated?: readonly FieldPath[]) => () => readonly IndexPlan[];
export type IndexChecks = (database: string) => IndexCheck;
export function indexChecks(mode: IndexOptions['mode'], defined: IndexDefinitions, log: (line: string) => void): IndexChecks;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/ttl' {
import type { Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
import { type Database } from '65754f7/pubsub-guarantees-emulator/src/firestore/database';
import type { DatabaseOptions } from '65754f7/pubsub-guarantees-emulator/src/firestore/database-options';
import { type FieldPath } from '65754f7/pubsub-guarantees-emulator/src/firestore/field-path';
export type TtlPolicy = Readonly<{
	collectionGroup: string;
	field: string;
}>;
type Policies = ReadonlyMap<string, FieldPath>;
export function parsePolicies(policies: readonly TtlPolicy[]): Policies;
export function expiringDatabase(name: string, clock: Clock, policies: Policies, log: (line: string) => void, options?: Omit<DatabaseOptions, 'onCommit'>): Database;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/unimplemented' {
import { type MethodDefinition, type UntypedHandleCall } from '@grpc/grpc-js';
export type Unimplemented = Readonly<{
	count(method: string): void;
	watched(path: string, definition: MethodDefinition<unknown, unknown>, handler: UntypedHandleCall): UntypedHandleCall;
	counts(): Readonly<Record<string, number>>;
}>;
export function countUnimplemented(): Unimplemented;
export const methodOf: (path: string) => string;
}
declare module '65754f7/pubsub-guarantees-emulator/src/movable-clock' {
import { type Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
export type MovableClock = Clock & Readonly<{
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
declare module '65754f7/pubsub-guarantees-emulator/src/stack/servers' {
import { type RunningCloudTasks } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/index';
import type { Faults } from '65754f7/pubsub-guarantees-emulator/src/faults/index';
import { type FirestoreOptions } from '65754f7/pubsub-guarantees-emulator/src/firestore/index';
import type { Identity } from '65754f7/pubsub-guarantees-emulator/src/identity';
import type { MovableClock } from '65754f7/pubsub-guarantees-emulator/src/movable-clock';
import type { Closers } from '65754f7/pubsub-guarantees-emulator/src/stack/closers';
import type { Holder } from '65754f7/pubsub-guarantees-emulator/src/stack/saved-stack';
import { type Ports, type Service } from '65754f7/pubsub-guarantees-emulator/src/stack/services';
type Own = Holder & Readonly<{
	stats(): object;
	unimplemented(): Readonly<Record<string, number>>;
	underWay(): number;
}>;
type Served = Readonly<{
	address: string;
	own?: Own;
	rest?: RunningCloudTasks['rest'];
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
	firestore: Pick<FirestoreOptions, 'ttl' | 'indexes'>;
	maxTaskBytes: number | undefined;
	appEngine: string | undefined;
	official: boolean;
	external: Readonly<Partial<Record<Replaceable, string>>>;
}>;
export function startServers(settings: ServerSettings, closers: Closers): Promise<Servers>;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/programs' {
import { type ChildSettings } from '65754f7/pubsub-guarantees-emulator/src/stack/children';
import type { Closers } from '65754f7/pubsub-guarantees-emulator/src/stack/closers';
import type { Extended } from '65754f7/pubsub-guarantees-emulator/src/stack/open';
import { type ProvisionPorts } from '65754f7/pubsub-guarantees-emulator/src/stack/provision';
import type { Stack } from '65754f7/pubsub-guarantees-emulator/src/stack/stack';
import { type FunctionName } from '65754f7/pubsub-guarantees-emulator/src/stack/topology';
export type FunctionUrls = Readonly<Record<FunctionName, string>>;
export type Programs = Readonly<{
	functions: Readonly<{
		kill(): Promise<void>;
		start(): Promise<void>;
	}>;
	extended: Extended;
}>;
export type ProgramSettings = Omit<ChildSettings, 'runName'> & Pick<ProvisionPorts, 'pushRetryPolicy'> & Readonly<{
	addresses: Stack['addresses'];
}>;
export function startPrograms(settings: ProgramSettings, urls: FunctionUrls, closers: Closers): Promise<Programs>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/faults/outgoing' {
import type { Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
import type { Faults } from '65754f7/pubsub-guarantees-emulator/src/faults/faults';
import type { Service } from '65754f7/pubsub-guarantees-emulator/src/faults/plan';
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
	copyLimitMs?: () => number;
}>;
export function outgoing<Outcome>(ports: OutgoingPorts<Outcome>): Outgoing<Outcome>;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/http-sender' {
import type { Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
import type { Headers } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/headers';
import type { Outcome } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/outcome';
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
export function createHttpSender(clock: Clock): HttpSender;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/outcome' {
import type { TargetKind } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/headers';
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
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/task' {
import type { HeapItem } from '65754f7/pubsub-guarantees-emulator/src/heap';
import { type TaskMessage } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/messages';
import { type Target, type TargetRules } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/target';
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
export const endOf: ({ createdMs }: Task) => number;
export function expired(tasks: Iterable<Task>, now: number): Generator<Task>;
export function taskToMessage(task: Task, view: 'BASIC' | 'FULL'): object;
export function taskAsStored(task: Task): object;
}
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/grpc-service' {
import { type ServiceDefinition, type UntypedServiceImplementation } from '@grpc/grpc-js';
type Method = (request: never) => object;
export function grpcService(definition: ServiceDefinition, methods: Readonly<Record<string, Method>>, log: (line: string) => void): readonly [ServiceDefinition, UntypedServiceImplementation];
export type RpcCall = (rpc: string, request: object) => Promise<object>;
export function inProcess(definition: ServiceDefinition, methods: Readonly<Record<string, Method>>, log: (line: string) => void): RpcCall;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/rest-error' {
export type RestAnswer = Readonly<{
	status: number;
	body: unknown;
}>;
export function restError(error: unknown): RestAnswer;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/change-feed' {
import type { Change, Doc } from '65754f7/pubsub-guarantees-emulator/src/firestore/doc';
import type { DocumentName } from '65754f7/pubsub-guarantees-emulator/src/firestore/names';
import type { Scope } from '65754f7/pubsub-guarantees-emulator/src/firestore/query';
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
	watch(interest: Interest, tell: () => void): Watched;
	settle(): void;
	watched(): number;
}>;
export function changeFeed(): ChangeFeed;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/database-options' {
import type { Change } from '65754f7/pubsub-guarantees-emulator/src/firestore/doc';
import type { IndexEntryCheck } from '65754f7/pubsub-guarantees-emulator/src/firestore/index-entry-limits';
import type { Microseconds } from '65754f7/pubsub-guarantees-emulator/src/firestore/time';
export type DatabaseOptions = Readonly<{
	onCommit?: (changes: readonly Change[]) => void;
	after?: Microseconds;
	checkEntries?: IndexEntryCheck;
}>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/doc' {
import { type FieldPath } from '65754f7/pubsub-guarantees-emulator/src/firestore/field-path';
import type { DocumentName } from '65754f7/pubsub-guarantees-emulator/src/firestore/names';
import type { Microseconds } from '65754f7/pubsub-guarantees-emulator/src/firestore/time';
import type { Fields, Value } from '65754f7/pubsub-guarantees-emulator/src/firestore/values';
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
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/documents' {
import type { Change, Doc } from '65754f7/pubsub-guarantees-emulator/src/firestore/doc';
import type { Order } from '65754f7/pubsub-guarantees-emulator/src/firestore/entries';
import type { DocumentName } from '65754f7/pubsub-guarantees-emulator/src/firestore/names';
import type { SortedEntries } from '65754f7/pubsub-guarantees-emulator/src/firestore/sorted-entries';
export type View = Readonly<{
	get(name: DocumentName): Doc | undefined;
	collection(path: string): Iterable<Doc>;
	ordered(path: string, orders: readonly Order[]): Pick<SortedEntries, 'from'> | undefined;
	collections(): Iterable<string>;
}>;
export type Snapshot = View & Readonly<{
	close(): void;
}>;
export type Documents = View & Readonly<{
	apply(changes: readonly Change[]): void;
	snapshot(past?: ReadonlyMap<string, Change>): Snapshot;
	before(past: ReadonlyMap<string, Change>): View;
	count(): number;
	replaced(): number;
	clear(): void;
}>;
export function documents(): Documents;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/reading' {
import type { View } from '65754f7/pubsub-guarantees-emulator/src/firestore/documents';
import type { QueryRange } from '65754f7/pubsub-guarantees-emulator/src/firestore/query-run';
import type { Microseconds } from '65754f7/pubsub-guarantees-emulator/src/firestore/time';
import type { TransactionOptions } from '65754f7/pubsub-guarantees-emulator/src/firestore/transactions';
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
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/time' {
import type { Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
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
}>;
export function databaseTime(clock: Clock, after: Microseconds): DatabaseTime;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/transactions' {
import type { Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
import type { Change } from '65754f7/pubsub-guarantees-emulator/src/firestore/doc';
import type { Documents, Snapshot } from '65754f7/pubsub-guarantees-emulator/src/firestore/documents';
import type { History } from '65754f7/pubsub-guarantees-emulator/src/firestore/history';
import type { Owner } from '65754f7/pubsub-guarantees-emulator/src/firestore/lock-types';
import type { Locks } from '65754f7/pubsub-guarantees-emulator/src/firestore/locks';
import type { QueryRange } from '65754f7/pubsub-guarantees-emulator/src/firestore/query-run';
import type { DatabaseTime, Microseconds } from '65754f7/pubsub-guarantees-emulator/src/firestore/time';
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
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/writes' {
import type { Change, Doc } from '65754f7/pubsub-guarantees-emulator/src/firestore/doc';
import type { View } from '65754f7/pubsub-guarantees-emulator/src/firestore/documents';
import type { IndexEntryCheck } from '65754f7/pubsub-guarantees-emulator/src/firestore/index-entry-limits';
import { type DocumentName } from '65754f7/pubsub-guarantees-emulator/src/firestore/names';
import { type Precondition, type WirePrecondition } from '65754f7/pubsub-guarantees-emulator/src/firestore/preconditions';
import { type Microseconds } from '65754f7/pubsub-guarantees-emulator/src/firestore/time';
import { type Transform, type WireTransform } from '65754f7/pubsub-guarantees-emulator/src/firestore/transforms';
import { type Fields, type Value, type WireValue } from '65754f7/pubsub-guarantees-emulator/src/firestore/values';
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
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/field-path' {
import { type Fields, type Value } from '65754f7/pubsub-guarantees-emulator/src/firestore/values';
export type FieldPath = readonly string[];
export const NAME = "__name__";
export function parseFieldPath(text: string): FieldPath;
export const isName: (path: FieldPath) => boolean;
export const formatFieldPath: (path: FieldPath) => string;
export function getField(fields: Fields, path: FieldPath): Value | undefined;
export function setField(fields: Fields, path: FieldPath, value: Value | undefined): Fields;
export function projectFields(fields: Fields, mask: readonly FieldPath[]): Fields;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/filters' {
import { type Doc } from '65754f7/pubsub-guarantees-emulator/src/firestore/doc';
import { type FieldPath } from '65754f7/pubsub-guarantees-emulator/src/firestore/field-path';
import { type Value, type WireValue } from '65754f7/pubsub-guarantees-emulator/src/firestore/values';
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
export type Filter = Readonly<{
	matches(doc: Doc): boolean;
	equalities: ReadonlyMap<string, Value>;
	inequalities: readonly FieldPath[];
	alternatives: number;
	arrayFilters: number;
	operators: readonly string[];
}>;
export function parseFilter(wire: WireFilter): Filter;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/index-definitions' {
import { type FieldPath } from '65754f7/pubsub-guarantees-emulator/src/firestore/field-path';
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
export type FieldIndex = Readonly<{
	queryScope: QueryScope;
	kind: IndexKind;
}>;
export type IndexDefinitions = Readonly<{
	composites(collectionGroup: string, queryScope: QueryScope): readonly Index[];
	ofField(collectionGroup: string, path: FieldPath): readonly FieldIndex[];
}>;
export function parseDefinitions(definitions: unknown, where: string): IndexDefinitions;
export const impliedNameOrder: (fields: readonly IndexField[]) => Order;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/index-needs' {
import { type FieldPath } from '65754f7/pubsub-guarantees-emulator/src/firestore/field-path';
import type { WireFilter } from '65754f7/pubsub-guarantees-emulator/src/firestore/filters';
import { type Index, type IndexDefinitions, type QueryScope } from '65754f7/pubsub-guarantees-emulator/src/firestore/index-definitions';
import type { Query } from '65754f7/pubsub-guarantees-emulator/src/firestore/query';
type MissingIndex = Readonly<{
	indexes: readonly object[];
	fieldOverrides: readonly object[];
}>;
export type IndexPlan = Readonly<{
	queryScope: QueryScope;
	indexes: readonly Index[];
	missing: MissingIndex | undefined;
}>;
export function indexPlans(definitions: IndexDefinitions, query: Query, where: WireFilter | null, aggregated: readonly FieldPath[]): readonly IndexPlan[];
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/query' {
import type { Order } from '65754f7/pubsub-guarantees-emulator/src/firestore/entries';
import { type FieldPath } from '65754f7/pubsub-guarantees-emulator/src/firestore/field-path';
import { type Filter, type WireFilter } from '65754f7/pubsub-guarantees-emulator/src/firestore/filters';
import { type Value, type WireValue } from '65754f7/pubsub-guarantees-emulator/src/firestore/values';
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
	findNearest?: unknown;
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
	select: readonly FieldPath[] | undefined;
}>;
export function parseQuery(wire: WireQuery, parent: string, database: string): Query;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/closers' {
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
declare module '65754f7/pubsub-guarantees-emulator/src/stack/children' {
import { type Child } from '65754f7/pubsub-guarantees-emulator/src/stack/child';
import { type FunctionName, type ProgramPorts } from '65754f7/pubsub-guarantees-emulator/src/stack/topology';
export type ChildSettings = Readonly<{
	ports: ProgramPorts;
	addresses: Readonly<Record<'pubsub' | 'firestore' | 'tasks' | 'control', string>>;
	redisUrl: string | undefined;
	runName: string;
	log: (line: string) => void;
}>;
export function functionChild(name: FunctionName, settings: ChildSettings): Child;
export function republisherChild(settings: ChildSettings): Child;
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/open' {
import { type Closers } from '65754f7/pubsub-guarantees-emulator/src/stack/closers';
import { type SavedStack } from '65754f7/pubsub-guarantees-emulator/src/stack/saved-stack';
import type { Stack } from '65754f7/pubsub-guarantees-emulator/src/stack/stack';
import { type StackOptions } from '65754f7/pubsub-guarantees-emulator/src/stack/stack-options';
export type Extension = Readonly<{
	addresses: object;
	saved: object;
	adopt(saved: SavedStack): SavedStack;
	unsavable?: string;
	start(addresses: Stack['addresses'], closers: Closers): Promise<Extended>;
}>;
export type Extended = Readonly<{
	underWay(): number;
	afterMove(): Promise<void>;
	afterLoad(): Promise<void>;
	isIdle(): Promise<boolean>;
}>;
export function openStack(options: StackOptions, extension?: Extension): Promise<Stack>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/provision' {
import { type FunctionName } from '65754f7/pubsub-guarantees-emulator/src/stack/topology';
export type ProvisionPorts = Readonly<{
	addresses: Readonly<{
		pubsub: string;
		tasks: string;
	}>;
	functions: Readonly<Record<FunctionName, string>>;
	pushRetryPolicy: boolean;
}>;
export function provision({ addresses, functions, pushRetryPolicy }: ProvisionPorts): Promise<void>;
export const NEVER_EXPIRES: {
	expirationPolicy: {};
};
export const pushEndpoint: (functionUrl: string) => string;
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/topology' {
export const PROJECT = "demo-project";
export const LOCATION = "us-central1";
export const QUEUE = "projects/demo-project/locations/us-central1/queues/delay-queue";
export const WAKE_QUEUE = "projects/demo-project/locations/us-central1/queues/wake-queue";
export const DEAD_LETTERS = "dead-letters";
export const FUNCTIONS: readonly ['dedup', 'delay', 'fifo', 'pipeline'];
export type FunctionName = (typeof FUNCTIONS)[number];
export const SWEPT: readonly ["delay", "fifo", "pipeline"];
export const topicName: (id: string) => string;
export const subscriptionName: (id: string) => string;
export const SUBSCRIPTIONS: ReadonlySet<string>;
export const PACKAGES: {
	readonly functions: string;
	readonly appengine: string;
};
export const PROGRAMS: readonly ["republisher", "dedup", "delay", "fifo", "pipeline"];
type Program = (typeof PROGRAMS)[number];
export type ProgramPorts = Readonly<Record<Program, number>>;
export const PORT_COUNT: number;
export const programPorts: (ports: readonly number[]) => ProgramPorts;
export const urlOf: (port: number) => string;
export {};
}
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/headers' {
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
declare module '65754f7/pubsub-guarantees-emulator/src/heap' {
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
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/messages' {
import type { Duration, Timestamp } from '65754f7/pubsub-guarantees-emulator/src/json-times';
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
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/target' {
import { type Headers } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/headers';
import type { Routing, TaskMessage } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/messages';
import { type OidcToken } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/oidc';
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
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/names' {
export type DocumentName = Readonly<{
	full: string;
	segments: readonly string[];
	collection: string;
}>;
export const isReserved: (id: string) => boolean;
export function parseDatabase(name: string): string;
export function databaseOf(name: string): string;
export function parseDocument(full: string, database: string): DocumentName;
export function parseParent(full: string, database: string): readonly string[];
export function checkCollectionId(id: string): void;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/index-entry-limits' {
import type { IndexDefinitions } from '65754f7/pubsub-guarantees-emulator/src/firestore/index-definitions';
import type { DocumentName } from '65754f7/pubsub-guarantees-emulator/src/firestore/names';
import type { Fields } from '65754f7/pubsub-guarantees-emulator/src/firestore/values';
export type IndexEntryCheck = (name: DocumentName, fields: Fields, documentBytes: number) => void;
export function indexEntryCheck(definitions: IndexDefinitions): IndexEntryCheck;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/values' {
import { type WireTimestamp } from '65754f7/pubsub-guarantees-emulator/src/firestore/time';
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
export const NULL: Value;
export const arrayOf: (values: readonly Value[]) => ArrayOf;
export function fieldsOf(entries: Iterable<readonly [string, Value]>): Fields;
export function checkFields(fields: Readonly<Record<string, WireValue>>, where: string, depth?: number): Fields;
export function checkFieldName(name: string, where: string): void;
export function checkValue(wire: WireValue, where: string, depth?: number): Value;
export function vectorOf(value: Value): readonly Value[] | undefined;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/entries' {
import { type Doc } from '65754f7/pubsub-guarantees-emulator/src/firestore/doc';
import { type FieldPath } from '65754f7/pubsub-guarantees-emulator/src/firestore/field-path';
import type { Value } from '65754f7/pubsub-guarantees-emulator/src/firestore/values';
export type Order = Readonly<{
	path: FieldPath;
	sign: 1 | -1;
}>;
export type Entry = Readonly<{
	doc: Doc;
	keys: readonly Value[];
}>;
export function entryIn(orders: readonly Order[], doc: Doc): Entry | undefined;
export function compareEntries(a: Entry, b: Entry, orders: readonly Order[]): number;
export function firstNotBefore<Item>(items: readonly Item[], isBefore: (item: Item) => boolean): number;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/sorted-entries' {
import { type Entry, type Order } from '65754f7/pubsub-guarantees-emulator/src/firestore/entries';
export type SortedEntries = Readonly<{
	from(isBefore: (entry: Entry) => boolean): Iterable<Entry>;
	insert(entry: Entry): void;
	remove(entry: Entry): void;
	movedAtMost(): number;
}>;
export function sortedEntries(orders: readonly Order[], sorted: readonly Entry[], longest?: number): SortedEntries;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/query-run' {
import { type Change, type Doc } from '65754f7/pubsub-guarantees-emulator/src/firestore/doc';
import type { View } from '65754f7/pubsub-guarantees-emulator/src/firestore/documents';
import type { Query, Scope } from '65754f7/pubsub-guarantees-emulator/src/firestore/query';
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
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/history' {
import type { Change } from '65754f7/pubsub-guarantees-emulator/src/firestore/doc';
import type { Microseconds } from '65754f7/pubsub-guarantees-emulator/src/firestore/time';
export type History = Readonly<{
	record(changes: readonly Change[], time: Microseconds): void;
	since(time: Microseconds, now: Microseconds): ReadonlyMap<string, Change>;
	forget(time: Microseconds): void;
}>;
export function history(): History;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/lock-types' {
export type Owner = {
	readonly age: number;
	readonly documents: Set<string>;
	readonly requests: Set<Request>;
	hasHeld: boolean;
	readonly onAbort: (error: Error) => void;
};
export type Request = {
	readonly number: number;
	readonly owner: Owner;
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
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/locks' {
import type { Clock } from '65754f7/pubsub-guarantees-emulator/src/clock';
import { type Attempt, type LockRules, type Owner } from '65754f7/pubsub-guarantees-emulator/src/firestore/lock-types';
export type Locks<R, C> = Readonly<{
	owner(age: number, onAbort: Owner['onAbort']): Owner;
	request<T>(owner: Owner, attempt: Attempt<R, C, T>, signal?: AbortSignal): Promise<T>;
	release(owner: Owner, error?: Error): void;
	refuseWaiting(error: Error): void;
	held(): number;
	waiting(): number;
}>;
export const LOCK_WAIT_MS = 30000;
export function lockTable<R, C>(clock: Clock, rules: LockRules<R, C>): Locks<R, C>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/preconditions' {
import type { Doc } from '65754f7/pubsub-guarantees-emulator/src/firestore/doc';
import { type Microseconds, type WireTimestamp } from '65754f7/pubsub-guarantees-emulator/src/firestore/time';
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
export function checkPrecondition(precondition: Precondition | undefined, doc: Doc | undefined, name: string): void;
}
declare module '65754f7/pubsub-guarantees-emulator/src/firestore/transforms' {
import { type FieldPath } from '65754f7/pubsub-guarantees-emulator/src/firestore/field-path';
import type { WireTimestamp } from '65754f7/pubsub-guarantees-emulator/src/firestore/time';
import { type Fields, type Value, type WireValue } from '65754f7/pubsub-guarantees-emulator/src/firestore/values';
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
export function parseTransform(wire: WireTransform): Transform;
export function applyTransforms(fields: Fields, transforms: readonly Transform[], now: WireTimestamp): Readonly<{
	fields: Fields;
	results: readonly Value[];
}>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/stack/child' {
export type ChildOptions = Readonly<{
	name: string;
	args: readonly string[];
	env: Readonly<Record<string, string>>;
	port: number;
	log: (line: string) => void;
}>;
export type Child = Readonly<{
	start(): Promise<void>;
	kill(): Promise<void>;
	stop(): Promise<void>;
	isIdle(): Promise<boolean>;
}>;
export function child({ name, args, env, port, log }: ChildOptions): Child;
export function listens(port: number, host?: string, timeoutMs?: number): Promise<boolean>;
}
declare module '65754f7/pubsub-guarantees-emulator/src/json-times' {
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
declare module '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/oidc' {
import type { Identity } from '65754f7/pubsub-guarantees-emulator/src/identity';
import type { Headers } from '65754f7/pubsub-guarantees-emulator/src/cloud-tasks/headers';
export type OidcToken = Readonly<{
	serviceAccountEmail: string;
	audience: string;
}>;
export function checkedOidcToken({ serviceAccountEmail, audience }: OidcToken): OidcToken;
export function withToken(headers: Headers, oidc: OidcToken, url: string, identity: Identity): Headers;
}
