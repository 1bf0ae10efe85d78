import { createAdaptorServer, type ServerType } from '@hono/node-server';
import { Hono } from 'hono';
import type { Handler } from 'pubsub-guarantees';
import { fetchHandler, type PushTokenOptions } from 'pubsub-guarantees/receive/fetch';

export function honoServer(handler: Handler, token?: PushTokenOptions): ServerType {
  const push = fetchHandler(handler, { consumer: 'billing', handlerTimeout: '60s', ...(token && { token }) });
  const app = new Hono().post('/push', ({ req }) => push(req.raw));
  return createAdaptorServer({ fetch: app.fetch, serverOptions: { maxHeaderSize: 160 * 1024 } });
}
