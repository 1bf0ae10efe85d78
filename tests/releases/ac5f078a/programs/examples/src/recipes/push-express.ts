import { createServer, type Server } from 'node:http';
import express from 'express';
import type { Endpoint } from './push-endpoint.ts';

export function expressServer(endpoint: Endpoint): Server {
  const app = express();
  // Before express.json(), which would consume the bytes. A message of 10 MB is 13.4 MB in base64.
  app.post('/push', express.raw({ type: () => true, limit: '16mb' }), async (request, response) => {
    const { method, headers, body: rawBody = Buffer.alloc(0) } = request;
    const { status, body } = await endpoint({ method, headers, rawBody });
    response.status(status).type('json').send(body);
  });
  return createServer(app);
}
