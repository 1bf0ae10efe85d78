/**
 * Measures the time and peak memory of `pubsub-guarantees upgrade` on two databases of old-format documents, one ten
 * times the size of the other. The command runs with a small heap, so it crashes if it keeps all documents in memory.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Firestore, Timestamp } from '@google-cloud/firestore';
import { hashOf } from '../../../shared/src/core/hash.ts';
import { limits } from '../limits.ts';
import { startEmbedded } from '../servers/start.ts';

const BIN = fileURLToPath(new URL('../../../shared/bin/pubsub-guarantees.js', import.meta.url));
const DOCUMENTS = 5_000;
const HEAP_MIB = 64;
const MESSAGE = Buffer.alloc(2_048, 'x');
const REPORT_USAGE = `data:text/javascript,
  let peak = 0;
  setInterval(() => (peak = Math.max(peak, process.memoryUsage.rss())), 20).unref();
  process.on('exit', () => console.error(JSON.stringify({ peak, ...process.cpuUsage() })));`;

type Figures = Readonly<{ documents: number; seconds: number; cpuSeconds: number; peakMib: number }>;

export async function upgradeBench(print: (line: string) => void, size: number): Promise<object> {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const sets = Math.ceil((DOCUMENTS * size) / 5);
  const runs = [await measure(0), await measure(sets), await measure(sets * 10)] as const;
  for (const { documents, seconds, cpuSeconds, peakMib } of runs) {
    print(
      `${documents} documents: ${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU, peak ${peakMib} MiB`,
    );
  }
  const [empty, small, large] = runs;
  const judged = limits(print);
  const ratio = (name: 'seconds' | 'cpuSeconds'): number =>
    (large[name] - empty[name]) / (small[name] - empty[name]);
  judged.atMost('time for ten times the documents, without startup', ratio('seconds'), 13);
  judged.atMost('CPU time of the command for ten times the documents', ratio('cpuSeconds'), 13);
  judged.atMost('peak memory for ten times the documents', large.peakMib / small.peakMib, 1.3);
  if (judged.missed().length > 0) process.exitCode = 1;
  return { runs, missed: judged.missed() };
}

async function measure(sets: number): Promise<Figures> {
  const servers = await startEmbedded();
  const port = servers.firestorePort;
  const firestore = new Firestore({ projectId: 'bench', host: '127.0.0.1', port, ssl: false });
  try {
    for (let from = 0; from < sets; from += 100) {
      const batch = firestore.batch();
      for (let index = from; index < Math.min(sets, from + 100); index += 1) {
        for (const [path, fields] of oldDocuments(`k${index}`)) batch.set(firestore.doc(path), fields);
      }
      await batch.commit();
    }
    const flags = [`--max-old-space-size=${HEAP_MIB}`, '--max-semi-space-size=8', '--import', REPORT_USAGE];
    const args = [...flags, BIN, 'upgrade', 'c=', '--project', 'bench', '--prefix', 'b', '--json'];
    const env = { METADATA_SERVER_DETECTION: 'none', FIRESTORE_EMULATOR_HOST: `127.0.0.1:${port}` };
    const begun = performance.now();
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env, timeout: 1_800_000 });
    const seconds = (performance.now() - begun) / 1_000;
    const { counts } = JSON.parse(stdout) as { counts: Record<string, { upgraded: number }> };
    const documents = Object.values(counts).reduce((sum, { upgraded }) => sum + upgraded, 0);
    if (documents !== sets * 5) throw new Error(`Expected ${sets * 5} upgraded documents, but got ${stdout}`);
    const usage = JSON.parse(/^\{.+$/m.exec(stderr)?.[0] ?? '') as Record<'peak' | 'user' | 'system', number>;
    const cpuSeconds = (usage.user + usage.system) / 1e6;
    return { documents, seconds, cpuSeconds, peakMib: Math.round(usage.peak / 2 ** 20) };
  } finally {
    await firestore.terminate();
    await servers.close();
  }
}

/** Five documents in the first release's formats: a schedule, an outbox row, an inbox row, a stream and a held message. */
function oldDocuments(key: string): readonly (readonly [string, object])[] {
  const id = hashOf('c', key);
  const at = Timestamp.fromMillis(1_700_000_000_000);
  const row = { v: 1, state: 'pending', topic: 'out', message: MESSAGE, createdAt: at };
  const noLease = { owner: null, leasedAt: null, leaseMs: 0, attempts: 0, nextTryAt: null };
  const entry = {
    v: 1,
    consumer: 'c',
    source: 's',
    key,
    identity: null,
    state: 'delivered',
    at,
    expiresAt: at,
  };
  const versions = { version: { atMs: 1, id }, floor: null, generation: id, attempt: 0 };
  const ended = { instantAt: at, delayed: null, token: null, until: null, underWay: [], sweep: null };
  const gap = { last: 0, waitingSince: at, gapAt: 0, readyAt: null, run: null, skipped: [], ring: '' };
  const stream = `b-order/${hashOf('c')}/b-order-keys/${id}`;
  return [
    [`b-schedules/${id}`, { ...entry, ...versions, ...ended }],
    [`b-outbox-rows/${id}`, { ...row, ...noLease, count: 1, pendingAt: at }],
    [`b-outbox/${id}.owner.000000`, { ...row, key }],
    [stream, { v: 1, consumer: 'c', key, ...noLease, ...gap }],
    [
      `${stream}/b-order-held/${hashOf(id, '2')}`,
      { v: 1, number: 2, hash: id, source: 's', message: MESSAGE },
    ],
  ];
}
