/** Reads the private topic and subscription through which a function's delayed messages come back. */
import type { FunctionKind } from 'pubsub-guarantees/internal/config';
import { bad, type Environment, fullName, optional, required, topic } from 'pubsub-guarantees/environment';

/** Both are full names. */
export type ReturnPath = Readonly<{ topic: string; subscription: string }>;

/**
 * A policy needs the path, so that selectors don't delay a message again and expiry sees it. A `pipeline` without a policy
 * uses it if it is set, and otherwise its source topic, whose other readers then get each delayed message twice.
 * Throws ConfigError.
 */
export function returnPathConfig(
  environment: Environment,
  project: string,
  kind: FunctionKind,
  hasPolicies: boolean,
): ReturnPath | undefined {
  const isUsed = hasPolicies
    ? kind === 'delay' || kind === 'pipeline'
    : kind === 'pipeline' && optional(environment, 'RETURN_TOPIC') !== undefined;
  if (!isUsed) return undefined;
  const reason = hasPolicies
    ? 'A function that delays messages needs it for any policy'
    : 'RETURN_TOPIC needs it';
  const requireVariable = (variable: string, purpose: string): string =>
    required(environment, variable, `${purpose}. ${reason}`);
  const readSubscription = (variable: string, purpose: string): string =>
    fullName(project, 'subscriptions', variable, requireVariable(variable, purpose));
  requireVariable('RETURN_TOPIC', 'a private topic through which delayed messages come back');
  const subscription = readSubscription('RETURN_SUBSCRIPTION', 'the push subscription of RETURN_TOPIC');
  // Without it, returned messages would have other claims, schedules and streams than new messages.
  if (readSubscription('SOURCE_SUBSCRIPTION', 'the subscription that delivers new messages') === subscription)
    throw bad('RETURN_SUBSCRIPTION', subscription, 'a different subscription from SOURCE_SUBSCRIPTION');
  return { topic: topic(environment, project, 'RETURN_TOPIC'), subscription };
}
