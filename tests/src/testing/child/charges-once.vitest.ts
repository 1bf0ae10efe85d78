/** Example user tests for vitest with fake timers. The first passes, and the second fails an `expect` on purpose. */
import { ack } from 'pubsub-guarantees';
import { type Effect, effect, explore } from 'pubsub-guarantees/testing';
import { expect, test, vi } from 'vitest';

type Card = Readonly<{ charge(key: string): Promise<void> }>;

const chargesOnce = (card: Effect<Card>) =>
  explore({
    stage: 'once',
    effects: { card },
    handler:
      (given) =>
      async ({ id }) => {
        await given.card.charge(id);
        return ack();
      },
    messages: [{ data: 'order' }],
    invariants: { charged: ({ effects }) => expect(effects.card.applied).toHaveLength(1) },
  });

vi.useFakeTimers();
test('a card is charged once with an idempotency key', () =>
  chargesOnce(effect<Card>({ idempotentBy: (key) => key })));
test('a card is charged once without an idempotency key (expected to fail)', () =>
  chargesOnce(effect<Card>()));
