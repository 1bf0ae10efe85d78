/**
 * Ports that no process uses, for servers that are told theirs before they start. They lie below those that systems hand
 * out by themselves (from 32,768 or 49,152 on), so no connection takes one before its server has it.
 *
 * A server may need seconds to listen, and one that is restarted leaves its port free for a while. So a process reserves
 * each port that it is given by binding the UDP port of the same number, which no TCP server needs, and which the system
 * releases when the process ends. A program that knows nothing of this may still take the port: its server then says so.
 */
import { createSocket, type Socket } from 'node:dgram';
import { createServer } from 'node:net';

const FIRST = 20_000;
const COUNT = 12_000;
/** Each reservation is an open file. Servers of older ports have long been listening, or have ended. */
const MOST_RESERVED = 256;

const reserved: Socket[] = [];

export async function freePorts(count: number): Promise<readonly number[]> {
  return await Promise.all(Array.from({ length: count }, freePort));
}

export async function freePort(): Promise<number> {
  for (let tries = 0; tries < COUNT; tries += 1) {
    const port = FIRST + Math.floor(Math.random() * COUNT);
    const reservation = await reserve(port);
    if (reservation === undefined) continue;
    if (await isFree(port)) {
      if (reserved.push(reservation) > MOST_RESERVED) reserved.shift()?.close();
      return port;
    }
    reservation.close();
  }
  throw new Error(`no free port was found among ${COUNT} from ${FIRST} on`);
}

/** Undefined where this process or another has reserved the port. */
export function reserve(port: number): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4').unref();
    socket.once('error', () => socket.close(() => resolve(undefined)));
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(socket));
  });
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
