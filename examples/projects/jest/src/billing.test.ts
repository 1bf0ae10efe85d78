import { guarantees } from 'pubsub-guarantees/app';

const app = guarantees();
afterAll(() => app.close());

test('an order that is published twice is charged once', async () => {
  const charge = jest.fn();
  await app.publish('orders', { cents: 1990 }, { dedupId: 'order-1' });
  await app.publish('orders', { cents: 1990 }, { dedupId: 'order-1' });
  await app.publish('orders', { cents: 500 }, { dedupId: 'order-2' });

  await new Promise<void>((resolve) => {
    app.subscribe(
      'billing',
      (message) => {
        const { cents } = message.json<{ cents: number }>();
        charge(cents);
        if (cents === 500) resolve();
      },
      { concurrency: 1 },
    );
  });
  expect(charge.mock.calls).toEqual([[1990], [500]]);
});
