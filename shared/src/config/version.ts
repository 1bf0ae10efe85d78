/**
 * The `version` of `PUBSUB_GUARANTEES`. A library ignores the keys that it does not know, but it rejects a version that
 * it does not know. Run `npm run generate` after a change.
 */
import { evaluateRules, type Rule } from './evaluate.ts';

/** The settings that a library of version 1 must not ignore. Every other file keeps version 1. */
export const VERSION_2_RULES: readonly Rule[] = [
  { keys: ['inbox'], reason: 'would run without deduplication' },
  { keys: ['store'], unless: ['store=firestore'], reason: 'would keep its records in Firestore' },
  { keys: ['retry', 'throttle', 'orderingKeys'], reason: 'would be ignored' },
  {
    keys: ['once.retention', 'once.onConflict', 'debounce.onMissing', 'latest.onMissing', 'latest.onTie'],
    reason: 'would be reported as a mistake, although the library only needs an upgrade',
  },
];

export type SettingsVersion = 1 | 2;

export const settingsVersion = (subscribers: readonly object[]): SettingsVersion =>
  subscribers.some((each) => evaluateRules(VERSION_2_RULES, { ...each, kind: 'subscriber' }).length > 0)
    ? 2
    : 1;
