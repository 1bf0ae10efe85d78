/** A user's project on the fake Google APIs. A real gcloud call takes a second, so the fake runs most calls. */
import { execSync } from 'node:child_process';
import type { TestContext } from 'node:test';
import { WITH_APIS } from '../gcloud-project/failure-points.ts';
import { projects, STAND_IN } from '../gcloud-project/project.ts';
import { googleApis } from '../google/server.ts';
import { userProject } from './user-project.ts';

type PartlyRealProject = Readonly<{
  apis: Awaited<ReturnType<typeof googleApis>>;
  project: Awaited<ReturnType<typeof userProject>>;
}>;

/** Matches the calls for topics, subscriptions, snapshots, database settings, backups, the audit TTL and alerts. */
export const DATA_AND_ALERT_CALLS: string = [
  '^pubsub [a-z]+ (create|delete|describe|list|modify-push-config|seek|update) ',
  '^firestore (databases update|backups|fields ttls .*audit)',
  '^(alpha |beta )?monitoring (channels|policies) ',
].join('|');

/** The real gcloud runs the calls whose arguments match `realCalls`, a regular expression for Bash. */
export async function openPartlyRealProject(
  t: TestContext,
  tool: 'terraform' | 'gcloud',
  realCalls: string,
  intercept?: Parameters<typeof googleApis>[0],
): Promise<PartlyRealProject> {
  const [apis, all] = await Promise.all([googleApis(intercept, { settled: true }), projects()]);
  const state = await all.project(WITH_APIS);
  const realGcloud = String(execSync('command -v gcloud')).trim();
  const fakeGcloudVariables = {
    REAL: realCalls,
    BASH_ENV: STAND_IN,
    STATE: state,
    CHANGED: `${state} changes`,
    CALLED: `${state} calls`,
  };
  const project = await userProject(
    { ...apis.environment, ...(tool === 'gcloud' && fakeGcloudVariables) },
    {
      sleep: '#!/bin/sh\n',
      gcloud: `#!/usr/bin/env bash\n[[ ! "$*" =~ $REAL ]] || BASH_ENV= exec '${realGcloud}' "$@"\ngcloud "$@"\n`,
    },
  );
  t.after(async () => Promise.all([project.close(), all.close(), apis.close()]));
  if (tool === 'gcloud')
    apis.resources.set('firestore/projects/demo-project/databases/pubsub-guarantees', {});
  return { apis, project };
}
