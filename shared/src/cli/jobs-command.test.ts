/** Tests how the `jobs` command lines are parsed and rejected. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readCommandLine } from '../fixtures/command-line.ts';
import type { JobsCommand } from './run-jobs.ts';
import { CommandLineError } from './usage.ts';

const URL_OF = 'postgresql://app:secret@db:5432/shop';
const environment = { DATABASE_URL: URL_OF };

const read = (args: readonly string[], from: Readonly<Record<string, string>> = environment) =>
  readCommandLine<{ url?: string; command: JobsCommand }>(['jobs', ...args], from);

test('each jobs command parses its options', () => {
  const commands: readonly (readonly [readonly string[], JobsCommand])[] = [
    [['list'], { kind: 'list', query: { pageSize: 100 } }],
    [
      ['list', '--role', 'ingest', '--state', 'waiting', '--page', '17', '--page-size', '5'],
      { kind: 'list', query: { role: 'ingest', state: 'waiting', pageToken: '17', pageSize: 5 } },
    ],
    [['show', '17'], { kind: 'show', id: '17' }],
    [['cancel', '17'], { kind: 'cancel', id: '17' }],
    [['dead', '--role', 'export', '--page', '9'], { kind: 'dead', role: 'export', page: '9', pageSize: 100 }],
    [['relaunch', '17', '18'], { kind: 'relaunch', ids: ['17', '18'] }],
    [['discard', '17'], { kind: 'discard', ids: ['17'] }],
    [['health'], { kind: 'health', accepted: {} }],
    [
      ['health', '--backlog', '0', '--backlog-for', '10m', '--pick-up-p95', '1s', '--snapshot-age', '1h'],
      { kind: 'health', accepted: { backlog: 0, backlogFor: '10m', pickUpP95: '1s', snapshotAge: '1h' } },
    ],
    [['tidy'], { kind: 'tidy' }],
    [['migrate'], { kind: 'migrate', grants: {}, also: [] }],
    [['migrate', '--also', 'inbox,outbox'], { kind: 'migrate', grants: {}, also: ['inbox', 'outbox'] }],
    [
      ['migrate', '--grant', 'app_export=export,mail', '--grant', 'desk=*'],
      { kind: 'migrate', grants: { app_export: ['export', 'mail'], desk: '*' }, also: [] },
    ],
    [
      ['migrate', '--grant', 'app=a', '--grant', 'desk=*', '--grant', 'app=b', '--grant', 'desk=a'],
      { kind: 'migrate', grants: { app: ['a', 'b'], desk: '*' }, also: [] },
    ],
    [
      ['migrate', '--grant', 'app-run@shop.iam=a'],
      { kind: 'migrate', grants: { 'app-run@shop.iam': ['a'] }, also: [] },
    ],
    [['work', './handlers.js'], { kind: 'work', module: './handlers.js' }],
    [
      ['work', 'h.js', '--concurrency', '4', '--direct-url', URL_OF],
      { kind: 'work', module: 'h.js', concurrency: 4, directUrl: URL_OF },
    ],
  ];
  for (const [args, command] of commands) assert.deepEqual(read(args).command, command, args.join(' '));
});

test("jobs commands locate Postgres by --url, then DATABASE_URL, then libpq's variables", () => {
  assert.deepEqual(read(['tidy', '--json', '--schema', 'work']), {
    command: { kind: 'tidy' },
    url: URL_OF,
    schema: 'work',
    json: true,
  });
  assert.equal(read(['tidy', '--url', 'postgres://db/other']).url, 'postgres://db/other');
  assert.equal(read(['tidy'], { PGHOST: 'db' }).url, undefined);
});

test('an invalid jobs command line gets a specific error that omits the password', () => {
  const wrong: readonly (readonly [readonly string[], RegExp])[] = [
    [[], /Commands: list, show, cancel, dead, relaunch, discard, health, tidy, migrate, work\.$/],
    [['list', 'x'], /Expected: jobs list\. See/],
    [['list', '--state', 'dead'], /^--state is "dead"\. Expected: one of ready, running, waiting\. See/],
    [['list', '--page', 'x'], /^--page is "x"\. Expected: a job ID/],
    [['list', '--page-size', '501'], /^--page-size is "501"/],
    [['list', '--grant', 'a=b'], /^Unknown option "--grant"/],
    [['list', '--project', 'p'], /^Unknown option "--project"/],
    [['list', '--schema', 'a b'], /^--schema is "a b"/],
    [['show'], /^Missing ID/],
    [['show', '1; drop table job'], /^ID is "1; drop table job"/],
    [['cancel', '1', '2'], /Expected: jobs cancel ID\. See/],
    [['relaunch'], /^Missing ID/],
    [['cancel', '9223372036854775808'], /^ID is "9223372036854775808"/],
    [['discard', '0'], /^ID is "0"/],
    [['health', '--backlog', '-1'], /^--backlog needs a value/],
    [['health', '--pick-up-p95', '5'], /^--pick-up-p95 is "5"\. Expected: a duration such as "30s"/],
    [['migrate', '--also', 'inbox,mail'], /^--also is "mail"\. Expected: outbox, inbox, sagas, claims\. See/],
    [['list', '--also', 'inbox'], /^Unknown option "--also"/],
    [['migrate', '--grant', 'app'], /^--grant is "app"\. Expected: ACCOUNT=ROLE,ROLE/],
    [['migrate', '--grant', 'a"b=c'], /^The account in --grant is "a."b"\. Expected: a name of letters/],
    [['work'], /^Missing MODULE/],
    [
      ['work', 'h.js', '--concurrency', '0'],
      /^--concurrency is "0"\. Expected: an integer of 1 or more\. See/,
    ],
    [['tidy', '--url', 'mysql://app:secret@db/shop'], /^--url is not a Postgres URL\. Expected: postgresql:/],
    [['tidy', '--url', 'mongodb://app:secret@db/?tls=true'], /^--url names no database/],
    [['migrate', '--url', 'mongodb://a,b/shop', '--also', 'inbox'], /^--also does not work with MongoDB/],
    [['work', 'h.js', '--direct-url', 'secret'], /^--direct-url is not a Postgres URL/],
  ];
  for (const [args, message] of wrong) {
    assert.throws(
      () => read(args),
      (error) =>
        error instanceof CommandLineError && message.test(error.message) && !/secret/.test(error.message),
      args.join(' '),
    );
  }
  assert.throws(() => read(['tidy'], {}), /^CommandLineError: Missing --url.*DATABASE_URL/);
});
