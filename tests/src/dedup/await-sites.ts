/**
 * Scans the deduplication sources for every await of the store, the clock or the handler. All other awaits wait for one
 * of these calls.
 */
import { callerIn, matchesIn } from '../engine/places.ts';
import type { CrashTiming } from '#shared/testing/engine/process.ts';

/**
 * A point at which a test can crash a worker: before or after (`when`) the call at `site`, which has the form
 * `file.ts:line`.
 */
export type Place = Readonly<{
  when: CrashTiming;
  site: string;
  /** The file, the function and the call. */
  name: string;
  call: Call;
}>;

export type Call =
  | 'sleep'
  | 'await next'
  | `documents.${'create' | 'read' | 'update' | 'remove'}`
  | `rows.${'take' | 'renew' | 'finish' | 'free'}`;

const FOLDER = new URL('../../../shared/src/dedup/', import.meta.url);
const FILES = ['claiming.ts', 'shared-polls.ts', 'run-claimed.ts', 'lease.ts'];
const CALL =
  /\bsleep(?=\(clock)|\bdocuments\.(?:create|read|update|remove)(?=\()|\brows\.(?:take|renew|finish|free)(?=\()|await next(?=\()/g;
const FUNCTION = /(?:function|const) (\w+) ?(?:<\w+>)?(?:\(|= async)/;

/**
 * Lists every point at which a test can crash a worker. `protocol` is the source file that calls the claim store under
 * test.
 */
export function everyPlace(protocol = 'document-claims.ts'): readonly Place[] {
  const names = new Set<string>();
  return matchesIn(FOLDER, [...FILES, protocol], CALL).flatMap(
    ({ file, line, match, text, above }): Place[] => {
      const call = match[0] as Call;
      const room = [...above, text].findLast((one) => FUNCTION.test(one)) ?? '';
      const first = `${file} ${FUNCTION.exec(room)?.[1] ?? ''}: ${call}`;
      const name = names.has(first) ? `${first}, again` : first;
      names.add(name);
      const before: Place = { when: 'before', site: `${file}:${line}`, name, call };
      return call === 'sleep' ? [before] : [before, { ...before, when: 'after' }];
    },
  );
}

const SOURCE = /\/shared\/src\/dedup\/([\w-]+\.ts)$/;
/**
 * How many stack frames to search for the caller of each kind of call. The numbers are small, because each frame takes
 * time to capture.
 */
const FRAMES: Readonly<Partial<Record<Call, number>>> = { sleep: 8, 'await next': 12 };
const FRAMES_OF_DOCUMENTS = 6;

/** Returns the line in the dedup folder that is making this call, ignoring stack frames from other folders. */
export const siteOf = (call: Call): string => callerIn(SOURCE, FRAMES[call] ?? FRAMES_OF_DOCUMENTS) ?? call;
