/**
 * `npm run accept` tests the product in a temporary Google Cloud project and writes a report. The exit code is 0 if the
 * run passed, 2 if it did not start, and 1 otherwise.
 */
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { Deployment } from './deployment.ts';
import { runWithGcloud } from './gcloud-run.ts';
import { Google } from './google.ts';
import { checkPrerequisites } from './prerequisites.ts';
import { hasPassed, renderReport, verdictOf } from './report.ts';
import { runAcceptance } from './run.ts';
import { ScratchProject } from './scratch-project.ts';
import { writeServiceSource } from './service-source.ts';
import type { Run } from './steps.ts';

const USAGE = `Usage: npm run accept -- --billing-account ID [--with TOOL] [--region REGION] [--keep]

  --billing-account ID  The account that pays, such as 012345-6789AB-CDEF01.
  --with TOOL           terraform (default), or gcloud for a run of three functions.
  --region REGION       The region to deploy to (default: us-central1).
  --keep                Keep the deployments and the project at the end.`;

const ROUTES = {
  terraform: {
    run: runAcceptance,
    programs: 'six functions, five services, a worker pool, a secret',
    minutes: '90 to 150',
  },
  gcloud: { run: runWithGcloud, programs: 'three functions', minutes: '60 to 90' },
} as const;

const projectId = `pubsub-accept-${randomBytes(6).toString('hex')}`;
const folder = resolve('build/acceptance', projectId);
const stop = new AbortController();

/** Returns undefined for --help. Throws if the run cannot start. */
async function prepare(): Promise<Run | undefined> {
  const { values } = parseArgs({
    options: {
      'billing-account': { type: 'string', default: '' },
      with: { type: 'string', default: 'terraform' },
      region: { type: 'string', default: 'us-central1' },
      keep: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) return undefined;
  const { region, keep, with: route } = values;
  if (route !== 'terraform' && route !== 'gcloud') throw new Error('--with needs terraform or gcloud.');
  const billingAccount = values['billing-account'].toUpperCase();
  if (!/^[0-9A-F]{6}(-[0-9A-F]{6}){2}$/.test(billingAccount)) {
    throw new Error(`--billing-account needs an ID from \`gcloud billing accounts list\`.\n\n${USAGE}`);
  }
  if (!/^[a-z]+-[a-z]+\d+$/.test(region)) throw new Error('--region needs a name such as europe-west1.');
  const google = new Google(projectId);
  const deployment = new Deployment(
    { project: projectId, region, folder, route },
    google.standIn !== undefined,
    stop.signal,
  );
  await checkPrerequisites(google, deployment, billingAccount);

  console.log(`This run creates the project ${projectId} ${google.isCloud ? 'on Google Cloud' : 'in a local stand-in'}, billed to ${billingAccount}.
It deploys ${ROUTES[route].programs}, an App Engine app, two Firestore databases, topics, queues and alerts to ${region}.
Expect ${ROUTES[route].minutes} minutes and a cost of less than US$2. It changes no other project.
${keep ? 'The project is kept, and billed until you delete it.' : 'The project is deleted at the end, also after a failure or Ctrl-C.'}
To delete it yourself, run: gcloud projects delete ${projectId}`);
  if (!(await confirm())) throw new Error('Cancelled. Nothing was created.');
  if (route === 'terraform') {
    console.log('Packing the library for the service.');
    await writeServiceSource(folder, google.standIn !== undefined);
  }
  const project = new ScratchProject(projectId, google);
  return { google, project, deployment, billingAccount, keep, signal: stop.signal, print: console.log };
}

async function confirm(): Promise<boolean> {
  process.stdout.write('Continue? [y/N] ');
  for await (const line of createInterface({ input: process.stdin })) return /^y(es)?$/i.test(line.trim());
  return false;
}

/** After this call, only SIGKILL can end the process before it has deleted the project. */
function trapInterruptions(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(signal, () => {
      if (!stop.signal.aborted) console.log('\nStopping. Please wait for the cleanup.');
      stop.abort(new Error(`Stopped by ${signal}.`));
    });
  }
  process.on('uncaughtException', (error) => stop.abort(new Error(`Unexpected error: ${error.stack}`)));
  // Ignores write errors, because Ctrl-C also ends a pipe's reader, such as tee.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
}

async function main(): Promise<number> {
  const run = await prepare().catch((error: unknown) => {
    rmSync(folder, { recursive: true, force: true });
    throw error;
  });
  if (run === undefined) {
    console.log(USAGE);
    return 0;
  }
  trapInterruptions();
  const git = spawnSync('git', ['describe', '--always', '--dirty'], {
    cwd: import.meta.dirname,
    encoding: 'utf8',
  });
  const commit = git.status === 0 ? git.stdout.trim() : 'unknown';
  const facts = { project: projectId, region: run.deployment.config.region, commit, startedAt: new Date() };
  const results = await ROUTES[run.deployment.route].run(run);
  const file = join(folder, 'report.md');
  writeFileSync(file, renderReport(results, run.google, facts));
  console.log(`\n${verdictOf(results, run.google)}. Report: ${file}`);
  return hasPassed(results) ? 0 : 1;
}

// The credentials come from a file, so the clients need not look for a metadata server.
process.env['METADATA_SERVER_DETECTION'] = 'none';
const code = await main().catch((error: Error) => {
  console.error(`accept: ${error.message}`);
  return 2;
});
// Google's clients are still open. Exit when the output is written.
process.stdout.write('', () => process.exit(code));
