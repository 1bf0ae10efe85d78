/**
 * Runs a callback after a client has received the reply to its call. The server only knows that it wrote the reply, but
 * an HTTP/2 peer processes frames in order. An acknowledged PING that was sent after the reply therefore proves that
 * the reply arrived, however busy the client is.
 */
import type { Server } from '@grpc/grpc-js';
import { onCall } from './grpc-timeout.ts';

/**
 * `peer` is the value of `call.getPeer()`. `callback` is called asynchronously and exactly once, even if the connection
 * fails.
 */
export type AfterReply = (peer: string, callback: () => void) => void;

type Session = Readonly<{
  destroyed: boolean;
  socket?: Readonly<{ remoteAddress?: string; remotePort?: number }>;
  ping(callback: (error: Error | null) => void): boolean;
  once(event: 'close', listener: () => void): unknown;
}>;

/**
 * The callbacks that wait for a connection's next PING. Only one PING is sent at a time, because a peer may treat many
 * as an attack.
 */
type PingState = { session: Session; acts: (() => void)[]; pinging: boolean };

/** The number of event loop turns that @grpc/grpc-js needs to write a reply and its trailers. */
const REPLY_EVENT_LOOP_TURNS = 3;
/** The timeout for a client that does not acknowledge the PING, because it is stopped or disconnecting. */
const PING_TIMEOUT_MS = 100;

/**
 * Call this after the HTTP/2 server has been created. Throws if @grpc/grpc-js no longer exposes its HTTP/2 servers (see
 * `onCall`).
 */
export function createAfterReply(server: Server): AfterReply {
  const connections = new Map<string, PingState>();
  onCall(server, (_, stream) => {
    const { session } = stream as Readonly<{ session?: Session }>;
    const { remoteAddress, remotePort } = session?.socket ?? {};
    const peer = `${remoteAddress}:${remotePort}`;
    if (session === undefined || connections.get(peer)?.session === session) return;
    connections.set(peer, { session, acts: [], pinging: false });
    session.once('close', () => {
      if (connections.get(peer)?.session === session) connections.delete(peer);
    });
  });

  function sendPing(pingState: PingState): void {
    pingState.pinging = true;
    afterEventLoopTurns(REPLY_EVENT_LOOP_TURNS, () => {
      const callbacks = pingState.acts.splice(0);
      const timeout = setTimeout(() => finishPing(), PING_TIMEOUT_MS);
      let isFinished = false;
      const finishPing = (): void => {
        if (isFinished) return;
        isFinished = true;
        clearTimeout(timeout);
        if (pingState.acts.length > 0) sendPing(pingState);
        else pingState.pinging = false;
        for (const callback of callbacks) callback();
      };
      if (pingState.session.destroyed || !pingState.session.ping(finishPing)) finishPing();
    });
  }

  return (peer, callback) => {
    const pingState = connections.get(peer);
    if (pingState === undefined) return afterEventLoopTurns(REPLY_EVENT_LOOP_TURNS, callback);
    pingState.acts.push(callback);
    if (!pingState.pinging) sendPing(pingState);
  };
}

function afterEventLoopTurns(turns: number, callback: () => void): void {
  setImmediate(() => (turns > 1 ? afterEventLoopTurns(turns - 1, callback) : callback()));
}
