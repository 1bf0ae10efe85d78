/** The calls to Google that the Terraform provider has no resource for. The modules run them with `local-exec`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { findTerraformCredentials, TERRAFORM_LOGIN_HINT } from './credentials.ts';
import { GoogleProject } from './google-project.ts';

type BuildStep = Readonly<{ kind: 'build'; project: string; region: string; request: object }>;
type ServiceAgentStep = Readonly<{ kind: 'service-agent'; project: string; service: string }>;

type Build = Readonly<{
  name: string;
  status?: string;
  statusDetail?: string;
  failureInfo?: Readonly<{ detail?: string }>;
  logUrl?: string;
}>;

/** The path of this module, for bundling. */
export const STEP_MODULE: string = import.meta.filename;

const UNFINISHED_STATUSES = new Set(['STATUS_UNKNOWN', 'PENDING', 'QUEUED', 'WORKING', undefined]);
const POLL_INTERVAL_MS = 2000;
/** Two hours. By default, Cloud Build allows one hour in its queue and one hour for the build. */
const MAX_POLLS = 3600;
const MAX_FAILED_POLLS = 10;

/** Runs the step that the variable `STEP` describes, and resolves to an exit code. */
export async function runStep(): Promise<number> {
  try {
    if (findTerraformCredentials() === undefined)
      throw new Error(`No Google credentials were found. ${TERRAFORM_LOGIN_HINT}`);
    const step = JSON.parse(process.env['STEP'] ?? '') as BuildStep | ServiceAgentStep;
    await (step.kind === 'build' ? buildImage(step) : createServiceAgent(step));
    return 0;
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n`);
    return 1;
  }
}

async function createServiceAgent({ project, service }: ServiceAgentStep): Promise<void> {
  const path = `projects/${project}/services/${service}:generateServiceIdentity`;
  await new GoogleProject(project).change('POST', 'serviceusage', path, {});
}

async function buildImage({ project, region, request }: BuildStep): Promise<void> {
  const google = new GoogleProject(project);
  const path = `projects/${project}/locations/${region}/builds:submit`;
  const response = (await google.request('POST', 'run', path, request)) as
    | Readonly<{ buildOperation?: Readonly<{ metadata?: Readonly<{ build?: Build }> }> }>
    | undefined;
  const submitted = response?.buildOperation?.metadata?.build;
  if (submitted === undefined) {
    throw new Error(
      `Cloud Run did not start a build in ${region}. Check that you have the role roles/run.admin.`,
    );
  }
  // Terraform shows the output only if the step fails.
  process.stdout.write(`Build log: ${submitted.logUrl}\n`);
  const { status, statusDetail, failureInfo } = await waitForBuild(google, submitted.name);
  if (status === 'SUCCESS') return;
  throw new Error(`The build ended with ${status}. ${failureInfo?.detail ?? statusDetail ?? ''}`.trim());
}

async function waitForBuild(google: GoogleProject, name: string): Promise<Build> {
  let failedPolls = 0;
  for (let polls = 0; polls < MAX_POLLS; polls++) {
    try {
      const build = await google.get<Build>('cloudbuild', name);
      if (build === undefined) throw new Error(`Cannot find the build ${name}.`);
      if (!UNFINISHED_STATUSES.has(build.status)) return build;
      failedPolls = 0;
    } catch (error) {
      // The build continues during a network outage.
      if (++failedPolls === MAX_FAILED_POLLS) throw error;
    }
    await sleep(POLL_INTERVAL_MS);
  }
  throw new Error('The build has not finished after two hours.');
}
