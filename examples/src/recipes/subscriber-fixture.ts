/** Publishes numbered messages to a shop, and reads the effects that an ordered subscriber has committed. */
import assert from 'node:assert/strict';
import { DatabaseSync } from 'node:sqlite';
import type { TestContext } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import type { Shop } from './shop-fixture.ts';

export const MINUTE_MS = 60_000;

export type Effects = Readonly<{
  database: DatabaseSync;
  /** Returns a key's numbers from the table `events`, in the order of their commits. */
  numbersOf: (key: string) => number[];
  /** Moves the clock whenever the subscribers are silent, so that ack deadlines, backoffs and gaps pass. */
  waitFor: (isDone: () => boolean) => Promise<void>;
}>;

/** `messages` have the format of Pub/Sub's REST API. */
export async function publishMessages(
  { stack }: Pick<Shop, 'stack'>,
  topic: string,
  messages: readonly object[],
): Promise<void> {
  const { control, project } = stack.addresses;
  const response = await fetch(`${control}/v1/projects/${project}/topics/${topic}:publish`, {
    method: 'POST',
    body: JSON.stringify({ messages }),
  });
  assert.equal(response.status, 200, await response.text());
}

/** Publishes messages whose data is `KEY:NUMBER`. On `parcels-sorted`, they stand for a batch that `fifo` repeats. */
export async function publish(
  shop: Shop,
  topic: string,
  key: string,
  numbers: readonly number[],
): Promise<void> {
  const messages = numbers.map((number) => ({
    data: btoa(`${key}:${number}`),
    orderingKey: key,
    attributes: { dedupId: `${key}-${number}`, sequenceKey: key, sequence: String(number) },
  }));
  await publishMessages(shop, topic, messages);
}

/** Creates the subscribers' database and its table `events`. Call it before you start a subscriber. */
export function watchEffects(t: TestContext, shop: Shop): Effects {
  const database = new DatabaseSync(shop.path('subscriber.db'), { timeout: MINUTE_MS });
  t.after(() => database.close());
  // In WAL mode, this test's reads don't block the subscribers.
  database.exec('PRAGMA journal_mode = WAL; CREATE TABLE events (data BLOB)');
  const select = database.prepare('SELECT CAST(data AS TEXT) AS text FROM events ORDER BY rowid');
  const effects = (): string[] => select.all().map(({ text }) => String(text));
  const numbersOf = (key: string): number[] =>
    effects()
      .filter((text) => text.startsWith(`${key}:`))
      .map((text) => Number(text.split(':')[1]));
  async function waitFor(isDone: () => boolean): Promise<void> {
    let lastCount = -1;
    await until(
      async () => {
        if (isDone()) return true;
        const count = effects().length + shop.errors.length;
        if (count === lastCount) await shop.stack.clock.advance(2 * MINUTE_MS);
        lastCount = count;
        return false;
      },
      () => `${String(isDone)}\n${effects().join()}\n${shop.errors.slice(-30).join('\n')}`,
      1_200,
    );
  }
  return { database, numbersOf, waitFor };
}
