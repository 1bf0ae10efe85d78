/** Describes how to prepare App Engine. The script stops without these steps, but a dry run does not run its checks. */
import { type Config, deriveTopology } from '../../../config-loader/index.ts';
import type { GoogleProject } from '../google/google-project.ts';
import { regionOfLocation } from '../regions.ts';

const ADD_SERVICE = 'add "republisher: { service: default }" to the config file';

/** An app is permanent, so the commands must use neither gcloud's active project nor a default region. */
export const describeAppCommands = ({ project = 'PROJECT', region = 'REGION' }: Config): string =>
  `run "gcloud services enable appengine.googleapis.com --project=${project}", then "gcloud app create --project=${project} --region=${region.replace(/^(europe-west|us-central)1$/, '$1')}"`;

export const describeAppCreation = (config: Config): string =>
  `${describeAppCommands(config)}${config.republisher.service === 'default' ? '' : `, and ${ADD_SERVICE}`}`;

/** A step for a missing resource states its condition, because a disabled API or a failed read can hide the resource. */
export async function listAppSteps(google: GoogleProject, config: Config): Promise<readonly string[]> {
  if (deriveTopology(config).republisher === undefined) return [];
  // Advice does not justify the wait for a retry.
  const read = async (path: string) => google.send('GET', 'appengine', path).catch(() => undefined);
  const app = await read(`apps/${google.id}`);
  if (app === undefined)
    return [
      `An App Engine app and its region are permanent. If the project has no app, ${describeAppCreation(config)} before you deploy.`,
    ];
  const steps: string[] = [];
  const region = regionOfLocation(String(app['locationId']));
  if (region !== config.region)
    steps.push(
      `The App Engine app is in ${region}. Set "region: ${region}", or deploy with Terraform and "republisher: { platform: cloud-run }".`,
    );
  if (config.republisher.service !== 'default' && !(await read(`apps/${google.id}/services/default`)))
    steps.push(`If the App Engine app has no service yet, ${ADD_SERVICE} before you deploy.`);
  return steps;
}
