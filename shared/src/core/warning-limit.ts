/** Limits a warning that every message of a publisher could cause. */
const WARNING_INTERVAL_MS = 60_000;
/** A publisher can send any number of different names. */
const MAX_TRACKED_NAMES = 100;

/** Creates a function that returns true at most once a minute for each name. */
export function createWarningLimit(): (name: string, nowMs: number) => boolean {
  /** Oldest first. */
  const lastWarnedAt = new Map<string, number>();
  return (name, nowMs) => {
    if (Math.abs(nowMs - (lastWarnedAt.get(name) ?? -Infinity)) < WARNING_INTERVAL_MS) return false;
    lastWarnedAt.delete(name);
    lastWarnedAt.set(name, nowMs);
    const [oldestName] = lastWarnedAt.keys();
    if (lastWarnedAt.size > MAX_TRACKED_NAMES && oldestName !== undefined) lastWarnedAt.delete(oldestName);
    return true;
  };
}
