/**
 * The usual mistakes at the start of a subscriber or a publisher, each as one line that says what to do. By itself
 * Google's client waits five minutes in silence for an emulator that does not run.
 */
import { connect } from 'node:net';
import type { PubSub } from '@google-cloud/pubsub';
import { refusedAs, textOf } from '../core/errors.ts';
import { statusOf } from '../core/faults.ts';
import type { Log } from '../core/log.ts';

const OLDEST_NODE = 22;
/** For an address that neither accepts nor refuses. The kernel accepts for a server that is merely busy. */
const CONNECT_MS = 3_000;
/** https://grpc.io/docs/guides/status-codes/ */
const NOT_FOUND = 5;
const UNAUTHENTICATED = 16;

/** Throws ConfigError. npm only warns of `engines`, and an older Node would fail at each message instead. */
export function checkNode(version = process.versions.node): void {
  if (Number.parseInt(version, 10) < OLDEST_NODE) throw refusedAs('Node', version, `${OLDEST_NODE} or later`);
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
  const report = (): void => {
    const advice = 'start the local stack, or correct PUBSUB_EMULATOR_HOST';
    log.error(`no Pub/Sub answers at ${address}: ${advice}`, { event: 'emulator_unreachable' });
  };
  if (!URL.canParse(`tcp://${address}`)) return report();
  const { hostname, port } = new URL(`tcp://${address}`);
  const host = hostname.replaceAll(/[[\]]/g, '');
  const socket = connect({ host, port: Number(port), timeout: CONNECT_MS }).unref();
  socket.once('connect', () => socket.destroy()).once('error', report);
  // A process that got no CPU time sees the timeout first, and the connection in the same turn.
  socket.once('timeout', () => setImmediate(() => socket.destroy(new Error('no answer'))));
}

/** The client's own text, and what to do where the cause is probably a setting. */
export function textWithAdvice(error: unknown, client: PubSub): string {
  const status = statusOf(error);
  const text = textOf(error).replace(/\.$/, '');
  if (status === NOT_FOUND) {
    return `${text}; create it, or correct its name or the project (GOOGLE_CLOUD_PROJECT)`;
  }
  // The client keeps this placeholder while it finds no project, which it would read from the credentials.
  if (!client.isEmulator && (status === UNAUTHENTICATED || client.projectId === '{{projectId}}')) {
    return `${text}; for the local stack, export PUBSUB_EMULATOR_HOST and the other variables that it prints`;
  }
  return textOf(error);
}
