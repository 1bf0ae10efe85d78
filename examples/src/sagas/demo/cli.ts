/**
 * `npm run demo:saga`: checks that every saga completes or compensates while its processes are killed. It exits with
 * code 0 on success, 1 if an effect is repeated or a saga is partial or unfinished, and 2 for invalid options.
 */
import { parseArgs } from 'node:util';
import { systemClock } from 'pubsub-guarantees';
import { progressOn } from '../../demo/progress.ts';
import { holds, judge } from './check-effects.ts';
import type { RunFacts } from './run.ts';

const USAGE = `npm run demo:saga -- [options]

  --orders N   Run N sagas, from 1 to 2000 (default 64).
  --kills N    Kill N processes in rotation, from 0 to 500 (default 5, which kills each one once).
  --limit S    Stop waiting for unfinished sagas after S seconds, from 1 to 3600 (default 300).
  --json       Print only the final line of JSON.
  --help`;

class UsageError extends Error {}

type Options = Readonly<{ orders: number; kills: number; limit: number; json: boolean; help: boolean }>;

function optionsOf(args: readonly string[]): Options {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean', default: false } as const;
  let values;
  try {
    const options = { orders: text, kills: text, limit: text, json: flag, help: flag };
    ({ values } = parseArgs({ args: [...args], options }));
  } catch (error) {
    throw new UsageError(error instanceof Error ? (error.message.split('\n')[0] ?? '') : String(error));
  }
  const { orders = '64', kills = '5', limit = '300', json, help } = values;
  return {
    orders: wholeNumber('orders', orders, 1, 2_000),
    kills: wholeNumber('kills', kills, 0, 500),
    limit: wholeNumber('limit', limit, 1, 3_600),
    json,
    help,
  };
}

function wholeNumber(name: string, text: string, least: number, most: number): number {
  const value = /^\d{1,4}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= least && value <= most) return value;
  throw new UsageError(`--${name} is ${JSON.stringify(text)}. Expected: ${least} to ${most}.`);
}

async function main(): Promise<number> {
  const { orders, kills, limit, json, help } = optionsOf(process.argv.slice(2));
  if (help) {
    console.log(USAGE);
    return 0;
  }
  // The servers and Google's clients take a second to load, so import them only after the options are validated.
  const { onOrphaned } = await import('pubsub-guarantees-emulator');
  const { runSagas } = await import('./run.ts');
  const clock = systemClock();
  const began = clock.monotonic();
  const progress = progressOn(process.stderr, clock.monotonic);
  const interrupted = new AbortController();
  // The stack's processes and the participants exit with this process.
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(name, () => process.exit(130));
  onOrphaned(() => process.exit(143));
  const over = setTimeout(() => interrupted.abort(), limit * 1_000);
  try {
    const facts = await runSagas({
      orders,
      kills,
      signal: interrupted.signal,
      show: (text) => progress.show(text),
    });
    const report = judge(facts.ends, facts.counted);
    const held = holds(report);
    progress.close();
    if (!json) console.log(table(facts, held));
    const seconds = Math.round((clock.monotonic() - began) / 100) / 10;
    console.log(JSON.stringify({ ...report, seconds }));
    return held ? 0 : 1;
  } finally {
    clearTimeout(over);
    progress.close();
  }
}

function table({ ends, counted, killed, kitchenDied, backlog }: RunFacts, held: boolean): string {
  const rows = [...Map.groupBy(ends, ({ kind }) => kind)].map(([kind, own]) => {
    const count = (is: (end: (typeof own)[number]) => boolean): number => own.filter(is).length;
    return [
      kind,
      own.length,
      count(({ state }) => state === 'completed'),
      count(({ state }) => state === 'compensated'),
      count(({ state }) => state === 'running' || state === 'compensating'),
      count(({ wasInDoubt }) => wasInDoubt),
    ];
  });
  const head = ['orders', 'sagas', 'completed', 'compensated', 'open', 'pivot in doubt'];
  const width = Math.max(...rows.map(([kind]) => String(kind).length));
  const line = (cells: readonly unknown[]): string =>
    cells
      .map((cell, column) => (column === 0 ? String(cell).padEnd(width) : String(cell).padStart(12)))
      .join('  ');
  const names = Object.entries(killed).map(([name, count]) => `${name} ${count}`);
  return [
    line(head),
    ...rows.map(line),
    '',
    `SIGKILL: ${names.join(', ')}; the kitchen, between its commit and its reply: ${kitchenDied}`,
    `effects: ${counted.effects.length} committed; ${counted.dropped} handler calls were rolled back`,
    `left in subscriptions: ${backlog}`,
    held ? 'held: every saga completed or compensated' : 'NOT held',
  ].join('\n');
}

// Otherwise Google's clients search for a metadata server and warn that there is none.
process.env['METADATA_SERVER_DETECTION'] ??= 'none';
try {
  process.exit(await main());
} catch (error) {
  console.error(`demo: ${error instanceof Error ? error.message : String(error)}`);
  process.exit(error instanceof UsageError ? 2 : 1);
}
