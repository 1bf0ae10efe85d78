/**
 * The publishers' side at the desk: their outbox and their counters. Each change is one write about one key or row, so it
 * needs no plan; the next pass of a relay publishes the rows.
 */
import { resume, skip } from '../../outbox/operations.ts';
import type { RelayStore } from '../../outbox/outbox-store.ts';
import { action, type Watch } from '../core/action.ts';
import type { DescribedFunction } from '../core/description.ts';
import { type Desk, functionOf, notFound, notPossible, type Stores, streamRefOf } from '../core/desk.ts';
import * as parameter from '../core/parameters.ts';
import { link, type View } from '../core/view.ts';

const consumer = parameter.text(
  'the function whose database and prefix are meant (needed only where they differ)',
);
const key = parameter.required(parameter.text('the sequenceKey'));
const reason = parameter.required(parameter.text('why, for the audit'));
const MOST_FAILURES = 50;

const placeOf = ({ firestore, environment }: DescribedFunction): string =>
  JSON.stringify([firestore, environment['COUNTER_SCOPE']]);

/** Functions under one prefix share their outbox and their counters, which is the usual case. */
function storesFor({ description, storesOf }: Desk, named: string | undefined): Stores {
  const among = description.functions.filter(({ hasOutbox, streams }) => hasOutbox || streams);
  const places = new Set(among.map(placeOf));
  return storesOf(functionOf(among, named ?? (places.size === 1 ? among[0]?.consumer : undefined)));
}

/** A named function selects its outbox in Firestore. Otherwise the Postgres outbox takes precedence. */
const outboxFor = async (desk: Desk, named: string | undefined): Promise<RelayStore> =>
  named === undefined && desk.postgresOutbox ? desk.postgresOutbox() : storesFor(desk, named).outbox;

/** The age of the row that has been due longest, 0 for none. One read for each shard. */
export async function oldestPendingMs(outbox: RelayStore): Promise<number> {
  const pages = await Promise.all(
    Array.from({ length: outbox.shards }, (_, shard) => outbox.pending(shard, 0, undefined, 1)),
  );
  return Math.max(0, ...pages.flatMap(({ rows, readMs }) => rows.map(({ createdMs }) => readMs - createdMs)));
}

export function outboxWatches(desk: Desk): readonly Watch[] {
  const sharing = Map.groupBy(
    desk.description.functions.filter(({ hasOutbox }) => hasOutbox),
    placeOf,
  );
  const watch = (name: string, input: Readonly<{ consumer?: string }>): Watch => ({
    subject: `the outbox ${name}`,
    link: link(`The outbox ${name} cannot publish some rows`, 'outbox status', input),
    async holds() {
      const { streams, rows } = await (await outboxFor(desk, input.consumer)).listFailures(1);
      return streams.length + rows.length > 0;
    },
  });
  const inFirestore = [...sharing.values()]
    .flatMap((all) => all.slice(0, 1))
    .map((described) => watch(`of ${described.consumer}`, { consumer: described.consumer }));
  return desk.postgresOutbox ? [...inFirestore, watch('in Postgres', {})] : inFirestore;
}

const status = action({
  name: 'outbox status',
  title: 'Outbox',
  summary: 'Shows how long rows wait in the outbox, and the latest that cannot be published.',
  role: 'viewer',
  isInMenu: true,
  isLive: 'slowly',
  parameters: { consumer },
  async run(desk, input) {
    const outbox = await outboxFor(desk, input.consumer);
    return { oldestPendingMs: await oldestPendingMs(outbox), ...(await outbox.listFailures(MOST_FAILURES)) };
  },
  view: ({ oldestPendingMs: ageMs, streams, rows }, input) => [
    {
      kind: 'text',
      text:
        ageMs === 0
          ? 'No row is due.'
          : `The oldest row that is due has waited ${Math.ceil(ageMs / 1_000)} s.`,
    },
    {
      kind: 'table',
      title: 'Blocked streams',
      columns: ['Key', 'Number', 'Why', 'Try again', 'Leave out'],
      rows: streams.map(({ ref, blocked: { number, code, text } }) => [
        ref.key,
        number,
        `${code}: ${text}`,
        link('resume', 'outbox resume', { ...input, key: ref.key }),
        link('skip', 'outbox skip', { ...input, key: ref.key, number }),
      ]),
      empty: 'No stream is blocked.',
    },
    {
      kind: 'table',
      title: 'Failed rows',
      columns: ['Row', 'Why', 'Try again'],
      rows: rows.map(({ id, code, text }) => [
        id,
        `${code}: ${text}`,
        link('reopen', 'outbox reopen', { ...input, row: id }),
      ]),
      empty: 'No row has failed.',
    },
  ],
});

