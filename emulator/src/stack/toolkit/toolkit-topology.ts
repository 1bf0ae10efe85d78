/**
 * Derives the topology of `npm start` from toolkit.yaml. It differs from a user project's topology: it has one shared
 * dead-letter topic, fast and unlimited retries, and a subscription on each output topic. Programs and saved states
 * depend on these names and settings.
 */
import { assetPath } from '../../../../deploy/src/assets.ts';
import {
  type DerivedFunction,
  deriveTopology,
  loadConfig,
  type ResourceNaming,
} from '../../../../deploy/src/config/index.ts';
import type { LocalSubscription, LocalTopology } from './topology.ts';

export const DEAD_LETTER_TOPIC = 'dead-letters';

const subscriptionNameFor = (topic: string): string => `${topic}-sub`;

const RESOURCE_NAMING: ResourceNaming = {
  delayQueue: 'delay-queue',
  wakeQueue: 'wake-queue',
  pushSubscription: (_, topic) => subscriptionNameFor(topic),
  deadLetterTopic: () => DEAD_LETTER_TOPIC,
  deadLetterSubscription: subscriptionNameFor,
};

const FAST_RETRY = { minimumBackoffSeconds: 0.2, maximumBackoffSeconds: 5 };
const RETENTION_SECONDS = 7 * 86_400;

export type ToolkitProfile = Readonly<{
  /** The absolute path of the saga definitions. */
  sagas: string;
  keepDeadLetters: boolean;
  /** Whether Pub/Sub runs on Google's emulator. */
  isGoogleEmulator: boolean;
  /** The variables that select the claim store of `dedup` and `pipeline`. */
  claimStore: Readonly<Record<string, string>>;
}>;

export function toolkitTopology(profile: ToolkitProfile): LocalTopology {
  const { keepDeadLetters, isGoogleEmulator } = profile;
  const config = loadConfig(assetPath('toolkitConfig'));
  const derivedTopology = deriveTopology({ ...config, desk: keepDeadLetters }, RESOURCE_NAMING);
  const functions = derivedTopology.functions.map((each) => localFunction(each, profile));
  // Google's emulator (0.8.20) rejects a retention above seven days. With a retry policy, it stops pushing a message that
  // has failed for a few seconds. Without one, it retries every second.
  const pushSettings = isGoogleEmulator ? { retentionSeconds: RETENTION_SECONDS } : { retry: FAST_RETRY };
  const deskSubscription = {
    ...pullSubscription(DEAD_LETTER_TOPIC, false),
    name: `${DEAD_LETTER_TOPIC}-desk`,
    ackDeadlineSeconds: 90,
  };
  const subscriptions = [
    ...derivedTopology.subscriptions
      .filter(({ pushTo }) => pushTo !== undefined)
      .map(({ deadLetter: _policy, retry: _retry, ...pushSubscription }) => ({
        ...pushSubscription,
        name: subscriptionNameFor(pushSubscription.topic),
        ...pushSettings,
      })),
    ...functions.flatMap(({ targets }) => targets).map((topic) => pullSubscription(topic, true)),
    pullSubscription(DEAD_LETTER_TOPIC, false),
  ];
  const { republisher } = derivedTopology;
  return {
    ...derivedTopology,
    topics: derivedTopology.topics.filter(({ name }) => subscriptions.some(({ topic }) => topic === name)),
    subscriptions,
    changeSubscriptions: [],
    deskSubscriptions: keepDeadLetters ? [{ ...deskSubscription, ...pushSettings }] : [],
    functions,
    ...(republisher && { republisher: { ...republisher, variables: withoutLimits(republisher.variables) } }),
  };
}

function localFunction(
  derivedFunction: DerivedFunction,
  { sagas, claimStore }: ToolkitProfile,
): DerivedFunction {
  const usesClaims = derivedFunction.kind === 'dedup' || derivedFunction.kind === 'pipeline';
  return {
    ...derivedFunction,
    // Create no topics for saga steps. The `--sagas` file can define any steps, so the user creates their topics.
    ...(derivedFunction.kind === 'saga' && { module: sagas, targets: [] }),
    variables: { ...withoutLimits(derivedFunction.variables), ...(usesClaims && claimStore) },
  };
}

/** Removes the time and memory limits of a deployed instance. */
function withoutLimits(variables: DerivedFunction['variables']): DerivedFunction['variables'] {
  const { FUNCTION_TIMEOUT: _time, MAX_BYTES_IN_FLIGHT: _memory, ...otherVariables } = variables;
  return otherVariables;
}

const pullSubscription = (topic: string, isOrdered: boolean): LocalSubscription => ({
  name: subscriptionNameFor(topic),
  topic,
  ackDeadlineSeconds: 30,
  retentionSeconds: RETENTION_SECONDS,
  ordered: isOrdered,
});
