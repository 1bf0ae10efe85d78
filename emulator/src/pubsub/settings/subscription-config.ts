/**
 * Validates a subscription's configuration: its defaults, its limits and the fields that can be updated. The limits and
 * defaults come from google/pubsub/v1/pubsub.proto.
 */
import { invalidArgument } from '../../edge/status.ts';
import { parseFilter } from '../../../../shared/src/config/index.ts';
import { assertLabels } from './labels.ts';
import { assertName, generatedName, projectOf } from '../names.ts';
import { parsePushConfig } from './push-config.ts';
import { camelCase } from '../../edge/proto-json.ts';
import { rejectUnsupportedFields } from './unsupported-fields.ts';
import { notUpdatableError, resolveMask } from './update-mask.ts';
import {
  durationMs,
  seconds,
  type DeadLetterPolicy,
  type Duration,
  type FieldMask,
  type PushConfig,
  type RetryPolicy,
  type Subscription,
} from '../wire.ts';

const UNSUPPORTED_FIELDS = [
  'bigqueryConfig',
  'cloudStorageConfig',
  'bigtableConfig',
  'detached',
  'messageTransforms',
  'tags',
];
const UPDATABLE_FIELDS = [
  'pushConfig',
  'ackDeadlineSeconds',
  'messageRetentionDuration',
  'labels',
  'expirationPolicy',
  'deadLetterPolicy',
  'retryPolicy',
  'enableExactlyOnceDelivery',
  'retainAckedMessages',
] as const;

const ACK_DEADLINE_SECONDS = { default: 10, min: 10, max: 600 };
const RETENTION_SECONDS = { default: 604_800, min: 600, max: 2_678_400 };
const EXPIRATION_SECONDS = { default: 2_678_400, min: 86_400 };
const BACKOFF_SECONDS = { minimum: 10, maximum: 600, max: 600 };
const DELIVERY_ATTEMPT_LIMITS = { default: 5, min: 5, max: 100 };

/**
 * Validates a new subscription and applies the defaults. Throws INVALID_ARGUMENT for a value outside the limits and
 * UNIMPLEMENTED for an unsupported option. `canSignTokens` is true if pushes can carry OIDC tokens.
 */
export function newSubscription(request: Subscription, canSignTokens: boolean): Subscription {
  assertName('topics', request.topic);
  const name = request.name || generatedName('subscriptions', projectOf(request.topic));
  assertName('subscriptions', name);
  rejectUnsupportedFields('subscription', request, UNSUPPORTED_FIELDS);
  assertLabels(request.labels);
  const validatedConfig: Subscription = {
    name,
    topic: request.topic,
    pushConfig: parsePushConfig(request.pushConfig, canSignTokens),
    ackDeadlineSeconds: parseAckDeadline(request.ackDeadlineSeconds),
    messageRetentionDuration: parseRetention(request.messageRetentionDuration),
    labels: request.labels,
    enableMessageOrdering: request.enableMessageOrdering,
    expirationPolicy: parseExpirationPolicy(request.expirationPolicy),
    deadLetterPolicy: parseDeadLetterPolicy(request.deadLetterPolicy),
    retryPolicy: parseRetryPolicy(request.retryPolicy),
    filter: validateFilter(request.filter),
    enableExactlyOnceDelivery: request.enableExactlyOnceDelivery,
    retainAckedMessages: request.retainAckedMessages,
    detached: false,
    state: 'ACTIVE',
  };
  assertPullIfExactlyOnce(validatedConfig);
  assertTtlCoversRetention(validatedConfig);
  return validatedConfig;
}

/**
 * Returns the subscription with the masked fields replaced. Throws the errors of `newSubscription`, and
 * INVALID_ARGUMENT for an immutable field.
 */
export function applySubscriptionUpdate(
  currentConfig: Subscription,
  requested: Subscription,
  mask: FieldMask | null,
  canSignTokens: boolean,
): Subscription {
  const { fields, request } = resolveMask('Subscription', mask, currentConfig, requested);
  const updatableFields: readonly string[] = UPDATABLE_FIELDS;
  rejectUnsupportedFields(
    'subscription',
    request,
    UNSUPPORTED_FIELDS.filter((field) => fields.includes(field)),
  );
  for (const field of fields) {
    if (!updatableFields.includes(field) && !UNSUPPORTED_FIELDS.includes(field)) {
      throw notUpdatableError('Subscription', field);
    }
  }
  // Validate the changes as if this were a new subscription. Use a placeholder topic, because the real topic may have
  // been deleted.
  const validatedConfig = newSubscription(
    { ...request, topic: 'projects/p/topics/unchanged', detached: false },
    canSignTokens,
  );
  if (validatedConfig.pushConfig === null) rejectPushSettings(mask?.paths ?? [], requested);
  const changedEntries = UPDATABLE_FIELDS.filter((field) => fields.includes(field)).map((field) => [
    field,
    validatedConfig[field],
  ]);
  return { ...currentConfig, ...Object.fromEntries(changedEntries) };
}

