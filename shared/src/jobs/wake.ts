/**
 * Coalesces frequent wake-ups. The first is sent at once, and all that arrive during the following pause are sent as
 * one. The last wake-up of a burst is therefore never dropped. Failures are ignored, because workers also poll.
 */
import { type Clock, sleep } from '../core/clock.ts';

/** The returned function resolves once a wake-up that covers the call has succeeded or failed. It never rejects. */
export function coalesceWakeUps(
  clock: Clock,
  intervalMs: number,
  send: (role: string) => Promise<void>,
): (role: string) => Promise<void> {
  const stateByRole = new Map<string, { sentAtMs: number; next: Promise<void> | undefined }>();

  const sendNow = async (role: string, state: { sentAtMs: number }): Promise<void> => {
    state.sentAtMs = clock.monotonic();
    try {
      await send(role);
    } catch {
      // Workers poll.
    }
  };
  return (role) => {
    const state = stateByRole.get(role) ?? { sentAtMs: -Infinity, next: undefined };
    stateByRole.set(role, state);
    const waitMs = state.sentAtMs + intervalMs - clock.monotonic();
    if (state.next !== undefined) return state.next;
    if (waitMs <= 0) return sendNow(role, state);
    const sendLater = async (): Promise<void> => {
      await sleep(clock, waitMs);
      state.next = undefined;
      await sendNow(role, state);
    };
    state.next = sendLater();
    return state.next;
  };
}
