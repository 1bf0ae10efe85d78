/** python.check.ts and languages.check.ts run the same tests with the subscribers in Python, Go and Java. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertOrderedEffects, testOrderedSubscriber } from './subscriber-tests.ts';

testOrderedSubscriber('node', [process.execPath, join(import.meta.dirname, 'subscribe-in-order.ts')]);

/** The control has the recipe's transaction, but runs it in a callback of Google's streaming client. */
const STREAMING_SUBSCRIBER = `
import { DatabaseSync } from 'node:sqlite';
import { PubSub } from ${JSON.stringify(import.meta.resolve('@google-cloud/pubsub'))};

const database = new DatabaseSync('subscriber.db', { timeout: 60_000 });
database.exec('CREATE TABLE IF NOT EXISTS handled (id TEXT PRIMARY KEY)');
new PubSub().subscription(process.argv[1]).on('message', (message) => {
  database.exec('BEGIN');
  try {
    if (database.prepare('INSERT OR IGNORE INTO handled VALUES (?)').run(message.attributes.dedupId).changes)
      database.prepare('INSERT INTO events VALUES (?)').run(message.data);
    database.exec('COMMIT');
    message.ack();
  } catch (error) {
    database.exec('ROLLBACK');
    console.error(error.message);
    message.nack();
  }
});`;

test('a streaming callback that nacks fails the test of the ordered subscribers', async (t) => {
  await assert.rejects(
    assertOrderedEffects(t, [process.execPath, '--input-type=module', '--eval', STREAMING_SUBSCRIBER]),
    { message: /waits for its failed number/, actual: [1, 2, 4, 5, 6] },
  );
});
