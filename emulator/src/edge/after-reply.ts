/**
 * Runs a callback after a client has received the reply to its call. The server only knows that it wrote the reply, but
 * an HTTP/2 peer processes frames in order. An acknowledged PING that was sent after the reply therefore proves that
 * the reply arrived, however busy the client is.
 */
import type { Server } from '@grpc/grpc-js';
import { onCall } from './grpc-timeout.ts';

/**
 * `peer` is the value of `call.getPeer()`. `act` is called asynchronously and exactly once, even if the connection
 * fails.
 */
export type AfterReply = (peer: string, act: () => void) => void;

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
type Waiting = { session: Session; acts: (() => void)[]; pinging: boolean };

/** The number of event loop turns that @grpc/grpc-js needs to write a reply and its trailers. */
const REPLY_TURNS = 3;
/** The timeout for a client that does not acknowledge the PING, because it is stopped or disconnecting. */
const LONGEST_MS = 100;

/** Call this after the HTTP/2 server has been created. Throws like `onCall`. */
export function afterReplies(server: Server): AfterReply {
  const connections = new Map<string, Waiting>();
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

  function ping(waiting: Waiting): void {
    waiting.pinging = true;
    afterTurns(REPLY_TURNS, () => {
      const acts = waiting.acts.splice(0);
      const late = setTimeout(() => done(), LONGEST_MS);
      let over = false;
      const done = (): void => {
        if (over) return;
        over = true;
        clearTimeout(late);
        if (waiting.acts.length > 0) ping(waiting);
        else waiting.pinging = false;
        for (const act of acts) act();
      };
      if (waiting.session.destroyed || !waiting.session.ping(done)) done();
    });
  }

  return (peer, act) => {
    const waiting = connections.get(peer);
    if (waiting === undefined) return afterTurns(REPLY_TURNS, act);
    waiting.acts.push(act);
    if (!waiting.pinging) ping(waiting);
  };
}

function afterTurns(turns: number, act: () => void): void {
  setImmediate(() => (turns > 1 ? afterTurns(turns - 1, act) : act()));
}
