/** A derived topology, with the parts that only the local stack adds. */
import type { Subscription, Topology } from '../config-loader/index.ts';
import type { DeclarableStore } from '../model/index.js';
import { LISTENERS } from './services.ts';

export type LocalSubscription = Subscription & Readonly<{ ordered?: boolean }>;

/**
 * A subscription that pushes dead letters to Desk. `consumer` is the default for dead letters that do not name their
 * consumer.
 */
export type DeskSubscription = Subscription & Readonly<{ consumer?: string }>;

export type LocalTopology = Omit<Topology, 'subscriptions'> &
  Readonly<{
    subscriptions: readonly LocalSubscription[];
    deskSubscriptions: readonly DeskSubscription[];
    /** The stores that the config file declares (default: none). */
    stores?: readonly DeclarableStore[];
  }>;

/** The base URL of each function, by name. */
export type FunctionUrls = Readonly<Record<string, string>>;

export function urlOfFunction(name: string, functionUrls: FunctionUrls): string {
  const url = functionUrls[name];
  if (url === undefined) throw new Error(`The stack has no function "${name}".`);
  return url;
}

export const subscriptionName = (project: string, id: string): string =>
  `projects/${project}/subscriptions/${id}`;

/**
 * Returns the number of ports that a stack with this many functions uses. The servers come first, then the republisher,
 * then the functions. The republisher's port is reserved even if no function uses delays.
 */
export const portCount = (functionCount: number): number => LISTENERS.length + 1 + functionCount;
