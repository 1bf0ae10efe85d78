/** Adapts a saved state to the stack that loads it. */
import { isObject } from '../../edge/proto-json.ts';
import { DESK_DEAD_LETTERS_PATH, NO_EXPIRATION_POLICY, pushEndpoint } from './provision.ts';
import type { SavedStack } from '../saved-stack.ts';
import { callerOf, type FunctionUrls, type LocalTopology, subscriptionName } from './topology.ts';

/**
 * Rewrites the saved push endpoints to the URLs of this stack's functions and Desk, because another stack may be using
 * the saved ports. Also sets the topology's subscriptions to never expire, even if they were saved with an expiration
 * policy. Pushes to services are switched off, and a stack that runs services provisions them again.
 */
export function adoptState(
  savedState: SavedStack,
  topology: LocalTopology,
  urls: FunctionUrls,
  controlUrl: string,
): SavedStack {
  const { pubsub } = savedState;
  if (pubsub === undefined) return savedState;
  const subscriptions: unknown = Reflect.get(pubsub, 'subscriptions');
  // If `subscriptions` is not an array, leave the state unchanged. The server rejects it and reports the location.
  if (!Array.isArray(subscriptions)) return savedState;

  const newEndpoints = new Map(
    Object.entries(savedState.functions ?? {}).flatMap(([name, savedUrl]) => {
      const url = urls[name];
      return url === undefined ? [] : [[pushEndpoint(savedUrl), pushEndpoint(url)] as const];
    }),
  );
  const rewriteEndpoint = (endpoint: string): string => {
    const url = URL.parse(endpoint);
    return url?.pathname === DESK_DEAD_LETTERS_PATH
      ? `${controlUrl}${DESK_DEAD_LETTERS_PATH}${url.search}`
      : (newEndpoints.get(endpoint) ?? endpoint);
  };
  const topologySubscriptions = new Set(
    topology.subscriptions.map(({ name }) => subscriptionName(topology.project, name)),
  );
  const adaptSubscription = (subscription: unknown): unknown => {
    if (!isObject(subscription)) return subscription;
    const { pushConfig, ...pullSubscription } = subscription;
    const endpoint = isObject(pushConfig) ? pushConfig['pushEndpoint'] : undefined;
    const isOwn = topologySubscriptions.has(String(subscription['name']));
    const token = isObject(pushConfig) ? pushConfig['oidcToken'] : undefined;
    const caller = isObject(token) ? String(token['serviceAccountEmail']) : '';
    if (isOwn && caller.endsWith(callerOf(topology.project, ''))) return pullSubscription;
    return {
      ...subscription,
      ...(isOwn && NO_EXPIRATION_POLICY),
      ...(isObject(pushConfig) &&
        typeof endpoint === 'string' && {
          pushConfig: { ...pushConfig, pushEndpoint: rewriteEndpoint(endpoint) },
        }),
    };
  };
  return { ...savedState, pubsub: { ...pubsub, subscriptions: subscriptions.map(adaptSubscription) } };
}
