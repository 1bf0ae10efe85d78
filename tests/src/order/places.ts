/**
 * Finds the crash points of ordered delivery by scanning its source files. A crash point is a line that awaits the
 * store, the payload store, the outbox, the dead-letter topic or the handler.
 *
 * Every other `await` waits indirectly for such a request, or for a timer. A crash during a timer is equivalent to a
 * crash before the next request.
 */
import { readdirSync } from 'node:fs';
import { callerIn, matchesIn } from '../engine/places.ts';
import type { Request } from './faulty-store.ts';

/** The crash point inside the handler. */
export const HANDLER = 'the handler';
/** The crash point where the consumer or an operator publishes a dead letter. */
export const DEAD_LETTER = 'the dead letter';
/** The crash point at a forwarding handler's Publish request. */
export const PUBLISH = 'the publish';
/**
 * Matches the rare requests that the simulation need not reach. The sweep's count only feeds metrics. The transaction
 * that follows repeated conflicts has its own test.
 */
const SELDOM = /^sweep:\d+ count$|^decided-commit:\d+ transact$/;
/**
 * Matches the reads inside the transaction that follows repeated conflicts. The same reads outside a transaction are
 * separate crash points.
 */
const IN_SELDOM = /^decided-commit:\d+ (read|held)$/;

const FOLDER = new URL('../../../shared/src/order/', import.meta.url);
/** Matches the files that are not scanned: store adapters and tests. */
const OTHERS = /\.test\.ts$|^(?:memory|firestore)/;
const SOURCE = /\/shared\/src\/order\/([a-z-]+)\.ts$/;
const REQUEST =
  /(?:\bstore|\bpayloads|\brepair|\baccess|^\s*)\.(read|commit|hold|transact|held|list|count|countHeld|put|get|done|republish)(?:\?\.)?\(/g;

/** Lists all crash points, for example `cycle:87 held`. */
export function everyPlace(): readonly string[] {
  const files = readdirSync(FOLDER).filter((name) => name.endsWith('.ts') && !OTHERS.test(name));
  const found = matchesIn(FOLDER, files, REQUEST)
    .filter(({ match: [text], above }) => !/^\s*\./.test(text) || /\bstore$/.test(above.at(-1) ?? ''))
    .map(({ file, line, match }) => `${file.replace('.ts', '')}:${line} ${match[1]}`);
  return [HANDLER, DEAD_LETTER, PUBLISH, ...found.filter((place) => !SELDOM.test(place))];
}

/** Whether the random simulation need not reach this crash point, because the same request is also made elsewhere. */
export const isSeldom = (place: string): boolean => SELDOM.test(place) || IN_SELDOM.test(place);

/** Returns the crash point of the current request. Slow, because it captures a stack trace. */
export function placeOf(request: Request): string {
  if (request === 'publish') return PUBLISH;
  return request === 'dead letter' ? DEAD_LETTER : `${callerIn(SOURCE) ?? 'somewhere'} ${request}`;
}
