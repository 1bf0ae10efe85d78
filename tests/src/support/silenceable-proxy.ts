import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import type { TestContext } from 'node:test';

/** A proxy whose open connections can go silent: they drop all bytes and never close. */
export async function startSilenceableProxy(t: TestContext, port: number) {
  const pairs: (readonly [Socket, Socket])[] = [];
  let isAcceptingSilently = false;
  const server = createServer({ allowHalfOpen: true }, (client) => {
    const upstream = connect(port, '127.0.0.1');
    pairs.push([client.on('error', () => {}), upstream.on('error', () => {})]);
    if (!isAcceptingSilently) client.pipe(upstream).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    server.close();
    for (const socket of pairs.flat()) socket.destroy();
  });
  return {
    port: (server.address() as AddressInfo).port,
    connections: () => pairs.length,
    silence() {
      isAcceptingSilently = true;
      for (const socket of pairs.flat()) socket.unpipe();
    },
    /** Lets new connections work again. Silenced connections stay silent. */
    recover: () => void (isAcceptingSilently = false),
  };
}
