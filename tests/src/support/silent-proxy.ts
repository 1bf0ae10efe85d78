/**
 * A local TCP proxy whose connections can go silent, as when a network drops all packets. Neither side of a silent
 * connection receives data or a FIN, so each side must time out.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/**
 * When a connection goes silent. With `request`, the client's current chunk and all later traffic are dropped. With
 * `reply`, the chunk still reaches the server, but its reply is dropped.
 */
export type Silence = 'request' | 'reply';

export type SilentProxy = Readonly<{
  port: number;
  /** Silences all connections that are open now. */
  silenceAll(): void;
  close(): Promise<void>;
}>;

/**
 * Starts the proxy. `rule` receives each chunk that a client sends on a working connection, as Latin-1 text, and can
 * silence that connection.
 */
export async function startSilentProxy(
  port: number,
  rule: (chunk: string) => Silence | undefined = () => undefined,
): Promise<SilentProxy> {
  const links = new Set<{ sockets: readonly Socket[]; isSilent: boolean }>();
  const proxy = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    const server = connect({ port, host: '127.0.0.1', noDelay: true });
    const link = { sockets: [client, server], isSilent: false };
    links.add(link);
    client.on('data', (chunk: Buffer) => {
      if (link.isSilent) return;
      const silence = rule(chunk.toString('latin1'));
      link.isSilent = silence !== undefined;
      if (silence !== 'request') server.write(chunk);
    });
    server.on('data', (chunk: Buffer) => link.isSilent || client.write(chunk));
    const end = (): void => {
      if (link.isSilent) return;
      links.delete(link);
      for (const socket of link.sockets) socket.destroySoon();
    };
    for (const socket of link.sockets) socket.on('error', end).on('end', end);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (proxy.address() as AddressInfo).port,
    silenceAll() {
      for (const link of links) link.isSilent = true;
    },
    async close() {
      for (const { sockets } of links) for (const socket of sockets) socket.destroy();
      await once(proxy.close(), 'close');
    },
  };
}
