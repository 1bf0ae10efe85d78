/**
 * Finds the acknowledged messages that `--retire` would strand: the republisher's tasks, and a removed consumer's held
 * messages and schedules.
 */
import { hash } from 'node:crypto';
import { qualifyName } from '../config/index.ts';
import type { DeployTarget } from './deployer.ts';
import type { GoogleProject } from './google/google-project.ts';
import { DRAIN_ADVICE, type MessageLossRisk } from './losses.ts';

type Config = DeployTarget['config'];
type Fields = Readonly<{ held?: Readonly<{ integerValue?: string }> }>;
type QueryResults = readonly Readonly<{ document?: Readonly<{ fields?: Fields }> }>[];

/** A stream that holds a message has one of these times. Unlike `held`, they have an index. */
const STREAM_TIMES = ['waitingSince', 'readyAt', 'blocked.at'];
const QUEUE_ADVICE = `${DRAIN_ADVICE} A canceled or moved schedule keeps its task until it is due, so skip this advice if "desk delayed list" and "desk schedules list" show that nothing waits.`;
const MAX_DOCUMENTS = 100;
/** The names of `--retire` for other components, such as `topics/orders`. */
const NO_CONSUMER = /^desk$|\//;

/** `losses` are the plan's other losses. Only their deletions cause a read, so an ordinary release makes none. */
export async function findWaitingWork(
  google: GoogleProject,
  config: Config,
  losses: readonly MessageLossRisk[],
): Promise<readonly MessageLossRisk[]> {
  const retired = new Set(losses.flatMap(({ name, option }) => (name && option !== 'accept' ? name : [])));
  // A consumer that only gets a new subscription keeps its stored messages.
  const isRemoved = (name: string): boolean =>
    !NO_CONSUMER.test(name) &&
    !Object.hasOwn(config.functions, name) &&
    !Object.hasOwn(config.subscribers, name);
  const reader = google.forOptionalCalls();
  const queues = retired.delete('republisher') ? listDelayQueues(config) : [];
  const findings = await Promise.all([
    ...queues.map(async (id) =>
      lossIf(
        hasTask(reader, config, id),
        `queues/${id}`,
        `The queue ${id}`,
        'delayed messages',
        QUEUE_ADVICE,
      ),
    ),
    ...[...retired]
      .filter(isRemoved)
      .flatMap((name) => [
        lossIf(hasHeldMessage(reader, config, name), name, `"${name}"`, 'held messages'),
        lossIf(hasSchedule(reader, config, name), name, `"${name}"`, 'pending schedules'),
      ]),
  ]);
  return findings.flat();
}

/** A failed `check` is a loss too, so that it does not count as empty. */
export async function lossIf(
  check: Promise<boolean>,
  name: string,
  owner: string,
  work: string,
  remedy = DRAIN_ADVICE,
): Promise<readonly MessageLossRisk[]> {
  try {
    if (!(await check)) return [];
    return [{ name, option: 'accept', problem: `${owner} still has ${work}.`, remedy }];
  } catch (error) {
    const cause = (error as Error).message.replace(/^Cannot read \S+ |\n.*/gs, '');
    const problem = `${owner} may still have ${work}, which cannot be read. ${cause}`;
    return [{ name, option: 'accept', problem, remedy: 'Try again, or check yourself that none waits.' }];
  }
}

/** The number of queues cannot fall, so the file names every deployed queue. */
export const listDelayQueues = (config: Config): readonly string[] =>
  Array.from({ length: config.republisher.queues ?? 1 }, (_, index) =>
    qualifyName(`delay${index === 0 ? '' : index + 1}`, config),
  );

async function hasTask(google: GoogleProject, { project, region }: Config, id: string): Promise<boolean> {
  const path = `projects/${project}/locations/${region}/queues/${id}/tasks?pageSize=1`;
  // An empty page can have a successor.
  for (let query = ''; ; ) {
    const page = await google.get<{ tasks?: object[]; nextPageToken?: string }>('cloudtasks', path + query);
    if (page?.tasks?.length) return true;
    if (!page?.nextPageToken) return false;
    query = `&pageToken=${encodeURIComponent(page.nextPageToken)}`;
  }
}

/** The library's `hashOf`, which this package cannot import. It is part of the stored format. */
const hashOf = (name: string): string => hash('sha256', `${Buffer.byteLength(name)}:${name}`, 'base64url');

async function hasHeldMessage(google: GoogleProject, config: Config, consumer: string): Promise<boolean> {
  const root = `${config.database.prefix}-order`;
  const collection = { parent: `/${root}/${hashOf(consumer)}`, id: `${root}-streams` };
  // Each time starts with a digit.
  const streams = await Promise.all(
    STREAM_TIMES.map(async (field) => readRange(google, config, collection, field, ['0', ':'])),
  );
  return streams.flat().some(({ held }) => Number(held?.integerValue) > 0);
}

async function hasSchedule(google: GoogleProject, config: Config, consumer: string): Promise<boolean> {
  const collection = { parent: '', id: `${config.database.prefix}-schedules` };
  // The `sweep` of a pending schedule starts with its consumer's hash and a slash, which sorts just before "0".
  const range = [`${hashOf(consumer)}/`, `${hashOf(consumer)}0`] as const;
  return (await readRange(google, config, collection, 'sweep', range)).length > 0;
}

/** Returns the first documents whose field is at least `from` and below `to`, without their messages. */
async function readRange(
  google: GoogleProject,
  { project, database }: Config,
  { parent, id }: Readonly<{ parent: string; id: string }>,
  fieldPath: string,
  [from, to]: readonly [string, string],
): Promise<readonly Fields[]> {
  const filters = Object.entries({ GREATER_THAN_OR_EQUAL: from, LESS_THAN: to }).map(([op, stringValue]) => ({
    fieldFilter: { field: { fieldPath }, op, value: { stringValue } },
  }));
  const structuredQuery = {
    select: { fields: [{ fieldPath: 'held' }] },
    from: [{ collectionId: id }],
    where: { compositeFilter: { op: 'AND', filters } },
    limit: MAX_DOCUMENTS,
  };
  const path = `projects/${project}/databases/${database.name}/documents${parent}:runQuery`;
  const results = await google.request('POST', 'firestore', path, { structuredQuery });
  return ((results ?? []) as QueryResults).flatMap(({ document }) =>
    document ? (document.fields ?? {}) : [],
  );
}
