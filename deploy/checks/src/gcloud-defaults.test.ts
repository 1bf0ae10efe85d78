/** Tests where `deploy/gcloud.sh` gets the defaults of a function. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { gcloudArguments, gcloudVariables } from '../../src/deploy/gcloud/gcloud-arguments.ts';
import { functionDefaults } from '../../src/deploy/gcloud/gcloud-defaults.ts';
import { load } from '../../src/config/config-fixture.ts';
import { SCRIPT } from './gcloud-project/project.ts';

const config = load(`desk: true
alerts: false
functions:
  usual: { kind: pipeline, from: aaa, to: bbb }
  chosen:
    kind: dedup
    from: ccc
    to: ddd
    env: { STRICT_ATTRIBUTES: "off", LOG_LEVEL: debug, CHECK_WINDOWS: "off" }`);

const dryRun = (script: string, variables: NodeJS.ProcessEnv = {}): string =>
  execFileSync('bash', [script, ...gcloudArguments(config, 'build'), '--dry-run'], {
    env: { PATH: process.env['PATH'], ...variables },
    encoding: 'utf8',
  });

test("the defaults that deploy passes replace the script's generated defaults", (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'gcloud-defaults-'));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const name of ['gcloud.sh', 'gcloud'])
    cpSync(join(dirname(SCRIPT), name), join(folder, name), { recursive: true });
  const [staleScript, model] = [join(folder, 'gcloud.sh'), join(folder, 'gcloud/model.bash')];
  const staleDefaults = Object.entries(functionDefaults()).map(
    ([key, value]) => `defaults[${key}]='${String(value).replaceAll(/\d+/g, '4')}'\n`,
  );
  writeFileSync(model, `${readFileSync(model, 'utf8')}${staleDefaults.join('')}defaults[memory]=4Gi\n`);

  assert.match(dryRun(staleScript), /--memory=4096Mi .*--max-instances=4 .*--timeout=4s .*DEDUP_LEASE=4s/);
  assert.equal(dryRun(staleScript, gcloudVariables(config)), dryRun(SCRIPT));
});

test('every function gets one value for each of CHECK_WINDOWS, LOG_LEVEL and STRICT_ATTRIBUTES', () => {
  const lines = dryRun(SCRIPT).split('\n');
  const settingsOf = (name: string): string[] | undefined =>
    lines
      .find((line) => line.startsWith(`gcloud functions deploy ${name} `))
      ?.match(/(CHECK_WINDOWS|LOG_LEVEL|STRICT_ATTRIBUTES)=\w+/g)
      ?.toSorted();
  assert.deepEqual(settingsOf('usual'), ['CHECK_WINDOWS=on', 'LOG_LEVEL=info', 'STRICT_ATTRIBUTES=harmful']);
  assert.deepEqual(settingsOf('chosen'), ['CHECK_WINDOWS=off', 'LOG_LEVEL=debug', 'STRICT_ATTRIBUTES=off']);
});
