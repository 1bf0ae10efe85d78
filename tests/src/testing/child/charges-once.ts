/**
 * An example user test, which the test kit's own tests run as a child process. The `mailed` invariant fails on purpose.
 */
import { test } from 'node:test';
import { ack } from 'pubsub-guarantees';
import { effect, explore } from 'pubsub-guarantees/testing';

type Card = Readonly<{ charge(order: { key: string }): Promise<void> }>;
type Mail = Readonly<{ send(to: string): Promise<void> }>;

const isKept = process.env['MAIL'] === 'not looked at';

void test('a card is charged once under every fault', async () => {
  await explore({
    stage: 'once',
    handler:
      ({ card, mail }) =>
      async (message) => {
        await card.charge({ key: message.attributes['dedupId'] ?? message.id });
        await mail.send('buyer');
        return ack();
      },
    effects: { card: effect<Card>({ idempotentBy: ({ key }) => key }), mail: effect<Mail>() },
    messages: [{ data: { order: 1 }, dedupId: 'order-1' }],
    invariants: {
      charged: ({ effects }) => effects.card.applied.length === 1,
      mailed: ({ effects }) => isKept || effects.mail.applied.length <= 1,
    },
  });
});
