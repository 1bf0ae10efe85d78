/** Tests how the `claims` command lines are parsed and rejected. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readCommandLine } from '../fixtures/command-line.ts';
import { CommandLineError } from './usage.ts';

const URL_OF = 'postgresql://app:secret@db:5432/shop';

const read = (args: readonly string[], from: Readonly<Record<string, string>> = { DATABASE_URL: URL_OF }) =>
  readCommandLine<{ url?: string; grants?: string[] }>(['claims', ...args], from);

test('claims tidy and claims migrate parse their options', () => {
  const own = { url: URL_OF, schema: 'claims', json: false };
  assert.deepEqual(read(['tidy']), own);
  assert.deepEqual(read(['migrate', '--json', '--schema', 'once']), {
    ...own,
    schema: 'once',
    json: true,
    store: 'claims',
    grants: [],
  });
  assert.deepEqual(read(['migrate', '--grant', 'worker@shop.iam', '--grant', 'desk']).grants, [
    'worker@shop.iam',
    'desk',
  ]);
  assert.equal(read(['tidy'], { PGHOST: 'db' }).url, undefined, 'the variables of libpq are enough');
});

test('an invalid claims command line gets a specific error that omits the password', () => {
  const cases: readonly (readonly [readonly string[], RegExp])[] = [
    [[], /^Missing command\. Add --help for the usage\. Commands: migrate, tidy\.$/],
    [['work'], /^Unknown command "claims work"/],
    [['tidy', 'all'], /^Too many arguments\. Expected: claims tidy\. See/],
    [['tidy', '--grant', 'desk'], /^Unknown option "--grant"/],
    [['migrate', '--grant', 'desk"; drop'], /^--grant is .+\. Expected: a name of letters/],
    [['migrate', '--role', 'x'], /^Unknown option "--role"/],
    [['tidy', '--url', 'mysql://app:secret@db/shop'], /^--url is not a Postgres URL/],
  ];
  for (const [args, message] of cases) {
    assert.throws(
      () => read(args),
      (error) => {
        assert.ok(error instanceof CommandLineError);
        assert.match(error.message, message);
        return !error.message.includes('secret');
      },
    );
  }
});

test('an option before the command does not reveal its value', () => {
  for (const option of [['--ur', URL_OF], [`--url=${URL_OF}`]])
    assert.throws(() => read([...option, 'tidy']), {
      message: 'Put the command before its options. Commands: migrate, tidy.',
    });
});
