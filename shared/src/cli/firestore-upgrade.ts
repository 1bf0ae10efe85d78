/** Runs `pubsub-guarantees upgrade` with Google's client, and formats its progress and its report. */
import { Firestore } from '@google-cloud/firestore';
import { GRPC_KEEPALIVE } from '../google/grpc-keepalive.ts';
import { type Counts, type DocumentKind, MAX_PROBLEMS, type UpgradeReport } from '../upgrade/report.ts';
import { upgrade, type UpgradeOptions } from '../upgrade/upgrade.ts';
import { exemptLoopbackFromProxy } from './proxy-exemption.ts';
import { formatColumns, type CommandOutput } from './usage.ts';

export type UpgradeRequest = Readonly<{ project: string; database: string; options: UpgradeOptions }>;

const DOCUMENT_KIND_LABELS: Readonly<Record<DocumentKind, string>> = {
  schedules: 'schedules',
  outboxStreams: 'outbox streams',
  outboxRows: 'outbox rows',
  inboxRows: 'inbox rows',
  orderStreams: 'ordered streams',
  heldMessages: 'held messages',
};

export async function runUpgrade({ project, database, options }: UpgradeRequest): Promise<CommandOutput> {
  exemptLoopbackFromProxy();
  const firestore = new Firestore({ projectId: project, databaseId: database, ...GRPC_KEEPALIVE });
  const progress = progressDisplay(process.stderr);
  const report = await upgrade(firestore, { ...options, onProgress: progress.update }).finally(
    progress.clear,
  );
  await firestore.terminate();
  const sourceLines = [...options.sources].map(
    ([consumer, source]) => `Streams of ${consumer}: ${source === '' ? 'consumer scope' : source}`,
  );
  return {
    object: report,
    lines: [...sourceLines, ...formatCountsTable(report), '', ...problemLines(report), summaryLine(report)],
    exitCode: report.problems.length > 0 ? 1 : 0,
  };
}

/** Rewrites one line on a terminal. Elsewhere it logs a line for each step, and every five seconds. */
function progressDisplay(output: NodeJS.WriteStream): Readonly<{
  update: (kind: DocumentKind, counts: Readonly<Counts>) => void;
  clear: () => void;
}> {
  const intervalMs = output.isTTY ? 100 : 5_000;
  let lastUpdate: Readonly<{ kind: DocumentKind; atMs: number }> | undefined;
  const clearLine = (): void => {
    if (output.isTTY) output.write('\r\u001b[K');
  };
  return {
    clear: clearLine,
    update(kind, { upgraded, current, failed }) {
      const atMs = performance.now();
      if (lastUpdate?.kind === kind && atMs - lastUpdate.atMs < intervalMs) return;
      lastUpdate = { kind, atMs };
      clearLine();
      output.write(
        `${DOCUMENT_KIND_LABELS[kind]}: ${upgraded + current + failed} checked${output.isTTY ? '' : '\n'}`,
      );
    },
  };
}

function formatCountsTable({ dryRun, counts }: UpgradeReport): readonly string[] {
  const rows = Object.entries(DOCUMENT_KIND_LABELS).map(([kind, label]) => {
    const { upgraded, current, failed } = counts[kind as DocumentKind];
    // Held messages move with their stream, so only the streams can be current or fail.
    const values = kind === 'heldMessages' ? [upgraded] : [upgraded, current, failed];
    return [label, ...values.map(String)];
  });
  return formatColumns([['', dryRun ? 'TO UPGRADE' : 'UPGRADED', 'ALREADY CURRENT', 'FAILED'], ...rows]);
}

function problemLines({ problems }: UpgradeReport): readonly string[] {
  const lines = problems.flatMap(({ code, path, message }) => [`${code} ${path}`, `  ${message}`, '']);
  return problems.length < MAX_PROBLEMS
    ? lines
    : [...lines, `Only the first ${MAX_PROBLEMS} problems are listed.`];
}

function summaryLine({ dryRun, counts, problems }: UpgradeReport): string {
  const prefix = dryRun ? 'Dry run: nothing was written. ' : '';
  if (problems.length > 0) return `${prefix}Resolve the problems above, then run the command again.`;
  if (Object.values(counts).every(({ upgraded, current }) => upgraded + current === 0)) {
    return `${prefix}No documents were found. If you expected some, check --project, --database and --prefix.`;
  }
  return dryRun
    ? `${prefix}No problems were found.`
    : 'The upgrade is complete. You can start the new release.';
}
