/**
 * Checks whether a Postgres server accepts queries. It sends the protocol's startup message itself, so it needs no
 * client library: https://www.postgresql.org/docs/current/protocol-flow.html#PROTOCOL-FLOW-START-UP
 */
import { connect } from 'node:net';

export type PostgresAddress = Readonly<{ host: string; port: number; user: string; database: string }>;

const PROTOCOL_VERSION_3 = 196_608;
const TERMINATE_MESSAGE = Buffer.from([0x58, 0, 0, 0, 4]);
const TIMEOUT_MS = 10_000;

/** Never rejects. Returns false if the server asks for a password. */
export function acceptsQueries({ host, port, user, database }: PostgresAddress): Promise<boolean> {
  const startupParameters = Buffer.from(`user\0${user}\0database\0${database}\0\0`);
  const header = Buffer.alloc(8);
  header.writeInt32BE(header.length + startupParameters.length, 0);
  header.writeInt32BE(PROTOCOL_VERSION_3, 4);
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: TIMEOUT_MS });
    let receivedBytes = Buffer.alloc(0);
    const finishProbe = (isReady: boolean): void => {
      if (isReady) socket.end(TERMINATE_MESSAGE);
      else socket.destroy();
      resolve(isReady);
    };
    socket.on('connect', () => socket.write(Buffer.concat([header, startupParameters])));
    socket.on('data', (data: Buffer) => {
      receivedBytes = Buffer.concat([receivedBytes, data]);
      const messageTypes = messageTypesIn(receivedBytes);
      if (messageTypes.includes('Z')) finishProbe(true);
      else if (messageTypes.includes('E')) finishProbe(false);
    });
    socket.on('timeout', () => finishProbe(false));
    socket.on('error', () => finishProbe(false));
    socket.on('close', () => resolve(false));
  });
}

/**
 * Returns the type letters of the complete messages. A message starts with one type byte and a four-byte length that
 * includes itself.
 */
function messageTypesIn(bytes: Buffer): string {
  let messageTypes = '';
  for (let offset = 0; offset + 5 <= bytes.length; ) {
    const next = offset + 1 + bytes.readInt32BE(offset + 1);
    if (next <= offset || next > bytes.length) break;
    messageTypes += String.fromCharCode(bytes[offset] ?? 0);
    offset = next;
  }
  return messageTypes;
}
