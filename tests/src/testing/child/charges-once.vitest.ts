/** A user's tests under vitest, with its fake timers on: the first passes, the second fails by an `expect`. */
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
test('with a key', () => chargesOnce(effect<Card>({ idempotentBy: (key) => key })));
test('without a key', () => chargesOnce(effect<Card>()));
