/** The IPC messages between the test process and a service process. */
import type { Message } from '../../core/message.ts';

export type ToService = Readonly<
  /** Starts a run. The process creates a new handler with test doubles for these effects. */
  | { kind: 'begin'; effects: readonly string[] }
  /** Sets how far the stack's clock is ahead of the system clock. */
  | { kind: 'clock'; aheadMs: number }
  | { kind: 'deliver'; message: Message }
  | { kind: 'sweep' }
  | { kind: 'returned'; call: number; value: unknown }
  | { kind: 'threw'; call: number; code: string; text: string; isPermanent: boolean }
>;

export type EffectCall = Readonly<{
  kind: 'effect';
  call: number;
  effect: string;
  method: string;
  args: unknown[];
}>;

/**
 * The response to `begin`, `deliver` and `sweep`. `isDone` is true if the message is acknowledged, or if the sweep
 * finished all due work.
 */
export type ServiceResponse = Readonly<{ kind: 'answer'; isDone: boolean; text: string }>;

export type FromService = EffectCall | ServiceResponse;
