/**
 * Runs the local stack in a child process and sends its addresses to the parent. It replies to each IPC message with
 * its memory use, and with its longest event loop stall and garbage collection pause since the previous message.
 */
import { monitorEventLoopDelay, PerformanceObserver } from 'node:perf_hooks';
import { startStack } from 'pubsub-guarantees-emulator';

export type Vitals = Readonly<{ residentMb: number; longestStallMs: number; longestGcMs: number }>;

const stack = await startStack();
const delays = monitorEventLoopDelay({ resolution: 1 });
delays.enable();
let longestGcMs = 0;
new PerformanceObserver((pauses) => {
  for (const { duration } of pauses.getEntries()) longestGcMs = Math.max(longestGcMs, Math.round(duration));
}).observe({ type: 'gc' });
process.on('disconnect', () => process.exit(0));
process.on('message', () => {
  // Waits for the monitor's timer to fire, so that it records a stall that has just ended.
  setTimeout(() => {
    const vitals: Vitals = {
      residentMb: Math.round(process.memoryUsage.rss() / 2 ** 20),
      longestStallMs: Math.round(delays.max / 1e6),
      longestGcMs,
    };
    longestGcMs = 0;
    delays.reset();
    // After a reset the monitor needs one tick before it measures again.
    setTimeout(() => process.send?.(vitals), 5);
  }, 5);
});
process.send?.(stack.addresses);
