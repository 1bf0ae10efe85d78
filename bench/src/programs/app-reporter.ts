/** The subscriber that `init` writes. Instead of logging a message's text, it waits for a call to PUSH_URL. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, request } from 'node:http';
import { guarantees } from 'pubsub-guarantees/app';

const { SUBSCRIBER = '', PUSH_URL = '', CONCURRENCY, PORT } = process.env;

guarantees().subscribe(
  SUBSCRIBER,
  async (message) => {
    const body = JSON.stringify({ attributes: message.attributes, length: message.text().length });
    const call = request(PUSH_URL, { method: 'POST' }).end(body);
    const [response] = (await once(call, 'response')) as [IncomingMessage];
    response.resume();
  },
  CONCURRENCY === undefined ? {} : { concurrency: Number(CONCURRENCY) },
);

// Only a pulling subscriber gets CONCURRENCY. It has no server, and the benchmark waits until the port is open.
if (CONCURRENCY !== undefined)
  createServer((_, response) => response.end()).listen(Number(PORT), '127.0.0.1');
