/**
 * Runs a store benchmark on each Firestore server in turn: the local server, the local server with added latency, and
 * Google's emulator if it is installed.
 */
import { startOfficialFirestore } from 'pubsub-guarantees-emulator/official';
import { type Limits, limits } from '../limits.ts';
import { officialEmulators } from './java.ts';
import { startEmbedded } from './start.ts';

type Print = (line: string) => void;

const STORE_DELAY_MS = 15;

/** The workload for each server. The keys also name the results. */
export type SizesOf<Sizes> = Readonly<Record<'embedded' | 'delayed' | 'official', Sizes>>;

/** Sets the exit code to 1 if a target is missed. Google's emulator runs last. */
export async function onFirestores<Sizes>(
  sizes: SizesOf<Sizes>,
  measure: (title: string, port: number, sizes: Sizes, judged: Limits) => Promise<object>,
  print: Print,
): Promise<object> {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const official = officialEmulators(print);
  const judged = limits(print);
  const found: Record<string, object> = {};
  const stacks = [
    ['embedded', 0, 'local stack'],
    ['delayed', STORE_DELAY_MS, `local stack, ${STORE_DELAY_MS} ms a call`],
  ] as const;
  for (const [name, storeDelayMs, title] of stacks) {
    const servers = await startEmbedded({ storeDelayMs });
    try {
      found[name] = await measure(title, servers.firestorePort, sizes[name], judged);
    } finally {
      await servers.close();
    }
  }
  if (official !== undefined) {
    const java = await startOfficialFirestore({ found: official });
    try {
      found['official'] = await measure('official emulator', java.port, sizes.official, judged);
    } finally {
      await java.close();
    }
  }
  if (judged.missed().length > 0) process.exitCode = 1;
  return { ...found, missed: judged.missed() };
}
