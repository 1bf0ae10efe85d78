import pubsub, { app } from './pubsub.js';

export default async function shop(fastify, options) {
  await fastify.register(pubsub, options);
  fastify.post('/orders', (request) => app.publish('orders', request.body));
}