type Changed = Readonly<{ isChanged: boolean; text: string }>;
const changed = (isChanged: boolean, done: string, otherwise: string): Changed => ({
  isChanged,
  text: isChanged ? done : `Nothing was changed: ${otherwise}.`,
});
const CHANGE = {
  role: 'operator',
  view: ({ text }: Changed): View => [{ kind: 'text', text }],
  outcome: ({ text }: Changed) => text,
} as const;

const resumeStream = action({
  ...CHANGE,
  name: 'outbox resume',
  title: 'Resume a stream of the outbox',
  summary: 'Lets the relay try the row again that blocks a stream.',
  parameters: { key, reason, consumer },
  operand: 'key',
  async run(desk, input) {
    const isResumed = await resume(await outboxFor(desk, input.consumer), input.key);
    return changed(isResumed, 'The stream is resumed.', 'no stream of this key is blocked');
  },
});

const skipRow = action({
  ...CHANGE,
  name: 'outbox skip',
  title: 'Skip a row of the outbox',
  summary: 'Lets the relay pass the row that blocks a stream. Its consumers will see a gap.',
  parameters: {
    key,
    number: parameter.required(parameter.whole('the number that blocks it', 1)),
    reason,
    consumer,
  },
  operand: 'key',
  async run(desk, input) {
    const skipped = await skip(await outboxFor(desk, input.consumer), input.key, input.number);
    return changed(
      skipped !== undefined,
      `Number ${skipped} is skipped.`,
      'no stream of this key waits there',
    );
  },
});

const reopenRow = action({
  ...CHANGE,
  name: 'outbox reopen',
  title: 'Reopen a row of the outbox',
  summary: 'Makes a failed row pending again.',
  parameters: { row: parameter.required(parameter.text('the ID of the row')), reason, consumer },
  operand: 'row',
  async run(desk, input) {
    // Firestore has no document of such a name, and would answer with an error.
    if (/\/|^\.\.?$|^__.*__$/s.test(input.row)) throw notFound('row with such an ID');
    const isReopened = await (await outboxFor(desk, input.consumer)).reopen(input.row);
    return changed(isReopened, 'The row is pending again.', 'no row of this ID has failed');
  },
});

const advanceCounter = action({
  ...CHANGE,
  role: 'editor',
  name: 'counters advance',
  title: 'Advance a counter',
  summary: 'Moves a counter forward that a restore has put behind its consumers. Stop its publishers first.',
  parameters: {
    key,
    to: parameter.required(parameter.whole('the number that it is to hand out next', 2)),
    force: parameter.flag('also pass numbers that no described function has seen'),
    reason,
    consumer,
  },
  operand: 'key',
  async run(desk, input): Promise<Changed> {
    const { counters } = storesFor(desk, input.consumer);
    const counter = await counters.read(input.key);
    if (counter === undefined) throw notFound('counter of this key');
    const count = input.to - counter.next;
    if (count <= 0)
      return { isChanged: false, text: `Nothing was changed: the counter is at ${counter.next}.` };
    if (!input.force) await refuseGap(desk, input.key, input.to);
    // The ID makes two requests for the same move one, as a form that is sent twice.
    const { first } = await counters.take(input.key, {
      id: `advance-to-${input.to}`,
      count,
      epoch: counter.epoch,
    });
    return { isChanged: true, text: `The counter moved from ${first} to ${first + count}.` };
  },
});

/** A counter never moves back, so a slip of the finger would leave a gap in the stream of every consumer. */
async function refuseGap({ description, storesOf }: Desk, sequenceKey: string, to: number): Promise<void> {
  let last = 0;
  for (const described of description.functions.filter(({ streams }) => streams)) {
    const [{ streams }, ref] = [storesOf(described), streamRefOf(described, sequenceKey)];
    if ((await streams.held(ref, to - 1, 1)).length > 0) return;
    last = Math.max(last, (await streams.read(ref)).state?.last ?? 0);
  }
  if (to > last + 1)
    throw notPossible(
      `no function has seen number ${to - 1}, and the furthest is done up to ${last}; a counter cannot move back, so ${to} needs "force"`,
    );
}

export const OUTBOX_ACTIONS = [status, resumeStream, skipRow, reopenRow, advanceCounter];
