/**
 * Applies the real service's defaults and limits to a queue's settings when the queue is created or updated. An
 * unsupported setting is rejected instead of being ignored.
 */
import { unimplemented } from '../edge/status.ts';
import { parseDurationMs, durationOfMs, timestampOfMs, type QueueMessage, type Routing } from './messages.ts';
import type { RetryConfig } from './retry.ts';
import { aboveRangeError, belowRangeError } from './error-messages.ts';

type RateLimits = Readonly<{
  maxDispatchesPerSecond: number;
  maxBurstSize: number;
  maxConcurrentDispatches: number;
}>;

export type QueueConfig = Readonly<{
  name: string;
  /** Overrides the routing of every App Engine task in the queue. */
  routingOverride: Routing | undefined;
  rateLimits: RateLimits;
  retry: RetryConfig;
}>;

/** The values that `gcloud tasks queues describe` shows for a queue created without settings. */
const QUEUE_DEFAULTS = {
  maxDispatchesPerSecond: 500,
  maxConcurrentDispatches: 1000,
  maxAttempts: 100,
  minBackoffMs: 100,
  maxBackoffMs: 3_600_000,
  maxDoublings: 16,
} as const;

/** The upper limits from the API reference (RateLimits). */
const MAX_DISPATCHES_PER_SECOND = 500;
const MAX_CONCURRENT_DISPATCHES = 5000;

/**
 * A value of 0 selects the default, because proto3 cannot distinguish 0 from unset. Throws INVALID_ARGUMENT for an
 * invalid setting.
 */
export function parseQueueConfig(message: QueueMessage): QueueConfig {
  if ((message.stackdriverLoggingConfig?.samplingRatio ?? 0) !== 0) {
    throw unimplemented('stackdriver_logging_config: this server writes no logs to Cloud Logging.');
  }
  return {
    name: message.name,
    routingOverride: message.appEngineRoutingOverride ?? undefined,
    rateLimits: parseRateLimits(message.rateLimits),
    retry: parseRetry(message.retryConfig),
  };
}

export function defaultQueueConfig(name: string): QueueConfig {
  return {
    name,
    routingOverride: undefined,
    rateLimits: parseRateLimits(null),
    retry: parseRetry(null),
  };
}

function parseRateLimits(limits: QueueMessage['rateLimits']): RateLimits {
  const dispatchesPerSecond = limits?.maxDispatchesPerSecond || QUEUE_DEFAULTS.maxDispatchesPerSecond;
  const concurrentDispatches = limits?.maxConcurrentDispatches || QUEUE_DEFAULTS.maxConcurrentDispatches;
  if (dispatchesPerSecond < 0) throw belowRangeError('RateLimits.maxDispatchesPerSecond');
  if (dispatchesPerSecond > MAX_DISPATCHES_PER_SECOND)
    throw aboveRangeError('RateLimits.maxDispatchesPerSecond');
  if (concurrentDispatches < 0) throw belowRangeError('RateLimits.maxConcurrentDispatches');
  if (concurrentDispatches > MAX_CONCURRENT_DISPATCHES)
    throw aboveRangeError('RateLimits.maxConcurrentDispatches');
  return {
    maxDispatchesPerSecond: dispatchesPerSecond,
    // The service computes the burst size. Real queues show 100 at 500 per second, and 10 at 1 per second.
    maxBurstSize: Math.max(10, Math.ceil(dispatchesPerSecond / 5)),
    maxConcurrentDispatches: concurrentDispatches,
  };
}

function parseRetry(config: QueueMessage['retryConfig']): RetryConfig {
  const readDurationMs = (
    field: 'minBackoff' | 'maxBackoff' | 'maxRetryDuration',
    defaultMs: number,
  ): number => {
    const duration = config?.[field];
    if (duration == null) return defaultMs;
    if (Number(duration.seconds) < 0 || duration.nanos < 0) throw belowRangeError(`RetryConfig.${field}`);
    return truncateToSeconds(parseDurationMs(duration, `RetryConfig.${field}`)) || defaultMs;
  };
  const retry: RetryConfig = {
    maxAttempts: config?.maxAttempts || QUEUE_DEFAULTS.maxAttempts,
    maxRetryDurationMs: readDurationMs('maxRetryDuration', 0),
    minBackoffMs: readDurationMs('minBackoff', QUEUE_DEFAULTS.minBackoffMs),
    maxBackoffMs: readDurationMs('maxBackoff', QUEUE_DEFAULTS.maxBackoffMs),
    maxDoublings: config?.maxDoublings || QUEUE_DEFAULTS.maxDoublings,
  };
  if (retry.maxAttempts < -1) throw belowRangeError('RetryConfig.maxAttempts');
  if (retry.maxDoublings < 0) throw belowRangeError('RetryConfig.maxDoublings');
  if (retry.minBackoffMs > retry.maxBackoffMs) throw aboveRangeError('RetryConfig.minBackoff');
  return retry;
}

/**
 * Durations "will be truncated to the nearest second" (API reference, RetryConfig). Values below one second are kept,
 * because the service's default minimum backoff is 0.1 s.
 */
const truncateToSeconds = (ms: number): number => (ms < 1000 ? ms : Math.floor(ms / 1000) * 1000);

/** Converts the settings back to a request message. */
export function configToMessage({ name, routingOverride, rateLimits, retry }: QueueConfig): QueueMessage {
  return {
    name,
    appEngineRoutingOverride: routingOverride ?? null,
    rateLimits,
    retryConfig: {
      maxAttempts: retry.maxAttempts,
      maxRetryDuration: retry.maxRetryDurationMs === 0 ? null : durationOfMs(retry.maxRetryDurationMs),
      minBackoff: durationOfMs(retry.minBackoffMs),
      maxBackoff: durationOfMs(retry.maxBackoffMs),
      maxDoublings: retry.maxDoublings,
    },
    stackdriverLoggingConfig: null,
  };
}

/** Converts a queue to the message that the service returns. */
export function queueToMessage(config: QueueConfig, isPaused: boolean, purgedMs: number | undefined): object {
  return {
    ...configToMessage(config),
    state: isPaused ? 'PAUSED' : 'RUNNING',
    purgeTime: purgedMs === undefined ? null : timestampOfMs(purgedMs),
  };
}
