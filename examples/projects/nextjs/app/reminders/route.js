import { guarantees } from 'pubsub-guarantees/app';

// Created on the first request, because `next build` imports this file without the deployment's variables.
let app;

export async function POST(request) {
  const { id, delay } = await request.json();
  app ??= guarantees();
  await app.publish('reminders', id, { dedupId: id, delay });
  return new Response(null, { status: 202 });
}
