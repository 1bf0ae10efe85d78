/** Describes how to prepare App Engine. The script stops without these steps, but a dry run does not run its checks. */
import { type Config, deriveTopology } from '../../config/index.ts';
import type { GoogleProject } from '../google/google-project.ts';
import { regionOfLocation } from '../regions.ts';

/** An app is permanent, so the commands must use neither gcloud's active project nor a default region. */
export const describeAppCreation = ({ project = 'PROJECT', region = 'REGION' }: Config): string =>
  `run "gcloud services enable appengine.googleapis.com --project=${project}", then "gcloud app create --project=${project} --region=${region.replace(/^(europe-west|us-central)1$/, '$1')}"`;

/** A step for a missing resource states its condition, because a disabled API or a failed read can hide the resource. */
export async function listAppSteps(google: GoogleProject, config: Config): Promise<readonly string[]> {
  if (deriveTopology(config).republisher === undefined) return [];
  // Advice does not justify the wait for a retry.
  const app = await google.send('GET', 'appengine', `apps/${google.id}`).catch(() => undefined);
  if (app === undefined)
    return [
      `An App Engine app and its region are permanent. If the project has no app, ${describeAppCreation(config)} before you deploy.`,
    ];
  const region = regionOfLocation(String(app['locationId']));
  if (region === config.region) return [];
  return [
    `The App Engine app is in ${region}. Set "region: ${region}", or deploy with Terraform and "republisher: { platform: cloud-run }".`,
  ];
}
