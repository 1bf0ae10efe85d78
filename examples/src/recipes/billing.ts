import type { App } from 'pubsub-guarantees/app';

type Card = { charge(cents: number, idempotencyKey: string): Promise<void> };

export function startBilling(app: App, card: Card): void {
  app.subscribe('billing', async (message) => {
    const { id, cents } = message.json<{ id: string; cents: number }>();
    await card.charge(cents, id);
  });
}
