/** The overview's sample of the streams that have messages to handle. */
import type { ListedStream } from '../../order/stream/stream-store.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import { readEach } from '../core/many-consumers.ts';
import type { ReportCache } from '../core/report-cache.ts';
import { thresholdsOf } from '../core/traffic.ts';
import { type Link, link } from '../core/view.ts';
import { ALL_DUE_STREAMS_QUERY } from '../diagnosis/scans.ts';
import { countText } from './overview-counts.ts';

type LongStream = Readonly<{ consumer: string; key: string; held: number }>;

/** Each stream costs one read. Running streams are listed too, because they are due when their lease ends. */
const MAX_STREAMS = 200;

export function listDueStreams(
  desk: Desk,
  consumerConfig: DescribedFunction,
  cached: ReportCache,
): Promise<readonly ListedStream[]> {
  const { consumer } = consumerConfig;
  return cached(`due streams of ${consumer}`, async () => {
    if (consumerConfig.streams === undefined) return [];
    const listedStreams: ListedStream[] = [];
    let pageToken: string | undefined;
    do {
      const query = { ...ALL_DUE_STREAMS_QUERY, limit: MAX_STREAMS, ...(pageToken && { after: pageToken }) };
      const page = await desk.storesOf(consumerConfig).streams.list(consumer, query);
      listedStreams.push(...page.streams);
      pageToken = page.next;
    } while (pageToken !== undefined && listedStreams.length < MAX_STREAMS);
    return listedStreams;
  });
}

/**
 * Returns each consumer's longest stream, if it holds more than the backlog threshold. Held messages are acknowledged,
 * so no backlog shows them. An import causes a long stream too, so it is no problem.
 */
export async function findLongStreams(desk: Desk, cached: ReportCache): Promise<readonly LongStream[]> {
  const longStreams = await readEach(desk.clock, desk.description.functions, async (consumerConfig) => {
    const { consumer } = consumerConfig;
    return (await listDueStreams(desk, consumerConfig, cached).catch(() => []))
      .flatMap((each) => ('state' in each ? { consumer, key: each.ref.key, held: each.state.held } : []))
      .filter(({ held }) => held > thresholdsOf(desk).backlog)
      .toSorted((a, b) => b.held - a.held)
      .slice(0, 1);
  });
  return longStreams.flat();
}

export const longStreamLink = ({ consumer, key, held }: LongStream): Link =>
  link(
    `${consumer}: stream ${key} has ${countText(held, 'message', 'messages')} left to handle.`,
    'streams show',
    {
      consumer,
      key,
    },
  );
