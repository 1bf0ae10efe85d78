/**
 * Runs the `erase` command as a process on the local stack's Firestore, with records that the real middleware created.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { after, before, suite, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Firestore } from '@google-cloud/firestore';
import { startFirestore, systemClock as serverClock } from 'pubsub-guarantees-emulator';
import { systemClock } from '#shared/core/clock.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { firestoreClaims } from '#shared/dedup/firestore/index.ts';
import { compose } from '#shared/core/compose.ts';
import type { Context } from '#shared/core/handler.ts';
import { silent } from '#shared/core/log.ts';
import { latest } from '#shared/policies/latest.ts';
import { firestoreLatest } from '#shared/policies/firestore.ts';
import { aContext, aMessage } from '#shared/fixtures/deliveries.ts';
import { ack } from '#shared/core/outcome.ts';
import type { EraseRequest } from '#shared/cli/firestore-erase.ts';
import { readCommandLine } from '#shared/fixtures/command-line.ts';
import { CommandLineError } from '#shared/cli/usage.ts';
import { COMPILE_CACHE } from '../support/child-processes.ts';

const BIN = fileURLToPath(new URL('../../../shared/bin/pubsub-guarantees.js', import.meta.url));
const PROJECT = 'demo-project';
const SOURCE = `projects/${PROJECT}/subscriptions/orders-once-push`;

suite('the erase command deletes the records of one identity, unless a handler may still hold them', () => {
  let server: Awaited<ReturnType<typeof startFirestore>>;
  let firestore: Firestore;
  before(async () => {
    server = await startFirestore({ clock: serverClock() });
    const [host = '', port] = server.address.split(':');
    firestore = new Firestore({ projectId: PROJECT, host, port: Number(port), ssl: false });
  });
  after(async () => {
    await firestore.terminate();
    await server.close();
  });

  const run = (...args: string[]): Promise<{ code: number; out: string; err: string }> =>
    new Promise((resolve) => {
      const env = {
        ...COMPILE_CACHE,
        PATH: process.env['PATH'],
        METADATA_SERVER_DETECTION: 'none',
        FIRESTORE_EMULATOR_HOST: server.address,
        GOOGLE_CLOUD_PROJECT: PROJECT,
        CONSUMER: 'orders-once',
        SOURCE_SUBSCRIPTION: 'orders-once-push',
      };
      execFile(process.execPath, [BIN, 'erase', ...args], { env, timeout: 240_000 }, (error, out, err) => {
        resolve({ code: typeof error?.code === 'number' ? error.code : error === null ? 0 : -1, out, err });
      });
    });

  /** The total number of handler runs, which `deliver` returns. */
  let runs = 0;
  const deliver = async (attributes: Readonly<Record<string, string>>, id = '7'): Promise<number> => {
    const clock = systemClock();
    const handler = compose(async () => {
      runs += 1;
      return ack();
    }, [dedup(firestoreClaims(firestore), { clock })]);
    const context: Context = {
      consumer: 'orders-once',
      source: SOURCE,
      now: () => clock.now(),
      deadline: clock.monotonic() + 60_000,
      signal: new AbortController().signal,
      log: silent,
    };
    const message = { id, data: Buffer.from('x'), attributes, publishTime: new Date(0) };
    assert.equal((await handler(message, context)).kind, 'ack');
    return runs;
  };

  for (const [title, attributes, id, option] of [
    ['a dedupId', { dedupId: 'anna@example.com' }, '1', ['--dedup-id', 'anna@example.com']],
    ['a message ID', {}, '77', ['--message-id', '77']],
  ] as const) {
    test(`erase previews the claim for ${title} with --dry-run, and deletes it otherwise`, async () => {
      const first = await deliver(attributes, id);
      assert.equal(await deliver(attributes, id), first, 'a duplicate ran');
      const dry = await run(...option, '--dry-run');
      assert.match(dry.out, /^would erase pubsub-guarantees-claims\/[\w-]{43}, done at 20/);
      assert.doesNotMatch(dry.out, /anna/);
      assert.equal(await deliver(attributes, id), first, 'the dry run erased');
      const erased = await run(...option, '--json');
      assert.deepEqual([erased.code, JSON.parse(erased.out).erased], [0, true], erased.err);
      assert.match((await run(...option)).out, /^There is no record/);
      assert.equal(await deliver(attributes, id), first + 1);
    });
  }

  test('erase --message-id deletes the records under the message ID and the generated dedupId', async () => {
    const deliverBoth = () => deliver({}, '88').then(() => deliver({ dedupId: `${SOURCE}/88` }, '89'));
    const first = await deliverBoth();
    const { record, erased } = JSON.parse((await run('--message-id', '88', '--json')).out);
    assert.deepEqual([typeof record, erased], ['string', true]);
    assert.equal(await deliverBoth(), first + 2);
  });

  test('the latest middleware accepts an older version after erase --latest-key', async () => {
    const stage = latest(firestoreLatest(firestore), { key: () => 'anna', version: 'body:' });
    const handler = compose(async () => ack(), [stage]);
    const send = (text: string) =>
      handler(aMessage(text, { text }), aContext(systemClock(), { consumer: 'orders-once' }));
    await send('9999');
    assert.deepEqual(await send('2'), ack('stale'));
    assert.match(
      (await run('--latest-key', 'anna')).out,
      /^erased pubsub-guarantees-claims\/[\w-]{43}, done at 20/,
    );
    assert.deepEqual(await send('2'), ack());
  });

  test('erase fails with IN_PROGRESS if a handler may still hold the claim', async () => {
    const claims = firestoreClaims(firestore);
    const line = readCommandLine<EraseRequest>(
      ['erase', '--dedup-id', 'busy', '--consumer', 'orders-once', '--subscription', SOURCE],
      { GOOGLE_CLOUD_PROJECT: PROJECT },
    );
    await claims.claim({
      key: line.command.key,
      owner: 'o',
      fingerprint: 'f'.repeat(43),
      messageId: '9',
      leaseMs: 60_000,
      retentionMs: 600_000,
      mayTakeOver: true,
    });
    const { code, err } = await run('--dedup-id', 'busy');
    assert.equal(code, 1);
    assert.match(err, /is claimed, so a handler may still be running.*\(IN_PROGRESS\)/);
  });

  test('erase rejects a command line that does not identify exactly one record', () => {
    const read = (...args: string[]) => readCommandLine(['erase', ...args], { GOOGLE_CLOUD_PROJECT: 'p' });
    const whose = ['--consumer', 'c', '--subscription', 'some-sub'];
    for (const [args, says] of [
      [whose, /either --dedup-id or --message-id/],
      [[...whose, '--dedup-id', 'a', '--message-id', '1'], /either --dedup-id or --message-id/],
      [[...whose, '--dedup-id', ''], /The ID is empty/],
      [['--dedup-id', 'a', '--subscription', 'some-sub'], /Missing --consumer/],
      [['--dedup-id', 'a', '--consumer', 'c'], /Missing --subscription/],
      [[...whose, '--dedup-id', 'a', '--epoch', '1'], /^Unknown option "--epoch"/],
    ] as const) {
      assert.throws(
        () => read(...args),
        (error: Error) => error instanceof CommandLineError && says.test(error.message),
      );
    }
  });
});
