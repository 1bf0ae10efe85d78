/**
 * The subscriptions through which users' own programs read the functions' output topics. A backlog there is shown, but
 * is never a problem, because a nightly reader leaves messages waiting on purpose.
 */
import { NAME_SUFFIXES } from '../../config/names.ts';
import { STALLED_AFTER_MS } from '../../core/stall.ts';
import { isTailSubscription } from '../../core/tail-subscription.ts';
import type { Deployment } from './deployment.ts';
import type { DescribedFunction, Description } from './description.ts';
import { readEach } from './many-consumers.ts';
import { readCurrentValue } from './traffic.ts';

export type OutputSubscription = Readonly<{ subscription: string; topic: string }>;

/** A subscription whose oldest message has waited over ten minutes, or that has no recent metric. */
export type OutputBacklog = OutputSubscription &
  Readonly<{ backlog: number | 'unknown'; oldestSeconds: number | 'unknown' }>;

export type LaggingBacklog = OutputBacklog & Readonly<{ oldestSeconds: number }>;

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
