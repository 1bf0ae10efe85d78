/** Without a target, gcloud uses its active project, and the toolkit's commands use a running `dev`. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { readPlan } from './plans.ts';

function assertNamesTargets(commands: readonly string[] | null): void {
  assert.deepEqual(
    commands?.filter((command) => !/ --(project=demo-project|config FILE|url URL)/.test(command)),
    [],
  );
}

test("every command in the text of Terraform's alerts names its target", async () => {
  const plans = await Promise.all(['redis', 'stack'].map(readPlan));
  const texts = plans.flatMap(({ resources }) => resources.map(({ values }) => values['documentation']));
  assertNamesTargets(JSON.stringify(texts).match(/`(gcloud|npx|desk|jobs|outbox) [^`]+`/g));
});

test("every command in the text of the gcloud script's alerts names its target", async () => {
  const script = await readFile(new URL('../../gcloud/monitoring.bash', import.meta.url), 'utf8');
  assertNamesTargets(script.match(/Run (gcloud|npx) [^.,]+/g));
});

test("both tools' lateness alerts advise spreading due times before a queue, which cannot be removed", async () => {
  const script = await readFile(new URL('../../gcloud/monitoring.bash', import.meta.url), 'utf8');
  for (const text of [script, JSON.stringify(await readPlan('complete'))])
    assert.match(/dispatches tasks late[^"]*/.exec(text)?.[0] ?? '', /spread their due times.*add a queue/);
});
