/**
 * Implements `Cloud` over Google's REST APIs or the local stack. Desk reads only one or two resources from each API, so
 * a table of URLs replaces several client libraries.
 */
import { storeUnavailable } from '../../core/errors.ts';
import { propertyOf } from '../../core/shown-value.ts';
import type { Cloud, FailingMessage, Period, Point, Resources, SeriesName } from '../core/cloud.ts';
import { idOf, notReadable, switchedOff } from '../core/deployment.ts';

/** `fetch`, with the caller's credentials where the server needs them. A body is JSON. */
export type Send = (
  url: string,
  request: Readonly<{ method: string; signal: AbortSignal; body?: string }>,
) => Promise<Response>;

type Call = readonly [method: 'GET' | 'POST', url: string, body?: object];
type Body = Readonly<Record<string, unknown>>;

const CALL_MS = 10_000;
const google = (api: string, path: string): string => `https://${api}.googleapis.com/${path}`;
const OWN_SETTINGS = encodeURIComponent('indexConfig.usesAncestorConfig=false OR ttlConfig:*');
const WITH_CONDITIONS = { options: { requestedPolicyVersion: 3 } };

const CALLS: Readonly<Record<keyof Resources, (name: string) => Call>> = {
  subscription: (name) => ['GET', google('pubsub', `v1/${name}`)],
  subscriptions: (name) => ['GET', google('pubsub', `v1/${name}/subscriptions`)],
  snapshots: (name) => ['GET', google('pubsub', `v1/${name}/snapshots`)],
  queue: (name) => ['GET', google('cloudtasks', `v2/${name}`)],
  job: (name) => ['GET', google('cloudscheduler', `v1/${name}`)],
  application: (name) => ['GET', google('appengine', `v1/${name}`)],
  version: (name) => ['GET', google('appengine', `v1/${name}?view=FULL`)],
  service: (name) => ['GET', google('run', `v2/${name}`)],
  database: (name) => ['GET', google('firestore', `v1/${name}`)],
  fields: (name) => [
    'GET',
    google('firestore', `v1/${name}/collectionGroups/-/fields?filter=${OWN_SETTINGS}`),
  ],
  alerts: (name) => ['GET', google('monitoring', `v3/${name}/alertPolicies`)],
  policy(name) {
    const path = `${name}:getIamPolicy`;
    const collection = name.split('/').at(-2);
    if (collection === 'projects')
      return ['POST', google('cloudresourcemanager', `v1/${path}`), WITH_CONDITIONS];
    if (collection === 'serviceAccounts') return ['POST', google('iam', `v1/${path}`)];
    if (collection === 'queues') return ['POST', google('cloudtasks', `v2/${path}`)];
    return ['GET', collection === 'services' ? google('run', `v2/${path}`) : google('pubsub', `v1/${path}`)];
  },
};

type Metric = Readonly<{ type: string; align: string; reduce: string; only?: string; perSecond?: number }>;
const PUBSUB = 'pubsub.googleapis.com/subscription';
const PUSHES = { type: `${PUBSUB}/push_request_count`, align: 'RATE', reduce: 'SUM' };

/** `perSecond`: how many of the metric's units make a second. https://cloud.google.com/monitoring/api/metrics_gcp */
const METRICS: Readonly<Record<SeriesName, Metric>> = {
  backlog: { type: `${PUBSUB}/num_undelivered_messages`, align: 'MEAN', reduce: 'SUM' },
  oldest: { type: `${PUBSUB}/oldest_unacked_message_age`, align: 'MAX', reduce: 'MAX' },
  acknowledged: { ...PUSHES, only: 'metric.labels.response_class = "ack"' },
  retried: { ...PUSHES, only: 'metric.labels.response_class != "ack"' },
  handling: {
    type: `${PUBSUB}/push_request_latencies`,
    align: 'DELTA',
    reduce: 'PERCENTILE_99',
    perSecond: 1e6,
  },
  lateness: {
    type: 'cloudtasks.googleapis.com/queue/task_attempt_delays',
    align: 'DELTA',
    reduce: 'PERCENTILE_95',
    perSecond: 1e3,
  },
  failedTasks: {
    type: 'cloudtasks.googleapis.com/queue/task_attempt_count',
    align: 'RATE',
    reduce: 'SUM',
    only: 'metric.labels.response_code != "ok"',
  },
};

type TimeSeries = Readonly<{
  points?: readonly { interval: { endTime: string }; value: { doubleValue?: number; int64Value?: string } }[];
}>;

export function googleCloud(send: Send): Cloud {
  return {
    read: async <Kind extends keyof Resources>(kind: Kind, name: string) =>
      (await allPages(send, CALLS[kind](encodeURI(name)), `the ${kind} of ${name}`)) as
        | Resources[Kind]
        | undefined,
    async series(series, name, period) {
      const metric = METRICS[series];
      const body = await allPages(send, ['GET', seriesUrl(metric, name, period)], `the metrics of ${name}`);
      return ((body?.['timeSeries'] ?? []) as readonly TimeSeries[])
        .flatMap(({ points = [] }) => points)
        .map(
          ({ interval, value }): Point => [
            Date.parse(interval.endTime),
            Number(value.doubleValue ?? value.int64Value ?? 0) / (metric.perSecond ?? 1),
          ],
        )
        .toSorted(([one], [other]) => one - other);
    },
  };
}

