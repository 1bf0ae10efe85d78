/**
 * Measures how long `npm start` and `pubsub-guarantees dev` take to start, and how long the servers take to respond to
 * their first call. The local stack's three servers are compared with Google's two emulators, alternating over several
 * rounds.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { median } from '../median.ts';
import { officialEmulators } from '../servers/java.ts';
import { type RunningServers, startEmbedded, startOfficial } from '../servers/start.ts';
import { type Start, timeStart } from './toolkit.ts';

const ROUNDS = 5;
const START = ['start', '--'];
const MAX_DEV_RATIO = 2;

export async function ready(print: (line: string) => void, size: number): Promise<object> {
  const rounds = Math.ceil(ROUNDS * size);
  return { ...(await toolkit(print, rounds)), ...(await servers(print, rounds)) };
}

async function toolkit(print: (line: string) => void, rounds: number): Promise<object> {
  const cache = mkdtempSync(join(tmpdir(), 'ready-'));
  try {
    const dev = devArguments(cache);
    const first = await timeStart(START, cache);
    // This unrecorded start fills Node's compile cache for the modules that only `pubsub-guarantees dev` loads.
    await timeStart(dev, cache);
    const project: Start[] = [];
    const hosted: Start[] = [];
    const isolated: Start[] = [];
    for (let round = 0; round < rounds; round++) {
      hosted.push(await timeStart(START, cache));
      project.push(await timeStart(dev, cache));
      isolated.push(await timeStart([...START, '--isolate'], cache));
    }
    const row = (name: string, starts: readonly Start[]): Start => {
      const readyMs = median(starts.map((start) => start.readyMs));
      const residentMb = starts.at(-1)?.residentMb;
      print(`${name.padEnd(28)} ready after ${readyMs} ms, ${residentMb ?? '?'} MB`);
      return { readyMs, residentMb };
    };
    const rows = {
      firstStart: row('npm start, the first time', [first]),
      start: row('npm start', hosted),
      isolated: row('npm start -- --isolate', isolated),
      dev: row('pubsub-guarantees dev', project),
    };
    const devRatio = Number((rows.dev.readyMs / rows.start.readyMs).toFixed(2));
    const verdict = devRatio <= MAX_DEV_RATIO ? 'met' : 'missed';
    print(`dev takes ${devRatio} times as long as npm start (goal: at most ${MAX_DEV_RATIO}, ${verdict})`);
    return { ...rows, devRatio };
  } finally {
    rmSync(cache, { recursive: true, force: true });
  }
}

/**
 * Writes a config file with the same five functions as `npm start`. Returns the npm arguments that run
 * `pubsub-guarantees dev` on it, so that both measurements include npm's startup.
 */
function devArguments(folder: string): readonly string[] {
  const original = new URL('../../../emulator/src/stack/toolkit/toolkit.yaml', import.meta.url);
  const absolute = (_: string, module: string): string =>
    `module: ${JSON.stringify(fileURLToPath(new URL(module, original)))}`;
  const config = join(folder, 'pubsub-guarantees.yaml');
  writeFileSync(config, readFileSync(original, 'utf8').replace(/module: (\S+)/, absolute));
  return ['exec', '--no', '--', 'pubsub-guarantees', 'dev', '--config', config];
}

async function servers(print: (line: string) => void, rounds: number): Promise<object> {
  const official = officialEmulators(print);
  const embedded: number[] = [];
  const java: number[] = [];
  for (let round = 1; round <= rounds; round++) {
    embedded.push(await timeOf(startEmbedded()));
    if (official !== undefined) java.push(await timeOf(startOfficial(official)));
    print(`round ${round}: embedded ${embedded.at(-1)} ms${official ? `, official ${java.at(-1)} ms` : ''}`);
  }
  const ours = median(embedded);
  if (official === undefined) return { embeddedMs: ours };
  const theirs = median(java);
  print('');
  print('                       median ms to the first answer of every server');
  print(`embedded (3 servers)   ${ours}`);
  print(`official (2 servers)   ${theirs}`);
  return { embeddedMs: ours, officialMs: theirs, ratio: Number((ours / theirs).toFixed(3)) };
}

async function timeOf(starting: Promise<RunningServers>): Promise<number> {
  const running = await starting;
  await running.close();
  return running.readyMs;
}
