/**
 * Lists the messages that are neither delivered nor dead-lettered, with the reason. If a message waits for a sequence
 * number that the file never publishes, the demo stops waiting and reports that number.
 */
import { type Position, positionOf } from './logical.ts';
import { supersededOf } from './superseded.ts';
import { nameOf, type Trace } from './trace.ts';

export type Missing = Readonly<{
  trace: Trace;
  text: string;
  /** True if the message waits for a sequence number that the file never publishes. */
  hopeless: boolean;
}>;

type Stream = { available: Set<number>; delivered: Set<number> };

export function missingOf(traces: readonly Trace[]): readonly Missing[] {
  const streams = streamsOf(traces);
  const superseded = supersededOf(traces);
  const awaited = traces.filter((trace) => isOpen(trace) && !superseded.has(trace));
  return awaited.map((trace) => {
    const { lane } = trace.logical;
    const position = firstPosition(trace);
    const stream = position && streams.get(streamName(lane.source, position.key));
    if (position === undefined || stream === undefined) {
      return { trace, text: `${nameOf(trace)}: not delivered`, hopeless: false };
    }
    const gap = firstAbsent(stream.available);
    if (position.number > gap) {
      const text = `${nameOf(trace)}: held, key ${JSON.stringify(position.key)} waits for number ${gap}, which the file does not publish`;
      return { trace, text, hopeless: true };
    }
    const next = firstAbsent(stream.delivered);
    const why = next < position.number ? `, the key waits for number ${next}` : '';
    return { trace, text: `${nameOf(trace)}: not delivered${why}`, hopeless: false };
  });
}

/** Published at least once, and neither delivered nor dead-lettered. */
function isOpen({ logical, arrivals, deadLetters }: Trace): boolean {
  const published = logical.calls.some(({ messageId }) => messageId !== undefined);
  return published && deadLetters.length === 0 && !arrivals.some(({ arrival }) => arrival.effect);
}

function firstPosition({ logical }: Trace): Position | undefined {
  const event = logical.calls[0]?.event;
  return event && logical.lane.inOrder ? positionOf(event.attributes, event.orderingKey) : undefined;
}

export const streamName = (topic: string, key: string): string => JSON.stringify([topic, key]);

function streamsOf(traces: readonly Trace[]): ReadonlyMap<string, Stream> {
  const streams = new Map<string, Stream>();
  for (const trace of traces) {
    const delivered = trace.arrivals.some(({ arrival }) => arrival.effect);
    // A dead-lettered message leaves a gap in its stream, unless it was also delivered.
    if (trace.deadLetters.length > 0 && !delivered) continue;
    for (const { event } of trace.logical.calls) {
      const position = trace.logical.lane.inOrder && positionOf(event.attributes, event.orderingKey);
      if (!position) continue;
      const name = streamName(event.topic, position.key);
      const stream = streams.get(name) ?? { available: new Set(), delivered: new Set() };
      streams.set(name, stream);
      stream.available.add(position.number);
      if (delivered) stream.delivered.add(position.number);
    }
  }
  return streams;
}

function firstAbsent(numbers: ReadonlySet<number>): number {
  let next = 1;
  while (numbers.has(next)) next += 1;
  return next;
}
