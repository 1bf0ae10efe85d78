/** Reads the state of a Cloud Run service or worker pool, and formats the gcloud commands for it. */
import { basename } from 'node:path';
import type { Config, Topology } from '../../config/index.ts';
import { parseCompressible } from '../../../../shared/src/input/index.ts';

export type Container = Readonly<{
  image?: string;
  command?: readonly string[];
  args?: readonly string[] | null;
  env?: readonly Readonly<{ name: string; value?: string }>[];
}>;
export type Revision = Readonly<{ containers?: readonly Container[] }>;

/** A target without `revision` is the latest revision. */
export type TrafficTarget = Readonly<{ type?: string; revision?: string; percent?: number; tag?: string }>;

export type RunResource = Readonly<{
  generation?: string;
  reconciling?: boolean;
  terminalCondition?: Readonly<{ state?: string; message?: string }>;
  latestReadyRevision?: string;
  template?: Readonly<{ annotations?: Readonly<Record<string, string>>; executionEnvironment?: string }>;
  traffic?: readonly TrafficTarget[];
  trafficStatuses?: readonly TrafficTarget[];
  instanceSplits?: readonly TrafficTarget[];
  instanceSplitStatuses?: readonly TrafficTarget[];
}>;

/** Cloud Run keeps the settings of a revision that did not start, so Terraform plans no change for it. */
export const hasFailed = (resource?: RunResource): boolean =>
  resource?.terminalCondition?.state === 'CONDITION_FAILED';

/** The targets that should get a share of a service's requests, or of a pool's instances. */
export const activeTargets = (resource: RunResource): readonly TrafficTarget[] =>
  (resource.traffic ?? resource.instanceSplits ?? []).filter(({ percent = 0 }) => percent > 0);

/** The revisions that keep their share when a new revision is ready. */
export const pinnedRevisions = (resource: RunResource): readonly string[] =>
  activeTargets(resource).flatMap(({ type, revision }) =>
    revision && !type?.endsWith('_LATEST') ? revision : [],
  );

/** Returns the revision with the largest share, or undefined if no revision has ever started. */
export function servingRevision(resource: RunResource): string | undefined {
  const statuses = resource.trafficStatuses ?? resource.instanceSplitStatuses ?? [];
  const [largest] = statuses.toSorted((a, b) => (b.percent ?? 0) - (a.percent ?? 0));
  return basename(largest?.revision ?? resource.latestReadyRevision ?? '') || undefined;
}

export function settingsOf(revision: Revision | undefined, name: string): Partial<Topology['app']> {
  const variable = revision?.containers?.[0]?.env?.find((each) => each.name === 'PUBSUB_GUARANTEES');
  // In a plan, a variable that comes from a secret has an empty value.
  return parseCompressible(variable?.value || '{}', name, JSON.parse) as Partial<Topology['app']>;
}

const isPool = ({ services }: Config, name: string): boolean =>
  services[name]?.alwaysOn === true && !services[name].public;

export const runPath = (config: Config, name: string): string =>
  `projects/${config.project}/locations/${config.region}/${isPool(config, name) ? 'workerPools' : 'services'}/${name}`;

const locationFlags = ({ project, region }: Config): string => `--project=${project} --region=${region}`;

export const logCommand = (config: Config, name: string): string =>
  isPool(config, name)
    ? `gcloud logging read resource.labels.worker_pool_name=${name} --limit=50 --project=${config.project}`
    : `gcloud run services logs read ${name} --limit=50 ${locationFlags(config)}`;

/** Returns the command that sends all traffic to `revision`, or else to the latest revision. */
export function trafficCommand(config: Config, name: string, revision?: string): string {
  const command = isPool(config, name)
    ? 'beta run worker-pools update-instance-split'
    : 'run services update-traffic';
  const target = revision === undefined ? '--to-latest' : `--to-revisions=${revision}=100`;
  return `gcloud ${command} ${name} ${target} ${locationFlags(config)}`;
}