/** A pull subscription stores no push settings, so a path that sets one would be ignored. */
function rejectPushSettings(paths: readonly string[], { pushConfig }: Subscription): void {
  for (const path of paths) {
    const [field, subfield] = camelCase(path).split('.');
    const value = field === 'pushConfig' && pushConfig?.[subfield as keyof PushConfig];
    if (value && (subfield !== 'attributes' || Object.keys(value).length > 0)) {
      throw invalidArgument(`The update_mask path ${path} needs push_config.push_endpoint to be set.`);
    }
  }
}

/**
 * Throws INVALID_ARGUMENT for a push subscription with exactly-once delivery, which the service does not support
 * either.
 */
export function assertPullIfExactlyOnce(config: Subscription): void {
  if (config.enableExactlyOnceDelivery && config.pushConfig !== null) {
    throw invalidArgument('Exactly-once delivery (enable_exactly_once_delivery) is not supported with push.');
  }
}

/**
 * Throws INVALID_ARGUMENT if the expiration period is shorter than the message retention
 * (https://cloud.google.com/pubsub/docs/create-subscription). Google's docs require a longer period. Equal values are
 * accepted here, because the maximum retention equals the default expiration period.
 */
function assertTtlCoversRetention({ expirationPolicy, messageRetentionDuration }: Subscription): void {
  const ttl = expirationPolicy?.ttl;
  if (!ttl || messageRetentionDuration === null) return;
  const [ttlSeconds, retentionSeconds] = [ttl, messageRetentionDuration].map(
    (each) => durationMs(each) / 1000,
  );
  if (durationMs(ttl) >= durationMs(messageRetentionDuration)) return;
  throw invalidArgument(
    `Invalid expiration_policy.ttl (seconds): ${ttlSeconds}. It must not be below message_retention_duration, ${retentionSeconds}.`,
  );
}

function parseAckDeadline(value: number): number {
  if (value === 0) return ACK_DEADLINE_SECONDS.default;
  const { min, max } = ACK_DEADLINE_SECONDS;
  assertWithin('ack_deadline_seconds', value, min, max);
  return value;
}

function parseRetention(value: Duration | null): Duration {
  if (value === null) return seconds(RETENTION_SECONDS.default);
  assertWithin(
    'message_retention_duration (seconds)',
    durationMs(value) / 1000,
    RETENTION_SECONDS.min,
    RETENTION_SECONDS.max,
  );
  return value;
}

function parseExpirationPolicy(value: Subscription['expirationPolicy']): Subscription['expirationPolicy'] {
  if (value === null) return { ttl: seconds(EXPIRATION_SECONDS.default) };
  // If the policy has no `ttl`, the subscription never expires.
  if (value.ttl !== null) {
    assertWithin(
      'expiration_policy.ttl (seconds)',
      durationMs(value.ttl) / 1000,
      EXPIRATION_SECONDS.min,
      Infinity,
    );
  }
  return value;
}

function parseDeadLetterPolicy(value: DeadLetterPolicy | null): DeadLetterPolicy | null {
  if (value === null) return null;
  assertName('topics', value.deadLetterTopic);
  const attempts =
    value.maxDeliveryAttempts === 0 ? DELIVERY_ATTEMPT_LIMITS.default : value.maxDeliveryAttempts;
  assertWithin(
    'dead_letter_policy.max_delivery_attempts',
    attempts,
    DELIVERY_ATTEMPT_LIMITS.min,
    DELIVERY_ATTEMPT_LIMITS.max,
  );
  return { deadLetterTopic: value.deadLetterTopic, maxDeliveryAttempts: attempts };
}

function parseRetryPolicy(value: RetryPolicy | null): RetryPolicy | null {
  if (value === null) return null;
  const minimumBackoff = value.minimumBackoff ?? seconds(BACKOFF_SECONDS.minimum);
  const maximumBackoff = value.maximumBackoff ?? seconds(BACKOFF_SECONDS.maximum);
  const [min, max] = [durationMs(minimumBackoff) / 1000, durationMs(maximumBackoff) / 1000];
  assertWithin('retry_policy.minimum_backoff (seconds)', min, 0, BACKOFF_SECONDS.max);
  assertWithin('retry_policy.maximum_backoff (seconds)', max, 0, BACKOFF_SECONDS.max);
  if (min > max) {
    throw invalidArgument(`retry_policy.minimum_backoff (${min} s) is above maximum_backoff (${max} s)`);
  }
  return { minimumBackoff, maximumBackoff };
}

function validateFilter(value: string): string {
  try {
    parseFilter(value);
    return value;
  } catch (error) {
    throw invalidArgument((error as SyntaxError).message);
  }
}

export function assertWithin(field: string, value: number, min: number, max: number): void {
  if (!(value >= min && value <= max)) {
    throw invalidArgument(`Invalid ${field}: ${value}. It must be between ${min} and ${max}.`);
  }
}
