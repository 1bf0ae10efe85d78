/**
 * The audit log: one record for each change that an operator requested, including rejected requests.
 *
 * Desk writes the record before the change and adds the outcome afterwards, so no change happens without a record. A
 * record whose outcome is still `started` belongs to a process that died or lost its store.
 */
import { randomUUID } from 'node:crypto';
import { truncateText } from '../../dead-letter/truncate-text.ts';
import { codeOf, storeUnavailable, textOf } from '../../core/errors.ts';
import { hashOf } from '../../core/hash.ts';
import { action, type Actor, canSeeData } from './action.ts';
import type { Desk } from './desk.ts';
import { fillPage } from './fill-page.ts';
import * as parameter from '../../core/parameters.ts';
import { timeSortKey, rangeOf, type Write } from './records.ts';
import { link, links, nextPage, pageQualifier } from './view.ts';

export type AuditRecord = Readonly<{
  id: string;
  atMs: number;
  actor: string;
  how: string;
  action: string;
  /** The plan, dead letter or key, if the action named exactly one. */
  target?: string | undefined;
  /** Set in the record of a plan's item. The plan's own records have the input and the reason. */
  plan?: string;
  /** As JSON, with a hash in place of data. */
  input: string;
  outcome: string;
}>;

/** Keeps a record far below the document size limit, even if JSON escapes every character. */
const MAX_TEXT_BYTES = 32_768;

/** A year, plus time for its review. An operator's input may be personal data, so a record must not stay forever. */
const AUDIT_RETENTION_MS = 400 * 86_400_000;

const sortKeyFor = (name: string, { atMs, id }: AuditRecord): string =>
  timeSortKey(`${hashOf(name)}/`, atMs, id);

export const auditWrite = (record: AuditRecord, expectedVersion: string): Write => {
  const sortKeys = {
    byTime: timeSortKey('', record.atMs, record.id),
    byGroup: sortKeyFor(record.actor, record),
    byKey: record.target === undefined ? undefined : sortKeyFor(record.target, record),
  };
  return {
    collection: 'audit',
    id: record.id,
    over: expectedVersion,
    value: record,
    keys: sortKeys,
    expiresAtMs: record.atMs + AUDIT_RETENTION_MS,
  };
};

/** Creates a record that only a search for `target` finds, so that a large plan does not flood the log. */
export const itemAuditWrite = (record: AuditRecord, target: string): Write => ({
  ...auditWrite(record, 'absent'),
  keys: { byKey: sortKeyFor(target, record) },
});

type AuditedRequest = Readonly<{ actor: Actor; action: string; target: string | undefined; input: object }>;

/** Runs `applyChange` and records it. If the record cannot be written, rejects without running `applyChange`. */
export async function runAudited<Result>(
  { records, clock, log }: Desk,
  { actor, input, ...request }: AuditedRequest,
  applyChange: () => Promise<Result>,
  outcomeOf: (result: Result) => string,
): Promise<Result> {
  const actorFields = { actor: actor.name, how: actor.how };
  const id = randomUUID();
  const record = {
    id,
    atMs: clock.now(),
    ...actorFields,
    ...request,
    input: inputText(input),
    outcome: 'started',
  };
  // The line has no input and no target, because keys and attributes may be personal data.
  const fields = { event: 'desk_action', action: request.action, ...actorFields, record: id };
  log.info('An operator requested a change.', fields);
  if (!(await records.commit([auditWrite(record, 'absent')])))
    throw storeUnavailable('Could not write the audit record, so nothing was changed. Try again.');
  const recordOutcome = (outcome: string) =>
    records
      .commit([auditWrite({ ...record, outcome: truncateText(outcome, MAX_TEXT_BYTES) }, 'present')])
      .catch((error: unknown) =>
        log.warn('Could not add the outcome to the audit record.', { ...fields, error: textOf(error) }),
      );
  try {
    const result = await applyChange();
    await recordOutcome(outcomeOf(result));
    return result;
  } catch (error) {
    await recordOutcome(`${codeOf(error)}: ${textOf(error)}`);
    throw error;
  }
}

export function inputText(input: object): string {
  const entries = Object.entries(input)
    .filter(([, value]) => value !== false && !(Array.isArray(value) && value.length === 0))
    .map(([name, value]) => [name, value instanceof Uint8Array ? `hash ${hashOf(value)}` : value]);
  return truncateText(JSON.stringify(Object.fromEntries(entries)), MAX_TEXT_BYTES);
}

const AUDIT_COLUMNS = ['Time', 'Actor', 'Known by', 'Action', 'Input', 'Outcome'];
const rowOf = (auditRecord: AuditRecord) => [
  new Date(auditRecord.atMs),
  auditRecord.actor,
  auditRecord.how,
  auditRecord.action,
  auditRecord.input,
  auditRecord.outcome,
];

/** A spreadsheet would run a cell that begins like a formula: https://owasp.org/www-community/attacks/CSV_Injection */
const csvCell = (cell: string | Date): string =>
  cell instanceof Date
    ? cell.toISOString()
    : `"${cell.replace(/^[=+\-@\t\r]/, "'$&").replaceAll('"', '""')}"`;

export const audit = action({
  name: 'audit',
  title: 'Audit log',
  summary: 'Lists who requested each change and its outcome, newest first.',
  role: 'viewer',
  isInMenu: true,
  parameters: {
    actor: parameter.text('only changes by this person'),
    target: parameter.text('only changes to this one plan, dead letter, key or other item of a plan'),
    from: parameter.time('only changes at or after this time'),
    to: parameter.time('only changes before this time'),
    csv: parameter.flag('download as a CSV file'),
    ...parameter.PAGINATION,
  },
  async run(desk, input, reader) {
    const { actor, target } = input;
    const name = target ?? actor;
    const range =
      name === undefined
        ? rangeOf('byTime', '', input)
        : rangeOf(target === undefined ? 'byGroup' : 'byKey', `${hashOf(name)}/`, input);
    const page = await fillPage(desk, input, async (batch) => {
      const { items, next } = await desk.records.list<AuditRecord>('audit', {
        ...range,
        ...batch,
        isDescending: true,
      });
      return { items: items.filter(({ value }) => actor === undefined || value.actor === actor), next };
    });
    // The input of an edit holds attributes.
    const visibleRecords = page.items.map(({ value }) =>
      canSeeData(reader) ? value : { ...value, input: 'hidden' },
    );
    return { records: visibleRecords, nextPageToken: page.next, ...(input.csv && { isCsv: true }) };
  },
  view: ({ records, nextPageToken }, input) => [
    {
      kind: 'table',
      title: 'Changes',
      columns: AUDIT_COLUMNS,
      rows: records.map((record) => {
        const { plan, outcome } = record;
        return [...rowOf(record).slice(0, -1), plan ? link(outcome, 'audit', { target: plan }) : outcome];
      }),
      empty: `No changes recorded${pageQualifier(input.pageToken, nextPageToken)}.`,
    },
    nextPage('audit', input, nextPageToken),
    links(records.length > 0 && link('Download this page as CSV', 'audit', { ...input, csv: true })),
  ],
  download({ records, isCsv }) {
    if (isCsv !== true) return undefined;
    const lines = [AUDIT_COLUMNS, ...records.map(rowOf)].map((row) => `${row.map(csvCell).join(',')}\r\n`);
    return { name: 'audit.csv', bytes: Buffer.from(lines.join('')) };
  },
});
