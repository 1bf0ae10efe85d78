/** Runs `deploy --with gcloud` against the fake gcloud. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { addSecret } from '../deploy-command/own-resources.ts';
import { type UserProject, userProject } from '../deploy-command/user-project.ts';
import type { Call, Reply } from '../google/call.ts';
import { type GoogleApis, googleApis } from '../google/server.ts';
import type { JsonObject } from '../module.ts';
import { WITH_APP } from './failure-points.ts';
import { projects, STAND_IN } from './project.ts';
import { sha256sum } from './sha256sum.ts';

/** Serves the fake gcloud's alerts and dashboards over REST. */
function listMonitoring(state: string, { api, method, path }: Call): Reply | undefined {
  const [collection] = /(alertPolicies|dashboards)$/.exec(path) ?? [];
  if (api !== 'monitoring' || method !== 'GET' || collection === undefined) return undefined;
  const prefix = collection === 'dashboards' ? 'dashboard ' : 'alert ';
  const toResource = (file: string): JsonObject => {
    const flags = readFileSync(join(state, file), 'utf8');
    return {
      ...(JSON.parse(/^--config=(.*)/m.exec(flags)?.[1] ?? '{"enabled":true}') as JsonObject),
      name: `projects/p/${collection}/${file.replaceAll(' ', '_')}`,
      displayName: file.slice(prefix.length).replace(/#+$/, ''),
      notificationChannels: /^--notification-channels=(.+)/m.exec(flags)?.[1]?.split(',') ?? [],
    };
  };
  const files = readdirSync(state).filter((file) => file.startsWith(prefix));
  return [200, { [collection]: files.map(toResource) }];
}

/**
 * Creates a project folder that deploys with the fake gcloud. The fake stores each resource as a file in the folder
 * `state`, and `list` returns the names of those files.
 */
export async function withFakeGcloud(
  t: TestContext,
  intercept?: (call: Call) => Reply | undefined,
): Promise<readonly [UserProject, list: () => string, state: string, apis: GoogleApis]> {
  const all = await projects();
  const state = await all.project(WITH_APP);
  // The preflight and the plan call the REST APIs themselves.
  const apis = await googleApis((call) => intercept?.(call) ?? listMonitoring(state, call));
  addSecret(apis.resources, 'database-url');
  apis.resources.set('pubsub/projects/demo-project/topics/orders', {});
  for (const name of ['pubsub-guarantees', 'shop'])
    apis.resources.set(`firestore/projects/demo-project/databases/${name}`, {});
  const project = await userProject(
    {
      ...apis.environment,
      BASH_ENV: STAND_IN,
      STATE: state,
      CHANGED: `${state} changes`,
      CALLED: `${state} calls`,
    },
    // This script calls the fake gcloud, a shell function that Bash loads from `BASH_ENV` at startup.
    { ...sha256sum(), gcloud: '#!/usr/bin/env bash\ngcloud "$@"\n' },
  );
  t.after(async () => Promise.all([project.close(), all.close(), apis.close()]));
  return [project, () => readdirSync(state).join('\n'), state, apis];
}
