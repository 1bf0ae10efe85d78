/** Tests the steps that must come before `deploy --with gcloud`. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { describeAppCreation, listAppSteps } from '../../../src/deploy/gcloud/gcloud-app-steps.ts';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { ROOT } from '../../../../examples/src/quotes.ts';
import { COMPONENTS } from '../gcloud-project/components.ts';
import { failure, notFound, type Reply } from '../google/call.ts';
import { googleApis } from '../google/server.ts';
import { userProject } from './without-readers.ts';

const PLACE = 'project: demo-project\nregion: europe-west1\nalerts: { channels: [] }\n';
const DELAY = 'functions: { reminders: { kind: delay, from: reminders, to: due } }\n';
const ALL_STEPS =
  /"gcloud services enable appengine\S+ --project=demo-project".*"gcloud app create --project=demo-project --region=europe-west"/;

test('the dry run prints the App Engine steps for a new project', async (t) => {
  const apis = await googleApis(undefined, { newProject: true });
  // This gcloud has a token and its components, and lists no enabled API.
  const project = await userProject(apis.environment, {
    gcloud: `#!/bin/sh
case "$1" in
  auth) echo token ;;
  config) echo demo-project ;;
  version) printf 'alpha 1\\nbeta 1\\n' ;;
esac
`,
  });
  t.after(async () => Promise.all([project.close(), apis.close()]));
  const { code, output } = await project.deploy(PLACE + DELAY, { with: 'gcloud', dryRun: true });
  assert.equal(code, 0, output);
  assert.match(output, /Plan for demo-project/);
  assert.match(output, ALL_STEPS);
});

const APP = 'apps/demo-project';
const NO_APP = { [APP]: notFound() };
const CASES: Readonly<Record<string, readonly [Readonly<Record<string, Reply>>, string, RegExp]>> = {
  'a missing app needs every step': [NO_APP, DELAY, ALL_STEPS],
  'an unreadable app gets every step': [
    { [APP]: failure(403, 'PERMISSION_DENIED', 'No.') },
    DELAY,
    ALL_STEPS,
  ],
  'an app in another region needs that region': [
    { [APP]: [200, { locationId: 'us-central' }] },
    DELAY,
    /"region: us-central1"/,
  ],
  'an app in the same region needs no step': [{}, DELAY, /^$/],
  'a file without delays needs no step': [NO_APP, DELAY.replace('delay', 'dedup'), /^$/],
};
for (const [title, [replies, file, expected]] of Object.entries(CASES)) {
  test(title, async (t) => {
    const apis = await googleApis(({ path }) => replies[path]);
    t.after(async () => apis.close());
    const google = new GoogleProject('demo-project', {
      getToken: async () => 'made-up-token',
      customEndpoint: () => apis.environment['GOOGLE_APP_ENGINE_CUSTOM_ENDPOINT'],
    });
    assert.match((await listAppSteps(google, load(PLACE + file))).join(), expected);
  });
}

test('the command for the app has placeholders if the file has no project or region', () => {
  assert.match(describeAppCreation(load(DELAY)), /app create --project=PROJECT --region=REGION"/);
});

test('the GitHub workflow installs the gcloud components that the script calls', () => {
  const workflow = readFileSync(new URL('.github/workflows/checks.yml', ROOT), 'utf8');
  for (const name of COMPONENTS) assert.match(workflow, new RegExp(`install_components: .*\\b${name}\\b`));
});
