/**
 * The subscriptions through which users' own programs read the functions' output topics. A backlog there is shown, but
 * is never a problem, because a nightly reader leaves messages waiting on purpose.
 */
import { NAME_SUFFIXES } from '../../config/names.ts';
import { STALLED_AFTER_MS } from '../../core/stall.ts';
import { isTailSubscription } from '../../core/tail-subscription.ts';
import type { Deployment } from '../core/deployment.ts';
import type { DescribedFunction, Description } from '../core/description.ts';
import { MAX_UNFOLDED, readEach } from '../core/many-consumers.ts';
import { readCurrentValue } from '../core/traffic.ts';
import type { Block } from '../core/view.ts';
import { countText } from './overview-counts.ts';

export type OutputSubscription = Readonly<{ subscription: string; topic: string }>;

/** A subscription whose oldest message has waited over ten minutes, or that has no recent metric. */
export type OutputBacklog = OutputSubscription &
  Readonly<{ backlog: number | 'unknown'; oldestSeconds: number | 'unknown' }>;

type LaggingBacklog = OutputBacklog & Readonly<{ oldestSeconds: number }>;

/** A resource of another project keeps its full name, because its ID may also exist in this project. */
export const shortNameOf = ({ project }: Description, name: string): string =>
  name.startsWith(`projects/${project}/`) ? name.split('/').slice(3).join('/') : name;

/**
 * Pub/Sub lists the subscriptions, so those that were created by hand are included. A healthy subscription costs one
 * metric read. Never rejects, because the doctor's checks report a failed list.
 */
export async function readOutputs(deployment: Deployment, consumers: readonly DescribedFunction[]) {
  const { clock, cloud, description } = deployment;
  const isUsersOwn = (source: string): boolean =>
    !isTailSubscription(source) &&
    !source.endsWith(NAME_SUFFIXES.changesSubscription) &&
    !description.functions.some((each) => each.source === source);
  const listOutputs = async (topic: string) =>
    ((await cloud.read('subscriptions', topic))?.subscriptions ?? []).filter(isUsersOwn).map((source) => ({
      source,
      names: { subscription: shortNameOf(description, source), topic: shortNameOf(description, topic) },
    }));
  const topics = new Set(consumers.flatMap(({ targetTopic }) => targetTopic ?? []));
  const outputs = (await readEach(clock, [...topics], (topic) => listOutputs(topic).catch(() => []))).flat();
  const backlogs = await readEach(clock, outputs, async ({ source, names }): Promise<OutputBacklog[]> => {
    const read = async (series: 'backlog' | 'oldest'): Promise<number | 'unknown'> => {
      const value = await readCurrentValue(deployment, { source }, series).catch(() => undefined);
      return value === undefined ? 'unknown' : Math.ceil(value);
    };
    const oldestSeconds = await read('oldest');
    if (oldestSeconds === 'unknown') return [{ ...names, backlog: 'unknown', oldestSeconds }];
    // A busy, healthy reader always has some younger messages.
    if (oldestSeconds * 1_000 <= STALLED_AFTER_MS) return [];
    return [{ ...names, backlog: await read('backlog'), oldestSeconds }];
  });
  return { outputSubscriptions: outputs.map(({ names }) => names), outputBacklogs: backlogs.flat() };
}

/** Returns the backlogs that are known to be old, oldest first. */
export const laggingOf = (backlogs: readonly OutputBacklog[]): readonly LaggingBacklog[] =>
  backlogs
    .filter((each): each is LaggingBacklog => each.oldestSeconds !== 'unknown')
    .toSorted((a, b) => b.oldestSeconds - a.oldestSeconds);

/** `37 unacknowledged, oldest 3 hours` */
export function backlogText({ backlog, oldestSeconds }: LaggingBacklog): string {
  const minutes = Math.floor(oldestSeconds / 60);
  const hours = Math.floor(minutes / 60);
  const shortAge = hours < 2 ? `${minutes} minutes` : `${hours} hours`;
  const age = hours < 48 ? shortAge : `${Math.floor(hours / 24)} days`;
  return [countText(backlog, 'unacknowledged'), `oldest ${age}`].filter(Boolean).join(', ');
}

const MAX_NAMED_IN_NOTICE = 3;

export function waitingNotice(lagging: readonly LaggingBacklog[]): Block | undefined {
  if (lagging.length === 0) return undefined;
  const names = lagging.slice(0, MAX_NAMED_IN_NOTICE).map(({ subscription }) => subscription);
  const more = lagging.length > names.length ? ` and ${lagging.length - names.length} more` : '';
  const noun = lagging.length === 1 ? 'subscription' : 'subscriptions';
  return {
    kind: 'text',
    text: `Messages have waited over ten minutes in the ${noun} ${names.join(', ')}${more}. If your own program should have handled them, follow this runbook:`,
  };
}

export const READER_RUNBOOK: Block = {
  kind: 'text',
  text: { text: 'docs/incidents/backlog.md#your-own-subscriber', isIncident: true },
};

export const waitingTable = (lagging: readonly LaggingBacklog[]): Block | false =>
  lagging.length > 0 && {
    kind: 'table',
    title: 'Waiting for your own programs',
    columns: ['Subscription', 'Topic', 'Messages'],
    rows: lagging.map((each) => [each.subscription, each.topic, backlogText(each)]),
    empty: '',
    isFolded: lagging.length > MAX_UNFOLDED,
  };
