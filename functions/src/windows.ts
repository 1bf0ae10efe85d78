/**
 * Says once, in one line each, which windows do not fit: record lifetime, lease, deadlines, retention, eviction. In the
 * background and never in the way: a function starts and serves the same whether anything can be read or not.
 *
 * The subscription is asked when a delivery finds the process warm: the first one waits for the process to start, and
 * nothing that it does not need runs beside it. Between deliveries a platform may give no CPU time, so that a question
 * stays without an answer: later deliveries ask again, a few times. Only `CHECK_WINDOWS=enforce` makes the start wait.
 */
import type { Middleware } from 'pubsub-guarantees/internal';
import { describeError } from 'pubsub-guarantees/internal/error-text';
import { checkTimeouts, type SubscriptionWindows, type Windows } from 'pubsub-guarantees/dedup';
import { bad } from 'pubsub-guarantees/internal/environment';
import type { Ports } from './clients.ts';
import type { Config } from './config.ts';

type Asked = Pick<Ports, 'log' | 'subscriptionWindows' | 'evictionPolicy'>;

/** A subscription that may not be read never answers. */
const TRIES = 3;

export function checkWindowsAtStart(config: Config, ports: Asked): Middleware {
  let triesLeft = config.checkWindows === 'off' ? 0 : TRIES;
  let isAsking = false;
  let isWarm = false;

  const quietly = (work: () => Promise<void>): void =>
    void work().catch((error: unknown) =>
      ports.log.warn('the windows could not be checked', { error: describeError(error) }),
    );
  const warn = (windows: Windows): void => {
    for (const { code, text } of checkTimeouts(windows)) {
      ports.log.warn(text, { event: 'windows_do_not_fit', code });
    }
  };
  const ask = async (subscription: string): Promise<void> => {
    triesLeft -= 1;
    isAsking = true;
    try {
      const settings = await ports.subscriptionWindows(subscription);
      if (settings !== undefined) triesLeft = 0;
      // Without an answer the rest is judged alone, once: an answer may yet say that it fits.
      if (triesLeft === 0) warn(windowsOf(config, settings));
      isAsking = false;
    } catch (error) {
      triesLeft = 0;
      throw error;
    }
  };

  if (config.checkWindows !== 'off') {
    quietly(async () => {
      const evictionPolicy = await ports.evictionPolicy;
      if (evictionPolicy !== undefined) warn({ evictionPolicy });
    });
  }
  return (next) => async (message, context) => {
    if (isWarm && !isAsking && triesLeft > 0) quietly(() => ask(config.source ?? context.source));
    try {
      return await next(message, context);
    } finally {
      isWarm = true;
    }
  };
}

/**
 * With `CHECK_WINDOWS=enforce`, rejects with ConfigError where a window is known not to fit. A subscription that does not
 * exist yet, or does not answer within 5 s, stops no start: an outage of Pub/Sub's admin API must not become ours.
 */
export async function enforceWindows(
  config: Config,
  ports: Pick<Ports, 'subscriptionWindows'>,
): Promise<void> {
  if (config.checkWindows !== 'enforce') return;
  const read = config.source === undefined ? undefined : await ports.subscriptionWindows(config.source);
  // A warning may assume Pub/Sub's default retention; a refusal may not.
  const problems = checkTimeouts(windowsOf(config, { messageRetentionMs: 0, ...read }));
  if (problems.length === 0) return;
  const texts = problems.map(({ code, text }) => `${code}: ${text}`);
  throw bad('CHECK_WINDOWS', 'enforce', `only with windows that fit. ${texts.join('. ')}`);
}

export function windowsOf(config: Config, subscription: SubscriptionWindows | undefined): Windows {
  const { dedup, functionTimeout } = config;
  return {
    handlerTimeout: config.timeout,
    ...config.declaredWindows,
    ...(dedup !== undefined && { dedup: { lease: dedup.lease, retention: dedup.retention } }),
    ...(functionTimeout !== undefined && { functionTimeout }),
    ...(subscription !== undefined && { subscription }),
  };
}
