import { createAdaptorServer, type ServerType } from '@hono/node-server';
import { Hono } from 'hono';
import type { Endpoint } from './push-endpoint.ts';

export function honoServer(endpoint: Endpoint): ServerType {
  const app = new Hono().post('/push', async ({ req }) => {
    const rawBody = new Uint8Array(await req.arrayBuffer());
    const { status, body } = await endpoint({ method: req.method, headers: req.header(), rawBody });
    // A Response with status 204 may have no body, not even an empty one.
    return new Response(body || null, { status, headers: { 'content-type': 'application/json' } });
  });
  return createAdaptorServer({ fetch: app.fetch });
}
