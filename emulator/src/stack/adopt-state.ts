/** Adapts a saved state to the stack that loads it. */
import { isObject } from '../edge/proto-json.ts';
import { DESK_PATH, NEVER_EXPIRES, pushEndpoint } from './provision.ts';
import type { SavedStack } from './saved-stack.ts';
import { type FunctionUrls, type LocalTopology, subscriptionName } from './topology.ts';

/**
 * Points the saved pushes at this stack's functions and Desk, because another stack may be running at the saved ports.
 * The topology's subscriptions never expire, even if they were saved with an expiration policy.
 */
export function adoptState(
  saved: SavedStack,
  topology: LocalTopology,
  urls: FunctionUrls,
  control: string,
): SavedStack {
  const { pubsub } = saved;
  if (pubsub === undefined) return saved;
  const subscriptions: unknown = Reflect.get(pubsub, 'subscriptions');
  // Leave any other value to the server, which rejects it and reports the location.
  if (!Array.isArray(subscriptions)) return saved;

  const newEndpoints = new Map(
    Object.entries(saved.functions ?? {}).flatMap(([name, savedUrl]) => {
      const url = urls[name];
      return url === undefined ? [] : [[pushEndpoint(savedUrl), pushEndpoint(url)] as const];
    }),
  );
  const repoint = (endpoint: string): string => {
    const url = URL.parse(endpoint);
    return url?.pathname === DESK_PATH
      ? `${control}${DESK_PATH}${url.search}`
      : (newEndpoints.get(endpoint) ?? endpoint);
  };
  const topologySubscriptions = new Set(
    topology.subscriptions.map(({ name }) => subscriptionName(topology.project, name)),
  );
  const adaptSubscription = (each: unknown): unknown => {
    if (!isObject(each)) return each;
    const { name, pushConfig } = each;
    const endpoint = isObject(pushConfig) ? pushConfig['pushEndpoint'] : undefined;
    return {
      ...each,
      ...(topologySubscriptions.has(String(name)) && NEVER_EXPIRES),
      ...(isObject(pushConfig) &&
        typeof endpoint === 'string' && { pushConfig: { ...pushConfig, pushEndpoint: repoint(endpoint) } }),
    };
  };
  return { ...saved, pubsub: { ...pubsub, subscriptions: subscriptions.map(adaptSubscription) } };
}
