/** Tests the log lines that the dashboard's metrics count, with packaged functions at the deployed log level. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { writePackages } from './deployed/packages.ts';
import { push, startServers } from './local-servers.ts';
import { started } from './start-packaged.ts';

const packages = await writePackages();
after(() => packages.remove());

/** Every key contains "private". A message's data is its ID, which a line may show only in `messageId`. */
async function startInstances(t, target, count, env = {}) {
  const servers = await startServers();
  const options = { folder: join(packages.path, 'functions'), target, env: { ...servers.env, ...env } };
  const instances = await Promise.all(Array.from({ length: count }, () => started(options)));
  t.after(() => Promise.all(instances.map((each) => each.close())).then(servers.close));
  let lastId = 0;
  return {
    instances,
    delivered: servers.delivered,
    /** Pushes a message to the instances in turn, until it is acknowledged. */
    send: (id, attributes, to = instances) =>
      until(async () => (await to[(lastId += 1) % to.length].post('/', push(id, attributes))).status < 300),
    /** Kills the instances, and returns their lines with the given text. */
    kill: async (text) => {
      const output = await Promise.all(instances.map(async (each) => (await each.signal('SIGKILL')).written));
      const lines = output.flatMap((each) => each.match(/^\{.*/gm) ?? []).map((line) => JSON.parse(line));
      if (env.LOG_LEVEL !== 'debug')
        assert.doesNotMatch(
          JSON.stringify(lines.map((line) => ({ ...line, messageId: '' }))),
          /private|data-/,
        );
      return lines.filter(({ message }) => message === text);
    },
  };
}

const numbers = (count) => Array.from({ length: count }, (_, index) => index + 1);
const payment = (number) => [`data-${number}`, { dedupId: `private-${number}` }];
const parcel = (number) => [`data-${number}`, { sequenceKey: 'private', sequence: String(number) }];

test('three dedup instances log one line for each dropped copy, although one of them is killed', async (t) => {
  const { instances, send, delivered, kill } = await startInstances(t, 'dedup', 3);
  await Promise.all([...numbers(30), ...numbers(12)].map((number) => send(...payment(number))));
  await instances[0].signal('SIGKILL');
  await Promise.all(numbers(5).map((number) => send(...payment(number), instances.slice(1))));

  assert.equal(new Set(await delivered(30)).size, 30);
  const lines = await kill('done');
  assert.deepEqual(
    lines.map(({ severity, reason }) => `${severity} ${reason}`),
    numbers(17).map(() => 'INFO duplicate'),
  );
});

for (const [LOG_LEVEL, severity] of [
  ['info', 'INFO'],
  ['debug', 'DEBUG'],
]) {
  test(`at the level ${LOG_LEVEL}, fifo logs one line for each released message`, async (t) => {
    const { instances, send, kill } = await startInstances(t, 'fifo', 2, { LOG_LEVEL });
    const startMs = Date.now();
    for (const number of [4, 3, 3, 2, 1]) await send(...parcel(number));
    await until(() => instances.some((each) => /"released".*data-4/.test(each.output())));
    await send(...parcel(2));

    const lines = await kill('released');
    assert.deepEqual(
      lines.map((line) => `${line.severity} ${line.messageId} ${line.reason}`).toSorted(),
      [2, 3, 4].map((number) => `${severity} data-${number} handled`),
    );
    for (const { waitedMs } of lines) assert.ok(waitedMs > 0 && waitedMs <= Date.now() - startMs);
  });
}

test('fifo logs a repeated number as stale', async (t) => {
  const { send, kill } = await startInstances(t, 'fifo', 1);
  for (const number of [1, 2, 1]) await send(...parcel(number));
  assert.deepEqual(
    (await kill('done')).map(({ messageId, reason }) => [messageId, reason]),
    [['data-1', 'stale']],
  );
});
