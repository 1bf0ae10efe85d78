/** Stops the previous release's `deploy` while it replaces a subscription, and reverts the edit with today's code. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { FILTERS, realMessages } from './deploy-command/real-messages.ts';
import { replayCalls, replayCommands } from './deploy-command/replay-changes.ts';
import { userProject, withFakeGcloud } from './deploy-command/without-desk.ts';
import { invalid } from './google/call.ts';
import { googleApis, needsProvider } from './google/server.ts';
import { checkOutPrevious, deployPrevious } from './upgrade.ts';

const configOf = (filter: string): string => `project: demo-project
region: europe-west1
alerts: false
functions:
  billing: { kind: dedup, from: orders, to: unique, filter: '${filter}' }
subscriptions:
  invoices: { topic: unique }
`;
const RETIRE = { yes: true, retire: ['billing'] } as const;
/** The release must neither use nor replace the build that the other tests share. */
const OWN_BUILD = { TEST_DEPLOYABLES: undefined };

test("a revert with Terraform loses no message of the previous release's move", needsProvider, async (t) => {
  let isSeekRejected = true;
  const apis = await googleApis(
    ({ path }) => (isSeekRejected && path.endsWith(':seek') ? invalid('Stopped.') : undefined),
    { settled: true },
  );
  const project = await userProject(
    { ...apis.environment, TF_CLI_ARGS_apply: '-parallelism=50' },
    { sleep: '#!/bin/sh\n' },
  );
  t.after(async () => Promise.all([project.close(), apis.close()]));
  await deployPrevious(project, configOf(FILTERS.first));
  const firstCalls = apis.calls.length;
  const previous = { ...RETIRE, checkout: checkOutPrevious() };
  const stopped = await project.deploy(configOf(FILTERS.edited), previous, OWN_BUILD);
  assert.match(stopped.output, /still in its snapshot/);
  isSeekRejected = false;
  const { code, output } = await project.deploy(configOf(FILTERS.first), RETIRE);
  assert.equal(code, 0, output);
  const messages = await realMessages(t, 'billing-push');
  await replayCalls(apis.calls.slice(firstCalls), messages);
  await messages.assertAllArrive('billing-push', FILTERS.first);
});

test("a revert with gcloud loses no message of the previous release's move", async (t) => {
  const [project, , state] = await withFakeGcloud(t);
  const options = { ...RETIRE, with: 'gcloud' } as const;
  await deployPrevious(project, configOf(FILTERS.first), { with: 'gcloud' });
  writeFileSync(`${state} changes`, '');
  const killed = await project.deploy(
    configOf(FILTERS.edited),
    { ...options, checkout: checkOutPrevious() },
    { ...OWN_BUILD, KILL_AFTER: 'pubsub subscriptions create billing-push' },
  );
  assert.match(killed.output, /Delivery is paused/);
  const { code, output } = await project.deploy(configOf(FILTERS.first), options);
  assert.equal(code, 0, output);
  const messages = await realMessages(t, 'billing-push');
  await replayCommands(readFileSync(`${state} changes`, 'utf8'), messages);
  await messages.assertAllArrive('billing-push', FILTERS.first);
});
