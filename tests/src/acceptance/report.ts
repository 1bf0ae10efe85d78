/** Formats the results of a run as Markdown. */
import type { Google } from './google.ts';
import type { Traffic } from './traffic.ts';

export type Result = Readonly<{
  title: string;
  status: 'passed' | 'FAILED' | 'not checked' | 'not run';
  details: string;
  seconds?: number;
}>;

/** The run adds results as it progresses, so that a failed run has a report too. */
export type Results = {
  steps: Result[];
  assumptions: Result[];
  retries: readonly string[];
  traffic?: Traffic;
};

type Facts = Readonly<{ project: string; region: string; commit: string; startedAt: Date }>;

export const hasPassed = ({ steps }: Results): boolean => steps.every(({ status }) => status === 'passed');

export function verdictOf(results: Results, { isCloud }: Google): string {
  const outcome = hasPassed(results) ? 'PASSED' : 'FAILED';
  return isCloud ? `${outcome} on Google Cloud` : `${outcome} against local stand-ins, NOT on Google Cloud`;
}

export function renderReport(results: Results, google: Google, facts: Facts): string {
  const { steps, assumptions, retries, traffic } = results;
  const withOutput = [...steps, ...assumptions].filter(({ details }) => details.includes('\n'));
  return `${[
    `# Acceptance run: ${verdictOf(results, google)}`,
    ...(google.isCloud ? [] : ['The results and times below say nothing about Google Cloud.']),
    [
      `- Endpoints: ${[...google.hosts].toSorted().join(', ')}`,
      `- Project: ${facts.project} in ${facts.region}`,
      `- Commit: ${facts.commit}`,
      `- Started: ${facts.startedAt.toISOString()}`,
    ].join('\n'),
    '## Steps',
    resultTable('Step', steps),
    `## Retries by deploy: ${retries.length}`,
    ...retries.map((line) => `    ${line}`),
    ...(assumptions.length === 0 ? [] : ['## Assumptions', resultTable('Assumption', assumptions)]),
    ...(traffic === undefined ? [] : trafficSection(traffic)),
    ...withOutput.flatMap(({ title, details }) => [
      `## Output of "${title}"`,
      details.replaceAll(/^/gm, '    '),
    ]),
  ].join('\n\n')}\n`;
}

function trafficSection({ report, arrivals }: Traffic): string[] {
  const usedRows = report.rows.filter(({ published }) => published > 0);
  const rows = usedRows.map((row) => {
    const latencies = latenciesOf(
      arrivals.filter(({ topic, effect }) => topic === row.lane.target && effect),
    );
    const percentile = (share: number): number | string =>
      latencies[Math.ceil(latencies.length * share) - 1] ?? '';
    const counts = [
      row.published,
      row.distinct,
      row.delivered,
      row.duplicatesDelivered,
      row.early,
      row.outOfOrder,
      row.lost,
    ];
    return [row.lane.guarantee, ...counts, ...[0.5, 0.95, 1].map(percentile)];
  });
  const header = ['Guarantee', 'Published', 'Distinct', 'Handled', 'Twice', 'Early', 'Out of order', 'Lost'];
  return [
    '## Messages and latencies',
    table([...header, 'p50 ms', 'p95 ms', 'Max ms'], rows),
    'A latency is the time until a message is in the target topic, from when it was published, due and next in its stream. It includes cold starts and any redeployment.',
  ];
}

/** Returns the latencies in milliseconds, in ascending order. */
function latenciesOf(arrivals: Traffic['arrivals']): number[] {
  const streamReadyMs = new Map<string, number>();
  const latencies = arrivals.map(
    ({ atMs, attributes: { deliveredAfter, originPublishTime = '', sequenceKey } }) => {
      let readyMs = Math.max(Date.parse(originPublishTime), Date.parse(deliveredAfter ?? originPublishTime));
      if (sequenceKey !== undefined) {
        // An ordered message is not ready until its predecessor is ready. The predecessor may be published minutes
        // later, and that wait must not count as the toolkit's latency.
        readyMs = Math.max(readyMs, streamReadyMs.get(sequenceKey) ?? 0);
        streamReadyMs.set(sequenceKey, readyMs);
      }
      return atMs - readyMs;
    },
  );
  return latencies.toSorted((left, right) => left - right);
}

const resultTable = (subject: string, results: readonly Result[]): string =>
  table(
    [subject, 'Result', 'Seconds', 'Details'],
    results.map(({ title, status, seconds, details }) => [
      title,
      status,
      seconds?.toFixed(0) ?? '',
      details.split('\n')[0] ?? '',
    ]),
  );

function table(header: readonly string[], rows: readonly (readonly (string | number)[])[]): string {
  const escape = (cell: string | number): string =>
    String(cell).replaceAll('|', '\\|').replaceAll('<', '&lt;');
  return [header, header.map(() => '---'), ...rows]
    .map((row) => `| ${row.map(escape).join(' | ')} |`)
    .join('\n');
}
