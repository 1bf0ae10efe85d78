/** Tests that `deploy` creates the account `guarantees-app` only if a program needs it, and never deletes it. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { addSecret } from './deploy-command/own-resources.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { googleApis, needsProvider } from './google/server.ts';

const HEAD = 'project: demo-project\nregion: europe-west1\nalerts: false\n';
const SERVED = `${HEAD}stores: { postgres: { secret: database-url, migrate: false } }
services:
  worker: { image: europe-docker.pkg.dev/demo-project/images/worker:1, command: node main.mjs, subscribers: [billing] }
subscribers:
  billing: { topic: orders, later: true }
`;
const UNSERVED = `${HEAD}subscribers: { billing: { topic: orders, later: false } }`;
const PLAN_FILE = '.pubsub-guarantees/deploy/pubsub-guarantees/terraform/plan.txt';

test('guarantees-app is created only if a program needs it, and then stays', needsProvider, async (t) => {
  const apis = await googleApis(undefined, { settled: true });
  const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
  t.after(async () => Promise.all([project.close(), apis.close()]));
  addSecret(apis.resources, 'database-url');
  /** Resolves to the full plan. */
  const deploy = async (...args: Parameters<typeof project.deploy>): Promise<string> => {
    const { code, output } = await project.deploy(...args);
    assert.equal(code, 0, output);
    return readFileSync(join(project.folder, PLAN_FILE), 'utf8');
  };

  await t.test('a file whose services run every subscriber gets no account', async () => {
    const plan = await deploy(SERVED, { dryRun: true });
    assert.match(plan, /account_id += "worker-run"/);
    assert.doesNotMatch(plan, /guarantees-app/);
  });

  await t.test('the account stays after its subscriber has moved to a service', async () => {
    assert.match(await deploy(UNSERVED, { yes: true }), /account_id += "guarantees-app"/);
    assert.doesNotMatch(await deploy(SERVED, { dryRun: true }), /(\.app|\.firestore)\[\S+ will be destroyed/);
  });
});
