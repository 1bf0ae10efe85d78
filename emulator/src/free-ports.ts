/**
 * Finds unused ports for servers that need their port number before they start. The ports are below the ephemeral range
 * (which starts at 32,768 or 49,152), so an outgoing connection cannot take them.
 *
 * A server may take seconds to listen, and a restart leaves its port free for a while. A process therefore reserves
 * each port by binding the UDP port with the same number. That does not affect TCP servers, and the OS releases it when
 * the process exits. An unrelated program can still take the port, in which case the server reports the conflict.
 */
import { createSocket, type Socket } from 'node:dgram';
import { createServer } from 'node:net';

const FIRST_PORT = 20_000;
const PORT_COUNT = 12_000;
/**
 * The maximum number of ports that stay reserved, because each reservation uses a file descriptor. Beyond it, the
 * oldest reservation is released. By then, that port's server is listening or has exited.
 */
const MAX_RESERVATIONS = 256;

const reservations: Socket[] = [];

export async function freePorts(count: number): Promise<readonly number[]> {
  return await Promise.all(Array.from({ length: count }, freePort));
}

export async function freePort(): Promise<number> {
  for (let tries = 0; tries < PORT_COUNT; tries += 1) {
    const port = FIRST_PORT + Math.floor(Math.random() * PORT_COUNT);
    const reservation = await reservePort(port);
    if (reservation === undefined) continue;
    if (await isPortFree(port)) {
      if (reservations.push(reservation) > MAX_RESERVATIONS) reservations.shift()?.close();
      return port;
    }
    reservation.close();
  }
  throw new Error(`no free port was found among ${PORT_COUNT} from ${FIRST_PORT} on`);
}

/** Reserves the port. Returns undefined if this or another process has already reserved it. */
export function reservePort(port: number): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4').unref();
    socket.once('error', () => socket.close(() => resolve(undefined)));
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(socket));
  });
}

function isPortFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
