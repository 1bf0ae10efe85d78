import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseOptions } from './options.ts';

test('parseOptions applies defaults and reads the file, JSON and store options', () => {
  assert.deepEqual(parseOptions([]), { json: false, store: 'firestore', official: false, help: false });
  const args = ['--file', 'x', '--json', '--store', 'redis', '--redis-url', 'redis://127.0.0.1:1'];
  assert.deepEqual(parseOptions(args), {
    file: 'x',
    json: true,
    store: 'redis',
    redisUrl: 'redis://127.0.0.1:1',
    official: false,
    help: false,
  });
});

test('--store postgres is accepted with or without --postgres-url', () => {
  const rest = { json: false, store: 'postgres', official: false, help: false };
  assert.deepEqual(parseOptions(['--store', 'postgres']), rest);
  const postgresUrl = 'postgresql://u@127.0.0.1/d';
  assert.deepEqual(parseOptions(['--store', 'postgres', '--postgres-url', postgresUrl]), {
    ...rest,
    postgresUrl,
  });
});

const bad: readonly (readonly [string[], RegExp])[] = [
  [['--fle', 'x'], /Unknown option '--fle'/],
  [['x.ndjson'], /Unexpected argument 'x\.ndjson'/],
  [['--file'], /'--file <value>' argument missing/],
  [['--file', ''], /--file is empty\. Expected/],
  [['--store', 'mongo'], /--store is "mongo"\. Expected: firestore, redis, postgres/],
  [['--store', 'redis'], /--redis-url is missing\. Expected/],
  [['--postgres-url', 'postgresql://h/d'], /--postgres-url requires --store postgres/],
  [
    ['--store', 'postgres', '--postgres-url', 'secret'],
    /^--postgres-url is not a Postgres URL\. Expected: postgresql:/,
  ],
  [['--store', 'postgres', '--redis-url', 'redis://x'], /--redis-url requires --store redis/],
  [['--redis-url', 'redis://x'], /--redis-url requires --store redis/],
  [['--store', 'redis', '--redis-url', 'localhost'], /--redis-url is "localhost"\. Expected: redis:/],
];

for (const [args, message] of bad) {
  test(`parseOptions rejects ${JSON.stringify(args.join(' '))} with a one-line error`, () => {
    assert.throws(
      () => parseOptions(args),
      (error: Error) => {
        assert.match(error.message, message);
        assert.doesNotMatch(error.message, /\n/);
        return true;
      },
    );
  });
}
