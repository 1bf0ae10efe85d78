/**
 * `pubsub-guarantees/dedup`: deduplication and the inbox. The stores are in `/dedup/firestore`, `/dedup/redis` and
 * `/dedup/postgres`.
 */
export type { ClaimAnswer, ClaimRequest, ClaimStore, HeldClaim, RenewalAnswer } from './claim-store.ts';
export { dedup } from './dedup.ts';
export { inbox, type InboxOptions } from './inbox/inbox.ts';
export type { InboxContext, InboxHandler } from './inbox/run.ts';
export type { Completion, InboxStore } from './inbox/store.ts';
export { runOnce, type RunOnceOptions } from './run-once.ts';
export type { DedupOptions } from './settings.ts';
export { checkTimeouts, checkWindows, type ConfigurationProblem, type Windows } from './timeout-conflicts.ts';
export type { SubscriptionWindows } from '../core/subscription-timeouts.ts';
