/** The IPC messages between the test process and a service process. */
import type { Message } from '../../core/message.ts';

export type ToService = Readonly<
  /** A run begins: the process makes its handler anew, with doubles of these effects. */
  | { kind: 'begin'; effects: readonly string[] }
  /** How far the stack's clock is ahead of the machine's. */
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

/** The answer to `begin`, `deliver` and `sweep`. `isDone`: the message is acknowledged, or the sweep has left nothing due. */
export type ServiceResponse = Readonly<{ kind: 'answer'; isDone: boolean; text: string }>;

export type FromService = EffectCall | ServiceResponse;
