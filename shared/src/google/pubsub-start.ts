/**
 * Reports common startup mistakes of subscribers and publishers, with advice. Google's client would wait silently for
 * five minutes if the emulator is not running.
 */
import { connect } from 'node:net';
import type { PubSub } from '@google-cloud/pubsub';
import { describedOptionError, textOf } from '../core/errors.ts';
import { LOGIN_ADVICE, statusOf } from '../core/faults.ts';
import type { Log } from '../core/log.ts';

const MIN_NODE_VERSION = 22;
/** The timeout for an address that never responds. The kernel accepts connections even for a busy server. */
const CONNECT_TIMEOUT_MS = 3_000;
/** https://grpc.io/docs/guides/status-codes/ */
const NOT_FOUND = 5;
const UNAUTHENTICATED = 16;

/** Throws ConfigError on an old Node version. npm only warns about `engines`, and every message would fail later. */
export function checkNode(version = process.versions.node): void {
  if (Number.parseInt(version, 10) < MIN_NODE_VERSION)
    throw describedOptionError('Node', version, `${MIN_NODE_VERSION} or later`);
}

/** `host:port` of the emulator that the client talks to; undefined for Google's service. */
export const emulatorOf = ({ isEmulator, options }: PubSub): string | undefined =>
  isEmulator ? `${options.servicePath}:${options.port ?? 443}` : undefined;

/**
 * Logs an error if the client's emulator accepts no connection. It makes no call, and does not keep the process alive.
 * Google's service is not tried, because a proxy may be the only way to it.
 */
export function checkEmulator(client: PubSub, log: Log): void {
  const address = emulatorOf(client);
  if (address === undefined) return;
  const reportUnreachable = (): void => {
    const advice = 'Start the local stack, or correct PUBSUB_EMULATOR_HOST.';
    log.error(`No Pub/Sub emulator is listening at ${address}. ${advice}`, { event: 'emulator_unreachable' });
  };
  if (!URL.canParse(`tcp://${address}`)) return reportUnreachable();
  const { hostname, port } = new URL(`tcp://${address}`);
  const host = hostname.replaceAll(/[[\]]/g, '');
  const socket = connect({ host, port: Number(port), timeout: CONNECT_TIMEOUT_MS }).unref();
  socket.once('connect', () => socket.destroy()).once('error', reportUnreachable);
  // A process that got no CPU time sees the timeout first, and the connection in the same turn.
  socket.once('timeout', () => setImmediate(() => socket.destroy(new Error('no answer'))));
}

/** Returns the client's error message, with advice if the likely cause is a setting. */
export function textWithAdvice(error: unknown, client: PubSub): string {
  const status = statusOf(error);
  const text = textOf(error).replace(/\.$/, '');
  if (status === NOT_FOUND) {
    return `${text}. Create it, or correct its name or the project (GOOGLE_CLOUD_PROJECT).`;
  }
  // The client keeps this placeholder while it finds no project, which it would read from the credentials.
  const lacksProject = client.projectId === '{{projectId}}';
  if (!client.isEmulator && (status === UNAUTHENTICATED || lacksProject)) {
    const advice = lacksProject ? `${LOGIN_ADVICE} and set GOOGLE_CLOUD_PROJECT` : LOGIN_ADVICE;
    return `${text}. To use Google Cloud ${advice}. For the local stack, export PUBSUB_EMULATOR_HOST and the other variables that it prints.`;
  }
  return textOf(error);
}
