/**
 * Tests how `npm run accept -- --with gcloud` fails and cleans up. It uses the fake gcloud, and accept-gcloud.check.ts
 * uses the real program.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { type Acceptance, hasEnded, startAcceptance } from './accept-fixture.ts';
import { projects, STAND_IN } from './gcloud-project/project.ts';

/** `branch` is a branch of a Bash `case`, which replaces the matching gcloud commands. Terraform always fails. */
async function startWithFakeGcloud(t: TestContext, branch: string, preload = ''): Promise<Acceptance> {
  const all = await projects();
  t.after(async () => all.close());
  const state = await all.project(['api cloudresourcemanager']);
  // The fake knows only one project's ID, and cannot create an app.
  const gcloud = `#!/usr/bin/env bash
STATE='${state}' CHANGED=/dev/null CALLED=/dev/null
case "$*" in
  ${branch}
  'config list'*) ;;
  'services enable appengine'*) printf 0 >"$STATE/api appengine" ;;
  'app create'*) touch "$STATE/app" ;;
  *) fake=$(<'${STAND_IN}'); eval "\${fake//demo-project/$CLOUDSDK_CORE_PROJECT}"; gcloud "$@" ;;
esac
`;
  return startAcceptance(t, {
    args: ['--with', 'gcloud', '--region', 'europe-west1'],
    terraform: '#!/bin/sh\nexit 1\n',
    gcloud,
    preload: `data:text/javascript,${encodeURIComponent(preload)}`,
  });
}

const OBSTACLES = {
  'has no login': ['auth*) exit 1 ;;', /Run: gcloud auth login/],
  'charges another project': ['*quota_project*) echo shop ;;', /config unset billing\/quota_project/],
} as const;
for (const [obstacle, [branch, message]] of Object.entries(OBSTACLES)) {
  test(`the gcloud run creates no project if gcloud ${obstacle}`, async (t) => {
    const { code, output, created } = await (await startWithFakeGcloud(t, branch)).ended;
    assert.match(output, message);
    assert.deepEqual([code, created], [2, []]);
  });
}

test("Ctrl-C after the printed steps ends gcloud's children and deletes the project", async (t) => {
  // A background job ignores SIGINT.
  const waiting = `'iam service-accounts create'*) /bin/sleep 600 &>/dev/null & echo $! >"$0.tmp"; mv "$0.tmp" "$0.pid"; wait ;;`;
  const { folder, signal, ended } = await startWithFakeGcloud(t, waiting);
  const pidFile = join(folder, 'gcloud.pid');
  await until(() => existsSync(pidFile), 'the deployment has started', 50);
  signal('SIGINT');
  const { code, report, created, deleted } = await ended;
  const steps = `Ran "gcloud app create --project=${deleted[0]} --region=europe-west".`;
  assert.ok(report.includes(steps), report);
  assert.match(report, /\| Deploy with gcloud \| FAILED \| \d+ \| Stopped by SIGINT/);
  assert.deepEqual([code, created.length, deleted], [1, 1, created]);
  await until(() => hasEnded(Number(readFileSync(pidFile, 'utf8'))), "gcloud's child has ended");
});

test(
  'the gcloud run retries a step while an API propagates, and cleans up after another error',
  fullOnly,
  async (t) => {
    const failing = `'app create'*) mkdir "$0.tried" && echo SERVICE_DISABLED || echo 'planted failure'; exit 1 ;;`;
    const { code, report, created, deleted } = await (await startWithFakeGcloud(t, failing)).ended;
    assert.match(report, /^# Acceptance run: FAILED against local stand-ins, NOT on Google Cloud\n/);
    assert.match(report, /steps \| FAILED \|.*\n\| Deploy with gcloud \| not run \|[^]*planted failure/);
    assert.deepEqual([code, created.length, deleted], [1, 1, created]);
  },
);

const POLL_MODULE = JSON.stringify(new URL('../../../tests/src/acceptance/poll.ts', import.meta.url));

/**
 * Confirms one message without publishing it. It also skips the wait for the doctor, because the fake gcloud creates
 * nothing in the fake APIs.
 */
const LOSE_MESSAGE = `
import { createRequire } from 'node:module';
import { WAITS } from ${POLL_MODULE};
const { Topic } = createRequire(${POLL_MODULE})('@google-cloud/pubsub');
Object.assign(WAITS, { doctorMs: 0, deliveryMs: 45_000, settleMs: 0 });
const { publishMessage } = Topic.prototype;
Topic.prototype.publishMessage = async function (message) {
  return message.attributes?.dedupId === 'reminder-order-028' ? 'lost' : publishMessage.call(this, message);
};`;

test('the gcloud run fails if a message is lost, and still deletes its project', fullOnly, async (t) => {
  const { code, report, created, deleted } = await (await startWithFakeGcloud(t, '', LOSE_MESSAGE)).ended;
  assert.match(report, /events \| FAILED \| \d+ \| Violations: 1 \|[^]*lost: .*reminder-order-028/);
  assert.match(report, /declared subscription \| passed \|/);
  assert.deepEqual([code, created.length, deleted], [1, 1, created]);
});
