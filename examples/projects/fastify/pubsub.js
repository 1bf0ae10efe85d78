import { getRequestListener } from '@hono/node-server';
import { guarantees } from 'pubsub-guarantees/app';
import { charge } from './charge.js';

export const app = guarantees(); // Import it in the routes that publish.

export default async function pubsub(fastify) {
  app.subscribe('billing', (message) => charge(message.json()));
  const listener = getRequestListener(app.fetch);

  fastify.removeAllContentTypeParsers();
  fastify.addContentTypeParser('*', async () => {});
  fastify.post('/pubsub', (request, reply) => listener(request.raw, reply.hijack().raw));
  fastify.addHook('onClose', () => app.close());
}
