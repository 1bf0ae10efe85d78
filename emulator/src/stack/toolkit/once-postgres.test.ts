/** Tests deduplication with claims in a Postgres server that the stack starts, in a schema for this run. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { postgresBinaries } from '../../postgres/postgres-server.ts';
import { until } from '../../until.ts';
import { laterFixture } from './later-fixture.ts';
import { startToolkit } from './toolkit.ts';

const TITLE = 'a stack with store "postgres" keeps deduplication claims in Postgres instead of Firestore';

const skip = postgresBinaries().length === 0 && 'no postgres on this machine';

test(TITLE, { skip }, async (t) => {
  const lines: string[] = [];
  const stack = await startToolkit({ store: 'postgres', log: (line) => lines.push(line) });
  t.after(() => stack.close());
  const { publish, pulled, held } = laterFixture(() => stack);
  const before = held().firestore.documents;
  const arrived: string[] = [];
  const arrives = async (count: number): Promise<void> => {
    await until(async () => {
      for (const { data } of await pulled('dedup-out-sub')) arrived.push(data.toString());
      return arrived.length >= count;
    }, `${count} messages arrive`);
  };
  const send = (text: string) =>
    publish('dedup-in', { data: Buffer.from(text), attributes: { dedupId: text } }, 0);
  await send('a');
  await arrives(1);
  await send('a');
  // If the duplicate had been forwarded, it would be waiting in the output subscription.
  await until(() => {
    const { backlog, outstanding } = stack.state()['pubsub'] as Record<string, number>;
    return backlog === 0 && outstanding === 0;
  }, 'the copy is acknowledged');
  await send('b');
  await arrives(2);
  assert.deepEqual(arrived, ['a', 'b']);
  assert.equal(held().firestore.documents, before, 'no claim is in Firestore');
  assert.ok(
    lines.some((line) => /^Deduplication claims are in the Postgres schema claims_\w{8}\./.test(line)),
    lines.join('\n'),
  );
  await assert.rejects(stack.reset(), /the claims are in Postgres/);
});
