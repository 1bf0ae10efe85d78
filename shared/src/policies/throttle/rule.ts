/**
 * Decides when the messages of one throttle key may start. redis.ts has the same rule in Lua.
 *
 * The *gate* counts starts, and only the gate enforces the limit. The *line* hands out future slots, so that waiting
 * messages return one at a time. Without the line, all of them would return whenever the gate opens. Without the gate,
 * overdue messages would start together after an outage.
 */

/** Starts are `intervalMs` apart, except that an idle key can start `burst` messages at once. */
export type Rate = Readonly<{ intervalMs: number; burst: number }>;

/** `gateMs` and `lineMs` are the next start and the next free slot, before the allowance for a burst. */
export type ThrottleRecord = Readonly<{ gateMs: number; lineMs: number; intervalMs: number }>;

/** `slotMs` is the slot of a returning message. `timeLeftMs` is the time until the message expires. */
export type StartRequest = Readonly<{ slotMs?: number | undefined; timeLeftMs?: number | undefined }>;

/** With `start`, the message waits in the process until `atMs`. With `wait`, it returns for its slot at `atMs`. */
export type Grant = Readonly<{ kind: 'start' | 'wait' | 'expired'; atMs: number }>;

/** The longest wait in the process for a new message. It is short, because the message keeps a handler's slot. */
export const MAX_NEW_HOLD_MS = 1_000;
/** The longest wait in the process for a message that has a slot. Tasks return a little early or late. */
export const MAX_SLOT_HOLD_MS = 5_000;
/** A record is kept this long after its last slot. */
export const RECORD_RETENTION_MS = 86_400_000;

/** `record` is undefined if nothing has changed. */
export function decideStarts(
  storedRecord: ThrottleRecord | undefined,
  nowMs: number,
  { intervalMs, burst }: Rate,
  requests: readonly StartRequest[],
): Readonly<{ record: ThrottleRecord | undefined; grants: readonly Grant[] }> {
  const allowanceMs = (burst - 1) * intervalMs;
  const initial =
    storedRecord?.intervalMs === intervalMs
      ? storedRecord
      : // The slots and the delay of another rate no longer apply.
        startLineAt(Math.min(storedRecord?.gateMs ?? 0, nowMs + MAX_SLOT_HOLD_MS + allowanceMs + intervalMs));
  let { gateMs, lineMs } = initial;

  const grant = ({ slotMs, timeLeftMs = Infinity }: StartRequest): Grant => {
    if (slotMs !== undefined && slotMs - nowMs > MAX_SLOT_HOLD_MS) return { kind: 'wait', atMs: slotMs };
    const openMs = Math.max(nowMs, gateMs - allowanceMs);
    if (slotMs !== undefined && openMs - nowMs <= MAX_SLOT_HOLD_MS) {
      gateMs = Math.max(gateMs, openMs) + intervalMs;
      lineMs = Math.max(lineMs, gateMs);
      return { kind: 'start', atMs: openMs };
    }
    const atMs = Math.max(openMs, lineMs - allowanceMs);
    // Under sustained overload, the slots of expired messages would fill the line, and no handler would run.
    if (atMs - nowMs > Math.max(MAX_NEW_HOLD_MS, timeLeftMs - MAX_SLOT_HOLD_MS))
      return { kind: 'expired', atMs };
    lineMs = Math.max(lineMs, atMs) + intervalMs;
    if (atMs - nowMs > MAX_NEW_HOLD_MS) return { kind: 'wait', atMs };
    gateMs = Math.max(gateMs, atMs) + intervalMs;
    return { kind: 'start', atMs };
  };

  const grants = requests.map(grant);
  const isChanged = initial !== storedRecord || gateMs !== initial.gateMs || lineMs !== initial.lineMs;
  return { record: isChanged ? { gateMs, lineMs, intervalMs } : undefined, grants };
}

const startLineAt = (gateMs: number): Omit<ThrottleRecord, 'intervalMs'> => ({ gateMs, lineMs: gateMs });
