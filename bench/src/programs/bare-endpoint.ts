/** A push endpoint that verifies each token as Google's sample does. It never publishes, so it needs no Pub/Sub client. */
import { createServer, type IncomingMessage } from 'node:http';
import { OAuth2Client } from 'google-auth-library';
import type { Push } from './parts/forwarder.ts';
import { isNew } from './parts/is-new.ts';
import { countHandled } from './parts/probe.ts';

const { PORT, AUDIENCE = '', CALLER, ONCE } = process.env;
const auth = new OAuth2Client();

async function handle(request: IncomingMessage): Promise<number> {
  const idToken = request.headers.authorization?.slice('Bearer '.length) ?? '';
  const claims = (await auth.verifyIdToken({ idToken, audience: AUDIENCE })).getPayload();
  if (claims?.email_verified !== true || claims.email !== CALLER) return 403;
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  const { message } = JSON.parse(Buffer.concat(chunks).toString()) as Push;
  Buffer.from(message.data, 'base64');
  if (ONCE === undefined || (await isNew(message.messageId))) countHandled();
  return 204;
}

createServer({ keepAliveTimeout: 0 }, (request, response) => {
  void handle(request).then((status) => response.writeHead(status).end());
}).listen(Number(PORT), '127.0.0.1');
