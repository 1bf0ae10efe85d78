/**
 * Applies an UpdateQueue request by copying the masked fields over the queue's current settings. An unsupported field
 * is rejected instead of being ignored.
 */
import { invalidArgument, unimplemented } from '../edge/status.ts';
import type { QueueMessage } from './messages.ts';
import { configToMessage, parseQueueConfig, type QueueConfig } from './queue-config.ts';

type ConfigSection = 'rateLimits' | 'retryConfig' | 'appEngineRoutingOverride';

/** Maps each mask path to the section and field that it changes. A path without a field replaces the whole section. */
const MASK_PATHS: Readonly<Record<string, readonly [part: ConfigSection, field?: string]>> = {
  rate_limits: ['rateLimits'],
  'rate_limits.max_dispatches_per_second': ['rateLimits', 'maxDispatchesPerSecond'],
  'rate_limits.max_concurrent_dispatches': ['rateLimits', 'maxConcurrentDispatches'],
  retry_config: ['retryConfig'],
  'retry_config.max_attempts': ['retryConfig', 'maxAttempts'],
  'retry_config.max_retry_duration': ['retryConfig', 'maxRetryDuration'],
  'retry_config.min_backoff': ['retryConfig', 'minBackoff'],
  'retry_config.max_backoff': ['retryConfig', 'maxBackoff'],
  'retry_config.max_doublings': ['retryConfig', 'maxDoublings'],
  app_engine_routing_override: ['appEngineRoutingOverride'],
  'app_engine_routing_override.service': ['appEngineRoutingOverride', 'service'],
  'app_engine_routing_override.version': ['appEngineRoutingOverride', 'version'],
  'app_engine_routing_override.instance': ['appEngineRoutingOverride', 'instance'],
};

/** "Any value specified for an output only field will be ignored" (API reference, UpdateQueueRequest.queue). */
const OUTPUT_ONLY_PATHS = new Set([
  'name',
  'state',
  'purge_time',
  'rate_limits.max_burst_size',
  'app_engine_routing_override.host',
]);

/** The fields that the real service can update but this server cannot. */
const UNSUPPORTED_PATHS = /^stackdriver_logging_config(?:\.|$)/;

/**
 * "If empty, then all fields will be updated" (API reference, UpdateQueueRequest.update_mask). A masked field that is
 * unset gets its default, as at creation. Throws INVALID_ARGUMENT or UNIMPLEMENTED.
 */
export function applyUpdateMask(
  currentConfig: QueueConfig,
  message: QueueMessage,
  paths: readonly string[],
): QueueConfig {
  if (paths.length === 0) return parseQueueConfig(message);
  let mergedMessage = configToMessage(currentConfig);
  for (const path of paths)
    mergedMessage = { ...mergedMessage, ...patchForPath(mergedMessage, message, path) };
  return parseQueueConfig(mergedMessage);
}

function patchForPath(
  mergedMessage: QueueMessage,
  message: QueueMessage,
  path: string,
): Partial<QueueMessage> {
  if (UNSUPPORTED_PATHS.test(path)) throw unsupportedPathError(path);
  if (OUTPUT_ONLY_PATHS.has(path)) return {};
  const [section, field] = MASK_PATHS[path] ?? [];
  if (section === undefined) {
    throw invalidArgument(
      `UpdateQueueRequest.updateMask: the path ${JSON.stringify(path)} cannot be updated. Accepted are ${Object.keys(MASK_PATHS).join(', ')}.`,
    );
  }
  if (field === undefined) return { [section]: message[section] };
  const requestedSection: Readonly<Record<string, unknown>> = message[section] ?? {};
  return { [section]: { ...mergedMessage[section], [field]: requestedSection[field] } };
}

const unsupportedPathError = (path: string): Error =>
  unimplemented(`UpdateQueueRequest.updateMask: this server does not update ${path} of a queue.`);
