/**
 * A TCP proxy on the loopback interface that simulates the network between a client and a server.
 *
 * A connection can go silent, as when a network drops all packets. It then passes neither data nor a FIN and never
 * recovers, so each side must time out.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/**
 * When a connection goes silent. With `request`, the client's current chunk and all later traffic are dropped. With
 * `reply`, the chunk still reaches the server, but its reply is dropped.
 */
export type Silence = 'request' | 'reply';

type ProxyOptions = Readonly<{
  /** Receives each chunk that a client sends on a working connection, as Latin-1 text, and can silence it. */
  silenceAt?: (chunk: string) => Silence | undefined;
  /** The server detects after this time that the client has closed a silent connection. By default it never does. */
  keepAliveMs?: number;
}>;

export type TcpProxy = Readonly<{
  port: number;
  /** The running totals of the bytes that the clients and the server have written. */
  bytes: Readonly<{ sent: number; answered: number }>;
  /** Returns the number of connections so far, including the closed connections. */
  connections(): number;
  /** Drops all further replies on the open connections. Requests and a close still arrive. */
  dropReplies(): void;
  /** Silences the open connections, or only those for which `isChosen` returns true. */
  silence(isChosen?: () => boolean): void;
  /** Silences the open connections, and every connection that is opened before the returned function is called. */
  cut(): () => void;
  /** Returns the start of the last request on each silent connection, which identifies the code that left it open. */
  listSilent(): string[];
  /** Whether the server has closed its side of every silent connection. */
  hasServerClosedSilent(): boolean;
  close(): Promise<void>;
}>;

type Link = { client: Socket; server: Socket; isSilent: boolean; dropsReplies: boolean; lastRequest: string };

/** If `target` is a function, it returns the port for each new connection, such as a new primary's after a failover. */
export async function startProxy(
  target: number | (() => number),
  { silenceAt, keepAliveMs }: ProxyOptions = {},
): Promise<TcpProxy> {
  const links = new Set<Link>();
  const bytes = { sent: 0, answered: 0 };
  let connections = 0;
  let outages = 0;
  const remove = (link: Link): void => {
    links.delete(link);
    link.client.destroySoon();
    link.server.destroySoon();
  };
  const proxy = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    const port = typeof target === 'number' ? target : target();
    const server = connect({ port, host: '127.0.0.1', noDelay: true });
    const link: Link = { client, server, isSilent: outages > 0, dropsReplies: false, lastRequest: '' };
    links.add(link);
    connections += 1;
    client.on('data', (chunk: Buffer) => {
      bytes.sent += chunk.length;
      link.lastRequest = chunk.toString('latin1', 0, 200);
      if (link.isSilent) return;
      const point = silenceAt?.(chunk.toString('latin1'));
      link.isSilent = point !== undefined;
      if (point !== 'request') server.write(chunk);
    });
    server.on('data', (chunk: Buffer) => {
      bytes.answered += chunk.length;
      if (!link.isSilent && !link.dropsReplies) client.write(chunk);
    });
    for (const event of ['end', 'error']) {
      server.on(event, () => link.isSilent || remove(link));
      client.on(event, () => {
        if (!link.isSilent) remove(link);
        else if (keepAliveMs !== undefined) setTimeout(remove, keepAliveMs, link).unref();
      });
    }
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const silence = (isChosen = (): boolean => true): void => {
    for (const link of links) link.isSilent ||= isChosen();
  };
  return {
    port: (proxy.address() as AddressInfo).port,
    bytes,
    connections: () => connections,
    dropReplies() {
      for (const link of links) link.dropsReplies = true;
    },
    silence,
    cut() {
      outages += 1;
      silence();
      return () => void (outages -= 1);
    },
    listSilent: () =>
      [...links]
        .filter(({ isSilent }) => isSilent)
        .map(({ lastRequest }) => lastRequest.replaceAll(/[^ -~]+/g, ' ')),
    hasServerClosedSilent: () => [...links].every(({ isSilent, server }) => !isSilent || server.destroyed),
    async close() {
      for (const { client, server } of links) for (const socket of [client, server]) socket.destroy();
      await once(proxy.close(), 'close');
    },
  };
}
