/** Runs `pubsub-guarantees upgrade` as a process against the local Firestore. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { startFirestore, systemClock } from 'pubsub-guarantees-emulator';
import type { UpgradeRequest } from '#shared/cli/firestore-upgrade.ts';
import { readCommandLine } from '#shared/fixtures/command-line.ts';
import { clientOf } from '../support/firestore-servers.ts';
import { COMPILE_CACHE } from '../support/child-processes.ts';
import {
  comparableDocuments,
  everyKind,
  type OldDocument,
  oldInboxRow,
  oldRow,
  oldSchedule,
  oldStream,
  PROJECT,
  store,
} from './old-documents.ts';

const BIN = fileURLToPath(new URL('../../../shared/bin/pubsub-guarantees.js', import.meta.url));
const ENVIRONMENT = { GOOGLE_CLOUD_PROJECT: PROJECT, COLLECTION_PREFIX: 'shop' };

const readUpgradeLine = (args: readonly string[]) =>
  readCommandLine<UpgradeRequest>(['upgrade', ...args], ENVIRONMENT);

async function open(t: TestContext, documents: readonly OldDocument[]) {
  const server = await startFirestore({ clock: systemClock() });
  const firestore = clientOf(server.address);
  t.after(async () => {
    await firestore.terminate();
    await server.close();
  });
  await store(firestore, documents);
  return { firestore, port: Number(server.address.split(':')[1]) };
}

/**
 * Runs the command through a proxy that kills it after it has sent `killAfterBytes`, so that the kill does not depend
 * on timing.
 */
async function runCommand(port: number, args: readonly string[], killAfterBytes = Infinity) {
  let sentBytes = 0;
  const proxy = createServer({ noDelay: true }, (client: Socket) => {
    const server = connect({ port, host: '127.0.0.1', noDelay: true });
    client.on('error', () => server.destroy()).on('close', () => server.destroy());
    server.on('error', () => client.destroy()).pipe(client);
    client.on('data', (chunk: Buffer) => {
      server.write(chunk.subarray(0, Math.max(0, Math.min(chunk.length, killAfterBytes - sentBytes))));
      sentBytes += chunk.length;
      if (sentBytes >= killAfterBytes) child.kill('SIGKILL');
    });
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const env = {
    ...COMPILE_CACHE,
    ...ENVIRONMENT,
    METADATA_SERVER_DETECTION: 'none',
    FIRESTORE_EMULATOR_HOST: host,
  };
  const child = spawn(process.execPath, [BIN, 'upgrade', ...args], { env, timeout: 240_000 });
  const [out, err] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
  proxy.close();
  return { exit: child.signalCode ?? child.exitCode, out, err, sentBytes };
}

test('an upgrade that is killed and repeated produces the same documents as an uninterrupted run', async (t) => {
  const numbers = Array.from({ length: 10 }, (_, index) => index + 4);
  const documents = [
    ...numbers.flatMap((n) => [
      oldSchedule('shop', `k${n}`),
      oldRow('shop', 'a', n),
      oldInboxRow('shop', `in${n % 3}`, n),
    ]),
    ...['a', 'b', 'c', 'd', 'e'].flatMap((key) => oldStream('shop', key, numbers)),
  ];
  const reference = await open(t, documents);
  const whole = await runCommand(reference.port, ['billing=orders', '--json']);
  assert.equal(whole.exit, 0, whole.err);
  assert.deepEqual(JSON.parse(whole.out).counts.heldMessages, { upgraded: 50, current: 0, failed: 0 });
  assert.match(whole.err, /^ordered streams: \d+ checked$/m);
  const expected = await comparableDocuments(reference.firestore);

  const { firestore, port } = await open(t, documents);
  const before = await comparableDocuments(firestore);
  // Each run is killed after it has sent this many bytes. The limits add up to less than a full run, so no run
  // finishes.
  const budgets = [0.1, 0.25, 0.35].map((share) =>
    Math.round(whole.sentBytes * (share + Math.random() * 0.08)),
  );
  t.diagnostic(`killed after ${budgets.join(', ')} of ${whole.sentBytes} bytes`);
  for (const budget of budgets)
    assert.equal((await runCommand(port, ['billing=orders'], budget)).exit, 'SIGKILL');
  const interrupted = await comparableDocuments(firestore);
  assert.notDeepEqual(interrupted, before);
  assert.notDeepEqual(interrupted, expected);

  const last = await runCommand(port, ['billing=orders']);
  assert.equal(last.exit, 0, last.out);
  assert.match(last.out, /The upgrade is complete/);
  assert.deepEqual(await comparableDocuments(firestore), expected);
});

test('the upgrade command prints a problem with its remedy and exits with 1', async (t) => {
  const { port } = await open(t, everyKind('shop'));
  const { exit, out } = await runCommand(port, ['--dry-run']);
  assert.equal(exit, 1);
  assert.match(out, /^inbox rows +2 +0 +0\nordered streams +0 +0 +2$/m);
  assert.match(out, /^NO_SUBSCRIPTION shop-order\/.+\n.+Pass billing=SUBSCRIPTION/m);
  assert.match(out, /Dry run: nothing was written/);
});

test('the upgrade command parses its flags into options', () => {
  const args = [
    'a=orders b= c=projects/x/subscriptions/y --pubsub-project bus --prefix p --database db --dry-run',
    '--schedules s --outbox-rows r --outbox-streams t --inbox-rows i --order o',
    '--schedule-shards 256 --outbox-shards 2 --order-shards 100',
  ];
  assert.deepEqual(readUpgradeLine(args.join(' ').split(' ')), {
    project: PROJECT,
    database: 'db',
    json: false,
    options: {
      project: 'bus',
      sources: new Map([
        ['a', 'projects/bus/subscriptions/orders'],
        ['b', ''],
        ['c', 'projects/x/subscriptions/y'],
      ]),
      prefix: 'p',
      collections: { schedules: 's', outboxRows: 'r', outboxStreams: 't', inboxRows: 'i', order: 'o' },
      shards: { schedules: 256, outbox: 2, order: 100 },
      dryRun: true,
    },
  });
  const literal = readUpgradeLine(['a=orders', '--literal-sources']);
  assert.equal(literal.options.sources.get('a'), 'orders');
});

test('the upgrade command rejects invalid arguments and gives the reason', () => {
  const cases: readonly [string[], RegExp][] = [
    [['billing'], /Expected CONSUMER=SUBSCRIPTION/],
    [['a=one', 'a=two'], /given twice/],
    [['a=topics/x'], /SUBSCRIPTION/],
    [['--order-shards', '101'], /from 1 to 100/],
    [['--outbox-shards', '0'], /from 1 to 256/],
    [['--order', ''], /--order needs a value/],
    [['--dryrun'], /^Unknown option "--dryrun"\. Did you mean "--dry-run"\?/],
  ];
  for (const [args, message] of cases) {
    assert.throws(() => readUpgradeLine(args), { name: 'CommandLineError', message });
  }
});
