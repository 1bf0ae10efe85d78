/**
 * Runs `npm run accept` against the fake Google APIs. The fake also contains an unrelated project, `demo-project`,
 * which the run must not touch.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, readFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { TestContext } from 'node:test';
import { type Call, listOf, objectOf, type Reply } from './google/call.ts';
import type { Options, Resources } from './google/cloud.ts';
import { createMetricPoints } from './google/metric-points.ts';
import { PROJECT, PROJECT_NUMBER } from './google/projects.ts';
import { type GoogleApis, googleApis } from './google/server.ts';

const CLI = join(import.meta.dirname, '../../../tests/src/acceptance/cli.ts');
const LIBRARY = join(import.meta.dirname, '../../../shared/package.json');
const { version } = JSON.parse(readFileSync(LIBRARY, 'utf8')) as { version: string };
const ACCOUNT = '012345-6789AB-CDEF01';
const POLL = new URL('../../../tests/src/acceptance/poll.ts', import.meta.url);
/** A local seek takes effect at once, and a local metric is ready at once, so the run need not wait as long. */
const SHORTEN_WAIT = `import { WAITS } from ${JSON.stringify(POLL)};
Object.assign(WAITS, { settleMs: 15_000, metricsMs: 120_000, sampleMs: 5_000, cancelMs: 60_000 });`;

type Setup = Readonly<{
  args?: readonly string[];
  answer?: string;
  /** A script that replaces Terraform. */
  terraform?: string;
  /** A script that replaces gcloud. */
  gcloud?: string;
  variables?: NodeJS.ProcessEnv;
  /** A module that Node loads before the command. */
  preload?: string;
  intercept?: (call: Call) => Reply | undefined;
  options?: Options;
  /** Packs the library. Otherwise a placeholder replaces its tarball, which a local run never installs. */
  pack?: true;
}>;

type Ended = Readonly<{
  code: number | null;
  output: string;
  /** The text of the run's report, or an empty string if no report was written. */
  report: string;
  /** The IDs of the projects that the run tried to create. `deleted` lists the projects that it tried to delete. */
  created: readonly unknown[];
  deleted: readonly string[];
}>;

export type Acceptance = Readonly<{
  apis: GoogleApis;
  folder: string;
  /** Sends a signal to the command's whole process group, as a terminal does. */
  signal(name: NodeJS.Signals): void;
  /**
   * Resolves when the command exits. Rejects if the command sent a request to another host or referred to the unrelated
   * project `demo-project`.
   */
  ended: Promise<Ended>;
}>;

export async function startAcceptance(t: TestContext, setup: Setup = {}): Promise<Acceptance> {
  const { args = [], answer = 'y', terraform, gcloud, preload } = setup;
  const metricPoints = createMetricPoints();
  const apis: GoogleApis = await googleApis(
    (call) =>
      setup.intercept?.(call) ??
      metricPoints(call, apis.resources) ??
      imitateRunningProject(call, apis.resources),
    { startRevision, ...setup.options },
  );
  const folder = await mkdtemp(join(tmpdir(), 'accept '));
  // Stubs `sleep`, which the Terraform modules and deploy/gcloud.sh use to wait for IAM grants.
  await writeFile(join(folder, 'sleep'), '#!/bin/sh\n', { mode: 0o755 });
  for (const [name, script] of Object.entries({ terraform, gcloud }))
    if (script !== undefined) await writeFile(join(folder, name), script, { mode: 0o755 });
  execFileSync('tar', ['-czf', `pubsub-guarantees-${version}.tgz`, 'sleep'], { cwd: folder });
  const preloads = [`data:text/javascript,${encodeURIComponent(SHORTEN_WAIT)}`, preload ?? []].flat();
  const node = ['--conditions=source', ...preloads.flatMap((url) => ['--import', url])];
  const child = spawn(process.execPath, [...node, CLI, '--billing-account', ACCOUNT, ...args], {
    cwd: folder,
    env: {
      ...apis.environment,
      PATH: `${folder}${delimiter}${process.env['PATH']}`,
      TEST_TARBALLS: setup.pack ? '' : folder,
      ...setup.variables,
    },
    detached: true,
  });
  child.stdin.on('error', () => {}).end(`${answer}\n`);
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk: Buffer) => (output += String(chunk)));
  const closed = once(child, 'close');
  t.after(async () => {
    child.kill('SIGTERM');
    await closed;
    await apis.close();
    await rm(folder, { recursive: true });
  });
  const ended = closed.then((): Ended => {
    assert.deepEqual(apis.strays, []);
    const named = new RegExp(`${PROJECT}|${PROJECT_NUMBER}`);
    const foreign = apis.calls.filter(({ path, query, body }) =>
      named.test(JSON.stringify([path, [...query], body])),
    );
    assert.deepEqual(foreign, []);
    const manager = apis.calls.filter(({ api }) => api === 'cloudresourcemanager');
    const [report] = globSync('build/acceptance/*/report.md', { cwd: folder });
    return {
      code: child.exitCode,
      output,
      report: report === undefined ? '' : readFileSync(join(folder, report), 'utf8'),
      created: manager.filter(isCreation).map(({ body }) => body['projectId']),
      deleted: manager
        .filter(({ method }) => method === 'DELETE')
        .map(({ path }) => path.replace('projects/', '')),
    };
  });
  return { apis, folder, signal: (name) => void process.kill(-(child.pid ?? Number.NaN), name), ended };
}

/** The fake APIs run no code, so this imitates the first lines of the run's service. */
const startRevision: NonNullable<Options['startRevision']> = ({ containers }) =>
  listOf(listOf(containers)[0]?.['env']).some(({ name, value }) => name === 'STARTUP' && value === 'fail')
    ? 'The user-provided container failed to start.'
    : undefined;

export function hasEnded(pid: number): boolean {
  try {
    return !process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH';
  }
}

export const isCreation = ({ method, path }: Call): boolean => method === 'POST' && path === 'projects';

/**
 * Simulates the activity of a live project, such as open alerts and finished scheduler jobs. Without this, the fake
 * APIs only return the settings that they have stored.
 */
function imitateRunningProject({ api, method, path }: Call, resources: Resources): Reply | undefined {
  if (method !== 'GET') return undefined;
  if (path === `billingAccounts/${ACCOUNT}`) return [200, { name: path, open: true }];
  if (api === 'monitoring' && path.endsWith('/alerts')) {
    const policies = [...resources].filter(([key]) => key.includes('/alertPolicies/'));
    return [200, { alerts: policies.map(([, policy]) => ({ state: 'OPEN', policy })) }];
  }
  const resource = resources.get(`${api}/${path}`);
  if (resource === undefined) return undefined;
  if (api === 'cloudscheduler')
    return [200, { ...resource, lastAttemptTime: new Date().toISOString(), status: {} }];
  if (api !== 'run') return undefined;
  const deployed = resources.get(`cloudfunctions/${path.replace('/services/', '/functions/')}`);
  if (deployed === undefined) return undefined;
  const isInternal = objectOf(deployed['serviceConfig'])['ingressSettings'] === 'ALLOW_INTERNAL_ONLY';
  return [
    200,
    { ...resource, ingress: isInternal ? 'INGRESS_TRAFFIC_INTERNAL_ONLY' : 'INGRESS_TRAFFIC_ALL' },
  ];
}