/** `control`: the control address of the local stack. */
export function localCloud(control: string): Cloud {
  const ask = (kind: string, name: string) =>
    onePage(
      fetch,
      ['GET', `${control}/deployment/${kind}?name=${encodeURIComponent(name)}`],
      `the ${kind} of ${name}`,
    );
  return {
    read: async <Kind extends keyof Resources>(kind: Kind, name: string) =>
      (await ask(kind, name)) as Resources[Kind] | undefined,
    series: async (series, name, { fromMs }) =>
      (((await ask(series, name))?.['points'] ?? []) as readonly Point[]).filter(([atMs]) => atMs >= fromMs),
    failingMessages: async (consumer) =>
      ((await ask('failures', consumer))?.['messages'] ?? []) as readonly FailingMessage[],
    async taskBodies(queue) {
      const url = `${control}/v2/${queue}/tasks?responseView=FULL&pageSize=1000`;
      const page = await onePage(fetch, ['GET', url], `the tasks of ${queue}`);
      return ((page?.['tasks'] ?? []) as readonly Task[]).map((task) =>
        Buffer.from((task.httpRequest ?? task.appEngineHttpRequest)?.body ?? '', 'base64'),
      );
    },
  };
}

type Task = Readonly<Partial<Record<'httpRequest' | 'appEngineHttpRequest', { body?: string }>>>;

function seriesUrl({ type, align, reduce, only }: Metric, name: string, period: Period): string {
  const [, project, collection, location] = name.split('/');
  const id = JSON.stringify(idOf(name));
  const resource =
    collection === 'subscriptions'
      ? `resource.labels.subscription_id = ${id}`
      : `resource.labels.queue_id = ${id} AND resource.labels.location = "${location}"`;
  const query = new URLSearchParams({
    filter: [`metric.type = "${type}"`, resource, ...(only === undefined ? [] : [only])].join(' AND '),
    'interval.startTime': new Date(period.fromMs).toISOString(),
    'interval.endTime': new Date(period.toMs).toISOString(),
    'aggregation.alignmentPeriod': `${period.stepMs / 1_000}s`,
    'aggregation.perSeriesAligner': `ALIGN_${align}`,
    'aggregation.crossSeriesReducer': `REDUCE_${reduce}`,
  });
  return google('monitoring', `v3/projects/${project}/timeSeries?${query.toString()}`);
}

/** Fetches all pages and joins their lists into one body. */
async function allPages(send: Send, call: Call, what: string): Promise<Body | undefined> {
  const [method, url] = call;
  const page = await onePage(send, call, what);
  const token = page?.['nextPageToken'];
  if (page === undefined || typeof token !== 'string' || token === '') return page;
  const next = new URL(url);
  next.searchParams.set('pageToken', token);
  const joined: Record<string, unknown> = { ...(await allPages(send, [method, next.href], what)) };
  for (const [name, list] of Object.entries(page)) {
    if (Array.isArray(list)) joined[name] = list.concat(joined[name] ?? []);
  }
  return joined;
}

/**
 * Google also returns 403 for these reasons, but they are outages, not missing permissions
 * (google/api/error_reason.proto). Each has its remedy.
 */
const SWITCHED_OFF = new Map<unknown, string>([
  ['SERVICE_DISABLED', 'Enable the API in the project that the error names.'],
  ['BILLING_DISABLED', 'Enable billing for the project that the error names.'],
  ['CONSUMER_SUSPENDED', 'Ask Google to reinstate the project that the error names.'],
]);
const OTHER_PROJECT =
  'If that is only the quota project of your credentials, get roles/serviceusage.serviceUsageConsumer on the deployment’s project instead.';

/** The `google.rpc.ErrorInfo` reasons in the `error` of a response. */
export const reasonsOf = (error: unknown): readonly unknown[] =>
  [propertyOf(error, 'details')].flat().map((detail) => propertyOf(detail, 'reason'));

async function onePage(send: Send, [method, url, body]: Call, what: string): Promise<Body | undefined> {
  const response = await send(url, {
    method,
    signal: AbortSignal.timeout(CALL_MS),
    ...(body && { body: JSON.stringify(body) }),
  });
  if (response.ok) return (await response.json()) as Body;
  const error = propertyOf(await response.json().catch(() => ({})), 'error');
  const said = propertyOf(error, 'message');
  const why = typeof said === 'string' ? said : `HTTP ${response.status}`;
  if (response.status === 404) return undefined;
  const [remedy] = reasonsOf(error).flatMap((reason) => SWITCHED_OFF.get(reason) ?? []);
  if (remedy !== undefined) throw switchedOff(`Could not read ${what}: ${why}`, `${remedy} ${OTHER_PROJECT}`);
  if (response.status === 403) throw notReadable(`No permission to read ${what}: ${why}`);
  throw response.status === 501 ? notReadable(why) : storeUnavailable(`Could not read ${what}: ${why}`);
}
