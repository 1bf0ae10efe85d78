/** Assumptions about the second deployment. Its proxies call the route `/endpoint` of `service-program.ts`. */
import assert from 'node:assert/strict';
import type { Clients } from '../clients.ts';
import { OWN } from '../own-resources.ts';
import { MINUTE_MS, poll } from '../poll.ts';
import type { Assumption } from './assumption.ts';
import { readRecord } from './services.ts';

type Call = Readonly<{ path: string; audience: string; account: string }>;

const service = 'Own infrastructure';
const DELAY_SECONDS = 30;

const secondOf = ({ second }: Clients): Clients => second ?? assert.fail('The second file was not deployed.');

/** Publishes a message, and resolves to the endpoint's record of its call. */
async function deliver(
  clients: Clients,
  topic: string,
  attributes: Readonly<{ check: string; delay?: string }>,
): Promise<Call> {
  await secondOf(clients).pubsub.topic(topic).publishMessage({ attributes });
  return poll(
    `the endpoint to receive the message from ${topic}. To read the proxy's log, run again with --keep.`,
    async () => readRecord<Call>(clients, `call-${attributes.check}`),
    { limitMs: 10 * MINUTE_MS },
  );
}

async function checkRepublisher(clients: Clients): Promise<string> {
  const { project, region } = clients.config;
  // Rejects unless the republisher is a Cloud Run service.
  const address = `run/v2/projects/${project}/locations/${region}/services/republisher-second`;
  await clients.google.call('GET', address, undefined, project);
  const start = performance.now();
  await deliver(clients, OWN.topic, { check: 'delay', delay: `${DELAY_SECONDS}s` });
  const seconds = Math.ceil((performance.now() - start) / 1_000);
  const measured = `A message with a delay of ${DELAY_SECONDS} s arrived after ${seconds} s.`;
  assert.ok(seconds >= DELAY_SECONDS, measured);
  return measured;
}

async function checkToken(clients: Clients): Promise<string | undefined> {
  const { services, serviceAccount } = secondOf(clients).config;
  const url = services['refunds-in']?.url;
  assert.ok(typeof url === 'string');
  const { origin, pathname, search } = new URL(url);
  const { path, audience, account } = await deliver(clients, 'returns', { check: 'token' });
  assert.equal(path, pathname + search, `The proxy called ${path}.`);
  // A local proxy sends no token, and nothing serves the stand-in's run.app URL.
  if (clients.stack) return undefined;
  assert.ok([url, origin + pathname].includes(audience), `The token's audience was "${audience}".`);
  assert.equal(account, serviceAccount, `The token's account was "${account}".`);
  const { status } = await fetch(url, { method: 'HEAD', signal: AbortSignal.timeout(MINUTE_MS) });
  assert.ok(status === 401 || status === 403, `A request without a token got status ${status}.`);
  return `Google accepted the URL ${audience === url ? 'with' : 'without'} its query as the audience.`;
}

export const OWN_INFRASTRUCTURE: readonly Assumption[] = [
  {
    service,
    title: 'An existing subscription needs only the subscriber role',
    run: async (clients) => void (await deliver(clients, OWN.topic, { check: 'existing' })),
    cloudOnly: 'The local stack creates the subscription itself, and checks no roles.',
  },
  {
    service,
    title: 'The republisher on Cloud Run delivers a delayed message',
    run: checkRepublisher,
    cloudOnly: 'The local republisher does not run on Cloud Run.',
  },
  {
    service,
    title: "A private endpoint accepts the proxy's token for a URL with a query",
    run: checkToken,
    cloudOnly: 'A local proxy sends no token.',
  },
];
