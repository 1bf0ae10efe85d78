type Card = { charge(order: { key: string }): Promise<void> };

test('a card is charged once, wherever the process crashes', async () => {
  const { ack } = await import('pubsub-guarantees');
  const { effect, explore } = await import('pubsub-guarantees/testing');
  await explore({
    stage: 'once',
    effects: { card: effect<Card>({ idempotentBy: (order) => order.key }) },
    handler:
      ({ card }) =>
      async (message) => {
        await card.charge({ key: message.attributes.dedupId });
        return ack();
      },
    messages: [{ data: { cents: 1990 }, dedupId: 'order-1' }],
    invariants: { charged: ({ effects }) => effects.card.applied.length === 1 },
  });
});
