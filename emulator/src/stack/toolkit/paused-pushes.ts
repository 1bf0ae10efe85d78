/**
 * Finds the pushes that a user has paused by removing their endpoint, so that a load does not resume them. A subscription
 * that another config only pulled has no endpoint either, and must get one.
 */
import type { SubscriptionLook } from '../../pubsub/inspector.ts';
import type { SavedStack } from '../saved-stack.ts';
import { type LocalTopology, subscriptionName } from './topology.ts';

function withoutEndpoint(
  { project }: LocalTopology,
  candidates: readonly Readonly<{ name: string }>[],
  existing: readonly SubscriptionLook[],
): readonly string[] {
  const names = new Set(candidates.map(({ name }) => subscriptionName(project, name)));
  return existing.flatMap(({ config }) =>
    names.has(config.name) && !config.pushConfig?.pushEndpoint ? config.name : [],
  );
}

/** Returns the full names of the running stack's paused subscriptions. */
export function listPausedPushes(
  topology: LocalTopology,
  existing: readonly SubscriptionLook[],
): readonly string[] {
  const { subscriptions, deskSubscriptions, changeSubscriptions, services } = topology;
  const pushed = subscriptions.filter(
    ({ pushTo, pushToService }) =>
      pushTo !== undefined || services.some(({ name, endpoint }) => endpoint && name === pushToService),
  );
  return withoutEndpoint(topology, [...pushed, ...deskSubscriptions, ...changeSubscriptions], existing);
}

/** Returns the full names of the subscriptions that were paused in `savedState`, which has just been loaded. */
export function readPausedPushes(
  { pausedPushes = [], functions = {} }: SavedStack,
  topology: LocalTopology,
  existing: readonly SubscriptionLook[],
): readonly string[] {
  // A state of 0.17.0 or earlier has no list, but names the functions that its stack ran.
  const pushed = topology.subscriptions.filter(({ pushTo = '' }) => Object.hasOwn(functions, pushTo));
  return [
    ...pausedPushes,
    ...withoutEndpoint(topology, [...pushed, ...topology.changeSubscriptions], existing),
  ];
}
