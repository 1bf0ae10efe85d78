/**
 * Listens for Postgres notifications on a dedicated connection, and reconnects with exponential backoff. The callback
 * also runs after each reconnect, because notifications sent in between are lost.
 *
 * LISTEN is session state, so the connection must bypass any pooler in transaction mode.
 */
import { type BackoffRange, exponentialBackoffMs } from '../async/backoff.ts';
import { unlessAborted, withTimeLimit } from '../async/time-limit.ts';
import { type Clock, sleep } from '../core/clock.ts';
import { ConfigError, storeUnavailable, textOf } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import { quote } from './names.ts';
import { destroySocket, HANDSHAKE_TIMEOUT_MS } from './pool.ts';

/** A connection outside any pool, such as `new Client(options)` from `pg`. */
export type ListeningClient = Readonly<{
  connect(): Promise<unknown>;
  query(text: string): Promise<unknown>;
  end(): Promise<unknown>;
  on(event: 'notification', listener: (message: Readonly<{ payload?: string | undefined }>) => void): unknown;
  on(event: 'error' | 'end', listener: (error?: Error) => void): unknown;
}>;

const RECONNECT_BACKOFF: BackoffRange = { minMs: 200, maxMs: 30_000 };
/** A listener sends nothing by itself, so only a probe reveals a silent connection. */
const PROBE_INTERVAL_MS = 15_000;
/** Keeps a worker's shutdown short if the server does not confirm the close. */
const CLOSE_TIMEOUT_MS = 1_000;

export type ListenPorts = Readonly<{
  open: () => ListeningClient;
  clock: Clock;
  log: Log;
  random: () => number;
}>;

/**
 * Calls `onNotification` for each notification, and without a payload after each connection. Resolves when `signal` is
 * aborted.
 */
export async function listenForNotifications(
  { open, clock, log, random }: ListenPorts,
  channel: string,
  onNotification: (payload?: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const withTimeout = (ms: number, call: () => Promise<unknown>): Promise<unknown> =>
    withTimeLimit(clock, ms, call, () => storeUnavailable(`Postgres did not respond within ${ms} ms.`));
  let failureCount = 0;
  while (!signal.aborted) {
    const client = open();
    if (typeof client?.connect !== 'function') {
      throw new ConfigError(
        'INVALID_OPTION',
        'The "listen" option must return a client, such as new Client() from pg.',
      );
    }
    const disconnectController = new AbortController();
    const markBroken = (): void => disconnectController.abort();
    client.on('error', markBroken);
    client.on('end', markBroken);
    signal.addEventListener('abort', markBroken);
    const call = (work: () => Promise<unknown>): Promise<unknown> =>
      withTimeout(HANDSHAKE_TIMEOUT_MS, () => unlessAborted(signal, work));
    // Repeating LISTEN has no effect, so it doubles as the probe.
    const sendListen = (): Promise<unknown> => call(() => client.query(`listen ${quote(channel)}`));
    try {
      client.on('notification', ({ payload }) => onNotification(payload));
      await call(() => client.connect());
      await sendListen();
      failureCount = 0;
      onNotification();
      for (;;) {
        await sleep(clock, PROBE_INTERVAL_MS, disconnectController.signal);
        if (disconnectController.signal.aborted) break;
        await sendListen();
      }
    } catch (error) {
      if (!signal.aborted) {
        log.warn('The connection for job notifications failed. The worker polls until it reconnects.', {
          event: 'job_listener_broken',
          error: textOf(error),
        });
      }
    }
    signal.removeEventListener('abort', markBroken);
    await withTimeout(CLOSE_TIMEOUT_MS, () => client.end()).catch(() => destroySocket(client));
    failureCount += 1;
    await sleep(clock, exponentialBackoffMs(failureCount, RECONNECT_BACKOFF) * (0.5 + random()), signal);
  }
}
