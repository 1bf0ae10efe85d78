/** Windows, doctor and traffic as actions of the desk: their parameters, and how their answers are shown. */
import { action } from '../core/action.ts';
import * as parameter from '../core/parameters.ts';
import { type Block, link, links, type View } from '../core/view.ts';
import { functionsOf } from '../core/deployment.ts';
import { diagnose, type Finding, hasPassed, STATUSES } from '../diagnosis/doctor.ts';
import { readTraffic, rounded, type Traffic } from '../core/traffic.ts';
import { type Proof, proveWindows } from '../diagnosis/windows.ts';

const consumer = parameter.text('only this function');

export const windows = action({
  name: 'windows',
  title: 'Windows',
  summary: 'Proves that lifetimes, leases, deadlines and retentions fit each other, or says which do not.',
  role: 'viewer',
  isInMenu: true,
  isLive: 'slowly',
  parameters: {
    live: parameter.flag('judge what the services are set to now, not what is described'),
    consumer,
  },
  async run(desk, input) {
    const asked = functionsOf(desk.description, input.consumer);
    const functions = await Promise.all(asked.map((described) => proveWindows(desk, described, input.live)));
    return { fit: functions.every(({ verdict }) => verdict === 'fit'), functions };
  },
  view: ({ fit, functions }, input) => [
    {
      kind: 'text',
      text: fit
        ? { tone: 'good', text: `All windows fit, as ${input.live ? 'the services are set' : 'described'}.` }
        : { tone: 'error', text: 'A window does not fit, or could not be judged.' },
    },
    links(!input.live && link('Judge the live settings', 'windows', { ...input, live: true })),
    ...functions.flatMap(windowBlocks),
  ],
  exitCode: ({ fit }) => (fit ? 0 : 1),
});

const windowBlocks = ({ consumer: name, inequalities, unread }: Proof): View => [
  {
    kind: 'table',
    title: name,
    columns: ['Result', `Value of ${name}`, 'Must be', 'Guards against'],
    rows: inequalities.map(({ holds, left, must, right, code }) => [
      holds ? { tone: 'good', text: 'holds' } : { tone: 'error', text: 'broken' },
      `${left.name} ${left.value} (${left.from})`,
      `${must} ${right.name} ${right.value} (${right.from})`,
      code,
    ]),
    empty: `Nothing is known of ${name} that could be compared.`,
  },
  ...inequalities.flatMap(
    ({ code, text, incident }): View => [
      text !== undefined && { kind: 'text', text: { tone: 'error', text: `${code}: ${text}` } },
      incident !== undefined && { kind: 'text', text: { text: incident, isIncident: true } },
    ],
  ),
  ...unread.map((why): Block => ({ kind: 'text', text: `Not judged: ${why.text}` })),
];

const TONES = { fail: 'error', warn: 'warning', ok: 'good' } as const;

/** A problem is a block of its own, because its sentences are too long for a row in a terminal. */
export const problemBlocks = (findings: readonly Finding[]): View =>
  findings.flatMap(({ status, check, text, consumers, remedy, isCommand, incident, next }): View => {
    if (status !== 'fail' && status !== 'warn') return [];
    return [
      {
        kind: 'facts',
        title: `${status}: ${check}`,
        facts: [
          ['Found', { tone: TONES[status], text }],
          ['Affects', consumers.join(', ')],
          ['What to do', remedy && isCommand ? { text: remedy, isCommand } : remedy],
          ['Steps', incident && { text: incident, isIncident: true }],
        ],
      },
      links(next),
    ];
  });

/** `2 fail, 40 ok`. */
export const tallyOf = (findings: readonly Finding[]): string =>
  STATUSES.flatMap((status) => {
    const { length } = findings.filter((finding) => finding.status === status);
    return length === 0 ? [] : [`${length} ${status}`];
  }).join(', ');

export const doctor = action({
  name: 'doctor',
  title: 'Doctor',
  summary: 'Compares the description with what is live, and says what to do about each difference.',
  role: 'viewer',
  isInMenu: true,
  isLive: 'slowly',
  parameters: { all: parameter.flag('also show the checks that passed'), consumer },
  run: (desk, input) => diagnose(desk, input.consumer),
  view: ({ findings }, input) => [
    { kind: 'text', text: `Checks: ${tallyOf(findings)}.` },
    ...problemBlocks(findings),
    {
      kind: 'table',
      title: input.all ? 'Other checks' : 'Not checked',
      columns: ['Result', 'Check', 'Found'],
      rows: findings
        .filter(({ status }) => status === 'skipped' || (status === 'ok' && input.all))
        .map(({ status, check, text }) => [
          status === 'skipped' ? status : { tone: TONES[status], text: status },
          check,
          text,
        ]),
      empty: 'No check was skipped.',
    },
    links(
      !input.all && link('Show all checks', 'doctor', { ...input, all: true }),
      link('Probe the functions', 'doctor probe', { consumer: input.consumer }),
    ),
  ],
  exitCode: (diagnosis) => (hasPassed(diagnosis) ? 0 : 1),
});

export const traffic = action({
  name: 'traffic',
  title: 'Traffic',
  summary: 'Shows backlog, waiting and throughput, and whether each function keeps up.',
  role: 'viewer',
  isInMenu: true,
  isLive: 'slowly',
  parameters: {
    period: parameter.withDefault(parameter.choice('how far back', ['1h', '6h', '1d', '7d', '30d']), '1h'),
    consumer,
  },
  run: readTraffic,
  view: (read) => read.functions.map((one) => trafficBlock(one, read)),
});

const trafficBlock = (
  { consumer: title, series, thresholds }: Traffic['functions'][number],
  { fromMs, toMs }: Traffic,
): Block => ({
  kind: 'charts',
  title,
  notes: thresholds.map(({ state, text }) => (state === 'crossed' ? { tone: 'error', text } : text)),
  fromMs,
  toMs,
  charts: series.map(({ title: name, unit, points, threshold, unknown = 'no samples' }) => {
    const values = points.map(([, value]) => rounded(value));
    const summary =
      values.length === 0 ? unknown : `latest ${values.at(-1)}, highest ${Math.max(...values)} ${unit}`;
    return { title: name, summary, points, threshold };
  }),
});
