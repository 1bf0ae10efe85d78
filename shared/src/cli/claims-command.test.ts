/** Command lines of `claims`: what they mean, and what is wrong with one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClaimsLine, runClaims } from './claims-command.ts';
import { HELP, readCommandLine } from './command-line.ts';
import { CommandLineError } from './usage.ts';

const URL_OF = 'postgresql://app:secret@db:5432/shop';

function read(
  args: readonly string[],
  from: Readonly<Record<string, string>> = { DATABASE_URL: URL_OF },
): ClaimsLine {
  const line = readCommandLine(['claims', ...args], from);
  assert.ok(line !== 'help' && line.area === 'claims');
  return line;
}

test('each command of claims is read with its options', () => {
  const own = { area: 'claims', url: URL_OF, schema: 'claims', json: false };
  assert.deepEqual(read(['tidy']), { ...own, command: { kind: 'tidy' } });
  assert.deepEqual(read(['migrate', '--json', '--schema', 'once']), {
    ...own,
    schema: 'once',
    json: true,
    command: { kind: 'migrate', grants: [] },
  });
  assert.deepEqual(read(['migrate', '--grant', 'worker@shop.iam', '--grant', 'desk']).command, {
    kind: 'migrate',
    grants: ['worker@shop.iam', 'desk'],
  });
  assert.equal(read(['tidy'], { PGHOST: 'db' }).url, undefined, 'the variables of libpq are enough');
  assert.match(HELP, /claims migrate/);
});

test('what is wrong with a command of claims is said in one line, without the password', () => {
  const cases: readonly (readonly [readonly string[], RegExp])[] = [
    [[], /^claims "" is no command; accepted: migrate, tidy$/],
    [['work'], /^claims "work" is no command/],
    [['tidy', 'all'], /^the operands do not fit; accepted: claims tidy$/],
    [['tidy', '--grant', 'desk'], /^--grant is no option of claims tidy/],
    [
      ['migrate', '--grant', 'desk"; drop'],
      /^--grant is .+; accepted: an account of the database, a name of letters/,
    ],
    [['migrate', '--role', 'x'], /^--role is no option of claims/],
    [['tidy', '--url', 'mysql://app:secret@db/shop'], /^--url is no URL of Postgres/],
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

test('what the commands have done is printed once the store has answered', async () => {
  const granted: (readonly string[])[] = [];
  const ports = {
    migrate: async (grants: readonly string[]) => void granted.push(grants),
    tidy: async () => 17,
  };
  assert.deepEqual(await runClaims(ports, { kind: 'tidy' }), {
    object: { deleted: 17 },
    lines: ['deleted rows: 17'],
  });
  assert.deepEqual((await runClaims(ports, { kind: 'migrate', grants: ['a'] })).object, { migrated: true });
  assert.deepEqual(granted, [['a']]);
});
