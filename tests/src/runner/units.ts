/**
 * Which test files share a process. The rule looks at what a file reaches through its imports, never at its name.
 *
 * Files share a process, which saves its start and the loading of Google's clients, unless a file changes its process
 * when it is loaded (the length of stack traces, hooks in a shared module, a search before the first test). There are
 * three kinds, and files of different kinds never share:
 *
 * - `children`: the file can start other processes, and mostly waits for them.
 * - `sockets`: it can open sockets or threads.
 * - `memory`: everything else.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { importReader, type Reached } from './imports.ts';

export type Kind = 'children' | 'sockets' | 'memory';

/** What one process runs. */
export type Unit = Readonly<{ kind: Kind; isShared: boolean; files: readonly string[] }>;

const CHILDREN = /^node:(?:child_process|cluster)$/;
const SOCKETS =
  /^(?:node:(?:net|tls|https?|http2|dgram|worker_threads|inspector(?:\/promises)?)|@google-cloud\/.+|@grpc\/.+|google-.+|ioredis)$/;
/** At the beginning of a line, thus when the file is loaded. */
const AT_LOAD =
  /^(?:(?:Object\.assign\()?process\.|globalThis\.|Error\.|await |(?:const|let) .*= await |before(?:Each)?\(|after(?:Each)?\()/m;
const HOOKS_OF_A_TEST = /^(?:before|after)(?:Each)?\(/gm;
/** A shared process has this variable anyway: it keeps Google's clients from looking for a metadata server. */
const NO_METADATA_SERVER = /^process\.env\['METADATA_SERVER_DETECTION'\]/m;
/** A process takes at most so many files, so that the processors have equal shares. */
const MOST_FILES: Readonly<Record<Kind, number>> = { children: 6, sockets: 12, memory: 20 };

export function kindOf({ modules }: Reached): Kind {
  if ([...modules].some((name) => CHILDREN.test(name))) return 'children';
  return [...modules].some((name) => SOCKETS.test(name)) ? 'sockets' : 'memory';
}

/** Whether loading the file leaves its process fit for others, judged by the text of its sources. */
export function canShare({ sources }: Reached, read: (file: string) => string): boolean {
  return !sources.some((file) => {
    const text = read(file).replace(NO_METADATA_SERVER, '');
    // Hooks of the test file itself belong to its suite; those of a file that several load would be the first one's.
    return AT_LOAD.test(file.endsWith('.test.ts') ? text.replaceAll(HOOKS_OF_A_TEST, '') : text);
  });
}

/** Every file in exactly one unit. Within each kind the shared ones come first, because they take longest. */
export function units(root: string, files: readonly string[]): readonly Unit[] {
  const reachedFrom = importReader();
  const texts = new Map<string, string>();
  const read = (file: string): string => {
    const text = texts.get(file) ?? readFileSync(file, 'utf8');
    texts.set(file, text);
    return text;
  };
  const kinds = Map.groupBy(files, (file) => kindOf(reachedFrom(join(root, file))));
  return (['children', 'sockets', 'memory'] as const).flatMap((kind) => {
    const { shared = [], alone = [] } = Object.groupBy(kinds.get(kind) ?? [], (file) =>
      canShare(reachedFrom(join(root, file)), read) ? 'shared' : 'alone',
    );
    return [
      ...dealt(shared, MOST_FILES[kind]).map((group) => ({ kind, isShared: true, files: group })),
      ...alone.map((file) => ({ kind, isShared: false, files: [file] })),
    ];
  });
}

/** A process for each file of the unit: long searches would only wait for each other. */
export const apart = ({ kind, files }: Unit): readonly Unit[] =>
  files.map((file) => ({ kind, isShared: false, files: [file] }));

/** In turn, so that the slow files of one folder do not wait for each other. */
function dealt(files: readonly string[], most: number): readonly (readonly string[])[] {
  const count = Math.ceil(files.length / most);
  return [...Map.groupBy(files, (_file, index) => index % count).values()];
}
