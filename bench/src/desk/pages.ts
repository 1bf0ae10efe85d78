/**
 * Measures the latency and Firestore reads of the first page of each Desk list, with a large database on the local
 * stack.
 *
 * The local server sorts an index on its first query, whereas Firestore maintains indexes continuously. The first
 * request for each page is therefore reported separately.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mock } from 'node:test';
import { Firestore, Query } from '@google-cloud/firestore';
import { startToolkit, until } from 'pubsub-guarantees-emulator';
import { median } from '../median.ts';
import { A_GROUP, largeDatabase } from './large-database.ts';

const LOOKS = 7;
const PAGES = [
  'dead-letters/groups',
  'dead-letters/list',
  `dead-letters/list?group=${A_GROUP}`,
  'dead-letters/list?key=key-7',
  'dead-letters/list?consumer=dedup',
  'streams/list',
  'streams/list?state=blocked',
  'streams/list?state=waiting',
  'schedules/list',
  'schedules/list?prefix=key-7',
  // The following Desk pages exist only on the local stack. They read the local servers' in-memory state.
  'streams',
  'waiting',
  'documents',
];

/**
 * Counts reads as Firestore bills them: one per document, one per 1,000 counted documents, and at least one per query.
 */
async function readsOf(work: () => Promise<unknown>): Promise<number> {
  // The package does not export the aggregate query class, so its prototype is taken from an instance.
  const aggregation = new Firestore().collection('any').count();
  const [gets, queries, counts] = [
    mock.method(Firestore.prototype, 'getAll'),
    mock.method(Query.prototype, 'get'),
    mock.method(Object.getPrototypeOf(aggregation) as typeof aggregation, 'get'),
  ];
  await work();
  let reads = 0;
  for (const { result } of gets.mock.calls) reads += (await result)?.length ?? 0;
  for (const { result } of queries.mock.calls) reads += Math.max((await result)?.size ?? 0, 1);
  for (const { result } of counts.mock.calls)
    reads += Math.ceil(Number((await result)?.data()['count']) / 1_000) || 1;
  mock.reset();
  return reads;
}

/** Measures in a child process, because the documents need a larger heap than Node gives by default. */
export async function deskPages(print: (line: string) => void, size: number): Promise<object> {
  const child = fork(import.meta.filename, [String(size)], {
    execArgv: [...process.execArgv, '--max-old-space-size=12000', '--max-semi-space-size=64'],
  });
  let figures: object | undefined;
  child.on('message', (message: string | object) => {
    if (typeof message === 'string') print(message);
    else figures = message;
  });
  const [code, signal] = await once(child, 'close');
  if (figures === undefined) throw new Error(`the measuring process ended with ${signal ?? code}`);
  return figures;
}

async function millisecondsOf(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return Math.round(performance.now() - began);
}

async function measure(print: (line: string) => void, size: number): Promise<object> {
  // Sweeps are disabled, because they would process the synthetic streams.
  const toolkit = await startToolkit({ swept: [] });
  const hasRows = async (page: string): Promise<boolean> =>
    (await (await fetch(`${toolkit.addresses.control}/desk/${page}`)).text()).includes('<td');
  try {
    await toolkit.load({ ...toolkit.save(), firestore: { databases: [largeDatabase(size)] } });
    print(`loaded after ${Math.round(process.cpuUsage().user / 1e6)} s of CPU`);
    const firstMs: number[] = [];
    // The request is retried, because a store call may time out while the index is being sorted.
    for (const page of PAGES)
      firstMs.push(await millisecondsOf(() => until(() => hasRows(page), `${page} has rows`)));
    print(
      `indexed after ${Math.round(process.cpuUsage().user / 1e6)} s of CPU, in ${(process.memoryUsage.rss() / 1e9).toFixed(1)} GB`,
    );
    const row = (what: string, cells: readonly unknown[]): void =>
      print(what.padEnd(42) + cells.map((cell) => String(cell).padStart(14)).join(''));
    row(`${LOOKS} looks at`, ['median, ms', 'slowest, ms', 'reads', 'indexing, ms']);
    const figures: Record<string, object> = {};
    for (const [index, page] of PAGES.entries()) {
      const open = async (): Promise<void> => {
        if (!(await hasRows(page))) throw new Error(`${page} has no row`);
      };
      const times: number[] = [];
      for (let look = 0; look < LOOKS; look += 1) times.push(await millisecondsOf(open));
      const reads = await readsOf(open);
      figures[page] = {
        medianMs: median(times),
        slowestMs: Math.max(...times),
        reads,
        firstMs: firstMs[index],
      };
      row(page, Object.values(figures[page]));
    }
    return figures;
  } finally {
    await toolkit.close();
  }
}

if (import.meta.main) {
  const figures = await measure((line) => process.send?.(line), Number(process.argv[2]));
  process.send?.(figures, () => process.exit());
}
