/** Tests that `deploy` does not begin to send delayed messages to a service that a dispatch rule names. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withFakeGcloud } from './without-desk.ts';
import type { JsonObject } from '../module.ts';

const APP = 'apps/demo-project';
const SERVICE = `${APP}/services/republisher`;
const CONFIG = `project: demo-project
region: europe-west1
alerts: false
republisher: { service: republisher }
functions: { later: { kind: delay, from: orders, to: due } }
subscriptions: { reminders: { topic: due } }
`;

const appWithRuleFor = (domain: string): JsonObject => ({
  locationId: 'europe-west',
  defaultHostname: 'demo-project.ew.r.appspot.com',
  dispatchRules: [{ domain, path: '/*', service: 'web' }],
});

test('a dispatch rule that reroutes delayed messages', async (t) => {
  const replies = new Map([[APP, appWithRuleFor('*')]]);
  const [project, list] = await withFakeGcloud(t, ({ api, path }) => {
    const reply = api === 'appengine' && replies.get(path);
    return reply ? [200, reply] : undefined;
  });
  const deploy = async (expectedCode: number, options: object): Promise<string> => {
    const { code, output } = await project.deploy(CONFIG, { with: 'gcloud', yes: true, ...options });
    assert.equal(code, expectedCode, output);
    return output;
  };

  await t.test('stops the first deployment of a republisher, unless it is accepted', async () => {
    const empty = list();
    assert.match(await deploy(1, {}), /to the service "web".*--accept republisher/s);
    assert.equal(list(), empty);
    await deploy(0, { accept: ['republisher'], dryRun: true });
  });

  await t.test("stops nothing once it is limited to the team's domain", async () => {
    replies.set(APP, appWithRuleFor('example.com'));
    assert.doesNotMatch(await deploy(0, { dryRun: true }), /dispatch rule/);
  });

  await t.test('does not block a hotfix', async () => {
    const envVariables = { ALLOWED_TOPICS: 'due', DEAD_LETTER_TOPIC: 'republisher-dead-letters' };
    replies
      .set(APP, appWithRuleFor('*'))
      .set(SERVICE, { split: { allocations: { v1: 1 } } })
      .set(`${SERVICE}/versions`, { versions: [{ id: 'v1', envVariables }] });
    assert.match(await deploy(0, { dryRun: true }), /warning: the App Engine dispatch rule/);
  });
});
