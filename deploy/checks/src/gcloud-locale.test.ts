import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { folder } from '../../../emulator/src/stack/cli-fixture.ts';
import { SCRIPT } from './gcloud-project/project.ts';

const ARGS = [
  ...'--project my-shop --region europe-west1 --dry-run --redis default:default'.split(' '),
  ...'--function reminders:delay:reminders:reminders-due --function invoices:dedup:orders:unique'.split(' '),
  '--filter',
  'invoices:attributes.city = "東京"',
  '--env',
  `invoices:REDIS_PREFIX=${'東'.repeat(40)}`,
];

const plan = (locale: NodeJS.ProcessEnv) =>
  execFileSync('bash', [SCRIPT, ...ARGS], {
    encoding: 'utf8',
    env: { PATH: process.env['PATH'], ...locale },
  });

test('the script prints a filter as typed, and counts a length in characters', () => {
  for (const name of ['LANG', 'LC_ALL']) assert.match(plan({ [name]: 'C.UTF-8' }), /message-filter=.*東京/);
});

test('the script prints the same plan in a Turkish locale', (t) => {
  const path = folder(t);
  const { status } = spawnSync('localedef', ['-i', 'tr_TR', '-f', 'UTF-8', path('tr_TR.UTF-8')]);
  if (status !== 0) return t.skip('needs localedef and the package locales');
  const expected = plan({ LANG: 'C.UTF-8' });
  for (const name of ['LANG', 'LC_ALL'])
    assert.equal(plan({ [name]: 'tr_TR.UTF-8', LOCPATH: path('.') }), expected);
});
