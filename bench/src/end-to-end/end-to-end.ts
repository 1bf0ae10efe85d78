/**
 * Measures how much latency and billable CPU time each guarantee adds. The baseline is a function that only forwards
 * messages.
 */
import { percentile } from '../median.ts';
import { STORE_DELAY_MS } from '../metered-firestore.ts';
import { DEPLOYED_CONCURRENCY } from '../pushes.ts';
import { measureOrderingKey, type Run, subjects } from './functions.ts';

/** Maps the number of concurrent pushes to the number of messages in the run. */
const LOADS = new Map([
  [1_000, 6_000],
  [DEPLOYED_CONCURRENCY, 4_000],
  [20, 3_000],
  [1, 500],
]);
/** The number of unmeasured messages that let V8 compile the function's hot paths. */
const WARM_UP = 4_000;
const LATENCY_SAMPLES = 500;

export async function endToEnd(print: (line: string) => void, size: number): Promise<object> {
  const bare = new Map<number, Run>();
  const rows: object[] = [];
  print(line('', ['outstanding', 'CPU ms', '× bare', 'messages/s', '× bare']));
  for await (const { name, push } of subjects(print)) {
    await push(Math.ceil(WARM_UP * size), 1_000);
    for (const [outstanding, count] of LOADS) {
      const run = await push(Math.ceil(count * size), outstanding);
      const base = bare.get(outstanding) ?? run;
      bare.set(outstanding, base);
      const figures = {
        outstanding,
        cpuMs: rounded(run.cpuMs),
        cpuRatio: rounded(run.cpuMs / base.cpuMs),
        perSecond: Math.round(run.perSecond),
        rateRatio: rounded(run.perSecond / base.perSecond),
      };
      print(line(name, Object.values(figures)));
      rows.push({ name, ...figures });
    }
  }
  return { rows };
}

/**
 * Measures the time from push to ack, one message at a time. Firestore and Cloud Tasks calls are delayed by 15 ms, but
 * Pub/Sub and Redis calls are not. That time limits an ordering key, so the last row has one key's rate through `dedup`.
 */
export async function latency(print: (line: string) => void, size: number): Promise<object> {
  const action = { type: 'delay', ms: STORE_DELAY_MS };
  const rows: object[] = [];
  let bare: Readonly<{ p50: number; p99: number }> | undefined;
  let orderingKeyPerSecond = 0;
  print(line('ms', ['p50', 'p99', 'p50 added', 'p99 added']));
  for await (const subject of subjects(print)) {
    const { name, stack, push } = subject;
    await push(Math.ceil(LATENCY_SAMPLES * size), 20);
    stack.faults.set({ rules: ['firestore', 'tasks'].map((service) => ({ service, method: '*', action })) });
    const { latenciesMs } = await push(Math.ceil(LATENCY_SAMPLES * size), 1);
    const [p50, p99] = [rounded(percentile(latenciesMs, 0.5)), rounded(percentile(latenciesMs, 0.99))];
    bare ??= { p50, p99 };
    const figures = { p50, p99, addedP50: rounded(p50 - bare.p50), addedP99: rounded(p99 - bare.p99) };
    print(line(name, Object.values(figures)));
    rows.push({ name, ...figures });
    if (name === 'dedup, Firestore')
      orderingKeyPerSecond = rounded(await measureOrderingKey(subject, Math.ceil(LATENCY_SAMPLES * size)));
  }
  print(`dedup, Firestore, one ordering key: ${orderingKeyPerSecond} messages/s`);
  return { storeDelayMs: STORE_DELAY_MS, rows, orderingKeyPerSecond };
}

const rounded = (value: number): number => Number(value.toFixed(2));

const line = (name: string, cells: readonly (string | number)[]): string =>
  name.padEnd(18) + cells.map((cell) => String(cell).padStart(12)).join('');
