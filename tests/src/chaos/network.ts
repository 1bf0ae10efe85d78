/**
 * A TCP proxy on this machine that simulates the network between one process and one database.
 *
 * The proxy can silence a connection, which then passes neither data nor a FIN and never recovers. The client must
 * close it. The server detects the close only after `keepAliveMs`, as it would with TCP keep-alive.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export type Network = Awaited<ReturnType<typeof startNetwork>>;
type Link = { client: Socket; server: Socket; isSilent: boolean; lastRequest: Buffer };

/**
 * Starts the proxy. It calls `targetPort` for each new connection, so that connections go to the new primary after a
 * failover.
 */
export async function startNetwork(targetPort: () => number, keepAliveMs: number) {
  const links = new Set<Link>();
  let outages = 0;
  const remove = (link: Link): void => {
    links.delete(link);
    link.client.destroySoon();
    link.server.destroySoon();
  };
  const proxy = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    const server = connect({ port: targetPort(), host: '127.0.0.1', noDelay: true });
    const link = { client, server, isSilent: outages > 0, lastRequest: Buffer.alloc(0) };
    links.add(link);
    client.on('data', (chunk: Buffer) => {
      link.lastRequest = Buffer.from(chunk.subarray(0, 200));
      if (!link.isSilent) server.write(chunk);
    });
    server.on('data', (chunk) => link.isSilent || client.write(chunk));
    for (const event of ['end', 'error']) {
      server.on(event, () => link.isSilent || remove(link));
      client.on(event, () => (link.isSilent ? setTimeout(remove, keepAliveMs, link).unref() : remove(link)));
    }
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const silence = (isChosen: () => boolean): void => {
    for (const link of links) link.isSilent ||= isChosen();
  };
  return {
    port: (proxy.address() as AddressInfo).port,
    /** Drops all further traffic on each open connection for which `isChosen` returns true. */
    silence,
    /**
     * Drops the traffic of all open connections, and of every connection that is opened before the returned function is
     * called.
     */
    cut(): () => void {
      outages += 1;
      silence(() => true);
      return () => void (outages -= 1);
    },
    /** Returns the start of the last request on each silent connection, which identifies the code that left it open. */
    listSilent: (): string[] =>
      [...links]
        .filter(({ isSilent }) => isSilent)
        .map(({ lastRequest }) => lastRequest.toString('latin1').replaceAll(/[^ -~]+/g, ' ')),
    async close(): Promise<void> {
      for (const { client, server } of links) for (const socket of [client, server]) socket.destroy();
      await once(proxy.close(), 'close');
    },
  };
}
