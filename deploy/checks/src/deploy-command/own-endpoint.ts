/** A user's private Cloud Run service and its push subscription. The URL has the token "hush" in its path and query. */
import { withoutStores } from '../../../../shared/src/cli/deploy-doctor.ts';
import { parseDescription } from '../../../../shared/src/desk/core/description.ts';
import { diagnose } from '../../../../shared/src/desk/diagnosis/doctor.ts';
import { googleCloud } from '../../../../shared/src/desk/diagnosis/rest-cloud.ts';
import { stringOf } from '../google/call.ts';
import type { googleApis } from '../google/server.ts';
import type { JsonObject } from '../module.ts';

type Apis = Awaited<ReturnType<typeof googleApis>>;

export const P = 'projects/demo-project';
export const SERVICE: string = `${P}/locations/europe-west1/services/billing`;
export const SUBSCRIPTION: string = `${P}/subscriptions/billing`;
export const HASHED_ORIGIN = 'https://billing-x7k2m4qabc-ew.a.run.app';
export const ACCOUNT = 'billing-in-run@demo-project.iam.gserviceaccount.com';
export const GRANT: string = `gcloud run services add-iam-policy-binding billing --project=demo-project --region=europe-west1 --role=roles/run.invoker --member=serviceAccount:${ACCOUNT}`;

export const invokers = (member: string, role = 'roles/run.invoker'): JsonObject => ({
  bindings: [{ role, members: [member] }],
});

export function addEndpoint(
  { resources }: Apis,
  service: JsonObject = {},
  pushConfig: JsonObject = {},
): Readonly<Record<'projectNumber' | 'origin' | 'url', string>> {
  const projectNumber = stringOf(resources.get(`cloudresourcemanager/${P}`)?.['projectNumber']);
  const origin = `https://billing-${projectNumber}.europe-west1.run.app`;
  const [url, topic] = [`${origin}/hush?token=hush`, `${P}/topics/orders`];
  resources.set(`run/${SERVICE}`, {
    name: SERVICE,
    uri: HASHED_ORIGIN,
    urls: [origin, HASHED_ORIGIN],
    ingress: 'INGRESS_TRAFFIC_ALL',
    ...service,
  });
  resources.set(`pubsub/${topic}`, { name: topic });
  resources.set(`pubsub/${SUBSCRIPTION}`, {
    name: SUBSCRIPTION,
    topic,
    ackDeadlineSeconds: 10,
    pushConfig: {
      pushEndpoint: url,
      oidcToken: { serviceAccountEmail: 'old@example.com', audience: url },
      ...pushConfig,
    },
  });
  return { projectNumber, origin, url };
}

/** Runs the doctor, and returns a line for each finding about an endpoint. */
export async function checkEndpoint({ environment }: Apis, description: string): Promise<string> {
  const { origin } = new URL(environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT'] ?? '');
  const cloud = googleCloud(async (url, request) => {
    const { hostname, pathname, search } = new URL(url);
    const headers = { 'content-type': 'application/json' };
    return fetch(`${origin}/${hostname.split('.')[0]}${pathname}${search}`, { ...request, headers });
  });
  const { findings } = await diagnose(withoutStores(parseDescription(description), cloud));
  return findings
    .filter(({ check }) => check.startsWith('endpoint.'))
    .map(({ status, check, text, remedy = '' }) => `${status} ${check} ${text} ${remedy}\n`)
    .join('');
}
