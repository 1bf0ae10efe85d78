/** Tests `deploy/gcloud.sh`, run by hand, with options that always lose messages. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { gcloudArguments } from '../../src/deploy/gcloud/gcloud-arguments.ts';
import { load } from '../../src/config/config-fixture.ts';
import { SCRIPT } from './gcloud-project/project.ts';

function dryRun(functions: string, ...flags: readonly string[]) {
  const options = gcloudArguments(load(`alerts: false\nfunctions: { ${functions} }`), 'build');
  return spawnSync('bash', [SCRIPT, ...options, '--dry-run', ...flags], {
    env: { PATH: process.env['PATH'] },
    encoding: 'utf8',
  });
}

const dedupBeforeFifo = (keys = ''): string =>
  `one: { kind: dedup, from: aaa, to: bbb, ${keys} }, two: { kind: fifo, from: bbb, to: ccc }`;

test('the script rejects a function or a chain that always loses messages', () => {
  for (const [functions, error] of [
    [dedupBeforeFifo(), /--function: Behind one, from of two has streams that wait forever/],
    [
      'one: { kind: dedup, from: aaa, to: bbb, latest: { key: body:/id, version: value:1 } }',
      /--env: LATEST_VERSION of one is a constant/,
    ],
  ] as const) {
    const { status, stdout, stderr } = dryRun(functions);
    assert.match(stderr, error);
    assert.deepEqual([status, stdout], [1, '']);
  }
});

test('the script only warns of fifo behind a dedup function with a filter', () => {
  const { status, stderr } = dryRun(dedupBeforeFifo('filter: attributes:region'));
  assert.match(stderr, /warning: Behind one, from of two .* filter drops/);
  assert.equal(status, 0);
});

for (const flag of ['--destroy', '--describe']) {
  test(`${flag} works for a deployment that loses messages`, () => {
    const { status, stderr } = dryRun(dedupBeforeFifo(), flag);
    assert.equal(status, 0, stderr);
  });
}
