/**
 * Sends large messages to each packaged program, and compares its peak resident memory with the memory that it is
 * deployed with. One process receives all loads, because memory that an earlier load leaves behind adds to the next.
 * No limit is enforced, so a program that does not fit reports the peak of its last load. It needs Linux and openssl.
 */
import { type Limits, limits } from '../limits.ts';
import { measureAbandonedRows } from './abandoned-rows.ts';
import { type Connect, overTls } from './connections.ts';
import { type LoadResult, runLoads } from './instance.ts';
import { commonLoads, createLoad, jsonBacklog, type Load, recurringKeys, resumingStreams } from './loads.ts';
import { packagePrograms, type Program, PROGRAMS } from './programs.ts';
import { outageLoad, publishOutage } from './publish-outage.ts';

type Print = (line: string) => void;

/** A function needs the larger margin, because its peak rises if it lacks CPU. */
const MAX_FUNCTION_MIB = 430;
/** In an outage, every request keeps its message until the publish times out. */
const MAX_OUTAGE_MIB = 470;
const MIN_MARGIN = 0.1;

export const MEMORY_PARTS: readonly string[] = [
  ...PROGRAMS.keys(),
  'growth',
  'outbox',
  'selector',
  'fifo-outage',
  'pipeline-outage',
];

/** Sets the exit code to 1 if a program uses up its margin, grows too much or does not pass on a message. */
export async function memory(print: Print, parts: readonly string[]): Promise<object> {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  await packagePrograms();
  const checks = limits(print);
  const figures: Record<string, object> = {};
  for (const [name, program] of PROGRAMS) {
    if (parts.includes(name)) figures[name] = await measurePeak(name, program, checks, print);
    if (name === 'dedup' && parts.includes('selector'))
      figures['selector'] = await measureSelector(program, checks, print);
    if (name === 'fifo' && parts.includes('outbox'))
      figures['outbox'] = await measureAbandonedRows(program, checks, print);
    if (parts.includes(`${name}-outage`))
      figures[`${name}-outage`] = await measureOutage(`${name}-outage`, program, checks, print);
    if (name === 'service-push' && parts.includes('growth'))
      figures['growth'] = await measureGrowth(program, checks, print);
  }
  if (checks.missed().length > 0) process.exitCode = 1;
  return { ...figures, missed: checks.missed() };
}

async function measurePeak(name: string, program: Program, checks: Limits, print: Print): Promise<object> {
  const loads = [
    ...commonLoads(program.concurrency),
    ...(program.hasStreams ? [resumingStreams()] : []),
    ...(program.input.kind === 'task' ? [recurringKeys()] : []),
  ];
  const results = await runAndReport(name, program, loads, checks, print);
  const peakMib = results.at(-1)?.peakMib ?? Number.NaN;
  const marginPercent = Math.floor(100 * (1 - peakMib / program.memoryMib));
  const maxMib = program.target ? MAX_FUNCTION_MIB : Math.floor(program.memoryMib * (1 - MIN_MARGIN));
  checks.atMost(`${name}, peak MiB (margin ${marginPercent}%)`, peakMib, maxMib);
  return { peakMib, memoryMib: program.memoryMib, marginPercent, results };
}

/** The messages share one body, so the selector also needs their attribute. */
async function measureSelector(dedup: Program, checks: Limits, print: Print): Promise<object> {
  const env = { ...dedup.env, SELECT_DEDUP_ID: '["body:/type","attribute:dedupId"]' };
  const results = await runAndReport('selector', { ...dedup, env }, [jsonBacklog()], checks, print);
  const peakMib = results.at(-1)?.peakMib ?? Number.NaN;
  checks.atMost('selector, peak MiB', peakMib, MAX_FUNCTION_MIB);
  return { peakMib, results };
}

async function measureOutage(name: string, program: Program, checks: Limits, print: Print): Promise<object> {
  const { connect, countWakeUps } = publishOutage();
  const results = await runAndReport(name, program, [outageLoad()], checks, print, connect);
  const peakMib = results.at(-1)?.peakMib ?? Number.NaN;
  // Without enough wake-ups during the outage, the peak would show only the pushes.
  checks.atLeast(`${name}, wake-ups during the outage`, countWakeUps(), program.concurrency);
  checks.atMost(`${name}, peak MiB`, peakMib, MAX_OUTAGE_MIB);
  return { peakMib, wakeUps: countWakeUps(), results };
}

/** Each message has its own key, so that memory per stream counts as well as memory per message. */
async function measureGrowth(program: Program, checks: Limits, print: Print): Promise<object> {
  const loads = [
    createLoad('1,000 of 100 KB', { count: 1_000, bytes: 100_000 }),
    createLoad('10,000 of 100 KB', { count: 10_000, bytes: 100_000 }),
  ];
  const results = await runAndReport('growth', program, loads, checks, print);
  const [few = Number.NaN, many = Number.NaN] = results.map(({ peakMib }) => peakMib);
  checks.atMost('growth, peak after ten times as many messages ÷ peak', many / few, 1.2);
  return { ratio: many / few, results };
}

async function runAndReport(
  name: string,
  program: Program,
  loads: readonly Load[],
  checks: Limits,
  print: Print,
  connect: Connect = overTls,
): Promise<LoadResult[]> {
  const results: LoadResult[] = [];
  for await (const result of runLoads(program, loads, print, connect)) {
    print(`${name}, ${result.load}: peak ${result.peakMib} MiB, ${result.seconds} s`);
    results.push(result);
  }
  const missing = results.reduce((sum, result) => sum + result.missing, 0);
  checks.atMost(`${name}, missing messages`, missing, 0);
  checks.atLeast(
    `${name}, completed loads`,
    results.filter(({ hasEnded }) => !hasEnded).length,
    loads.length,
  );
  return results;
}
