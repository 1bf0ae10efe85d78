/** The counts in Desk's menu. A viewer may see all of them. */
import { countDeadJobs } from './actions/jobs.ts';
import { countOutboxFailures } from './actions/outbox.ts';
import { countParkedSagas } from './actions/sagas.ts';
import type { Desk } from './core/desk.ts';
import { countOpenDeadLetters } from './dead-letters/lists.ts';

/** Each count is a label such as `3` or `99+`. It is undefined if it is zero or could not be read. */
export type Attention = Readonly<
  Partial<Record<'deadLetters' | 'streams' | 'runs' | 'outbox', string | undefined>>
>;

type Count = number | `${number}+`;

const MAX_DISPLAYED_COUNT = 99;
/** Counting sagas, jobs and outbox failures reads whole records, so it stops early. */
const MAX_RECORDS_READ = 10;

const markCapped = (count: number): Count => (count < MAX_RECORDS_READ ? count : `${count}+`);

/** Counts open dead letters, blocked or waiting streams, parked sagas plus dead jobs, and outbox failures. */
export async function readMenuCounts(desk: Desk): Promise<Attention> {
  const orderedFunctions = desk.description.functions.filter(({ streams }) => streams !== undefined);
  const [deadLetters, streams, runs, outbox] = await Promise.all([
    toLabel([countOpenDeadLetters(desk.records)]),
    toLabel(
      orderedFunctions.flatMap((consumerConfig) =>
        (['blocked', 'waiting'] as const).map(async (state) =>
          desk.storesOf(consumerConfig).streams.count(consumerConfig.consumer, state),
        ),
      ),
    ),
    toLabel([countParkedSagas, countDeadJobs].map((count) => count(desk, MAX_RECORDS_READ).then(markCapped))),
    toLabel([countOutboxFailures(desk, MAX_RECORDS_READ).then(markCapped)]),
  ]);
  return { deadLetters, streams, runs, outbox };
}

/** A part that is capped or fails makes the sum a lower bound. */
async function toLabel(reads: readonly Promise<Count>[]): Promise<string | undefined> {
  const parts = await Promise.all(reads.map((read) => read.catch((): Count => '0+')));
  const sum = parts.reduce<number>((total, part) => total + Number.parseInt(String(part), 10), 0);
  if (sum === 0) return undefined;
  const isExact = sum <= MAX_DISPLAYED_COUNT && parts.every((part) => typeof part === 'number');
  return isExact ? String(sum) : `${Math.min(sum, MAX_DISPLAYED_COUNT)}+`;
}
