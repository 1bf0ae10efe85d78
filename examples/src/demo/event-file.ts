/**
 * Reads an events file: newline-delimited JSON that may have blank lines and comments. The whole file is validated
 * before anything starts.
 */
import { InputError, jsonLines, readText } from 'pubsub-guarantees/internal/input';
import { type DemoEvent, EventError, parseEvent } from './event.ts';
import { UsageError } from './options.ts';

/** A run is limited in size because the stack keeps everything in memory. */
const MOST_EVENTS = 10_000;
const MOST_BYTES = 64 * 1_024 * 1_024;
/** Each publisher is a client with its own connection. */
const MOST_PUBLISHERS = 10;

/** Throws UsageError for a file that cannot be read or is not a valid events file. */
export async function readEvents(file: string, nowMs: number): Promise<readonly DemoEvent[]> {
  try {
    return parseEvents(readText(file, { maxBytes: MOST_BYTES }), file, nowMs);
  } catch (error) {
    throw asUsageError(error);
  }
}

/** Throws a UsageError that names the file, the line number, the field and the expected value. */
export function parseEvents(text: string, file: string, nowMs: number): readonly DemoEvent[] {
  const events: DemoEvent[] = [];
  const publishers = new Set<string>();
  for (const [value, line] of linesOf(text, file)) {
    const event = parseLine(value, file, line, nowMs);
    events.push(event);
    publishers.add(event.publisher);
    if (events.length > MOST_EVENTS) {
      throw new UsageError(
        `${file}:${line}: The file has too many events. Expected: at most ${MOST_EVENTS}.`,
      );
    }
    if (publishers.size > MOST_PUBLISHERS) {
      throw new UsageError(
        `${file}:${line}: field publisher is "${event.publisher}", number ${publishers.size}. Expected: at most ${MOST_PUBLISHERS} different publishers.`,
      );
    }
  }
  if (events.length === 0)
    throw new UsageError(`${file}: The file has no events. Expected: one JSON object per line.`);
  return events;
}

function parseLine(value: unknown, file: string, line: number, nowMs: number): DemoEvent {
  try {
    return parseEvent(value, line, nowMs);
  } catch (error) {
    if (error instanceof EventError) throw new UsageError(`${file}:${line}: ${error.message}`);
    throw error;
  }
}

function* linesOf(text: string, file: string): ReturnType<typeof jsonLines> {
  try {
    yield* jsonLines(text, file);
  } catch (error) {
    throw asUsageError(error);
  }
}

const asUsageError = (error: unknown): unknown =>
  error instanceof InputError
    ? new UsageError(`${error.message.replace(/\.$/, '')}. Expected: one JSON object per line.`)
    : error;
