/**
 * Rehearses a bad release. One config file runs on the local stack and is applied with Terraform. The alert, Desk's
 * settings and its grants come from Terraform, and Desk is the deployed app with its readers for Google Cloud.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test, type TestContext } from 'node:test';
import { serve } from '@hono/node-server';
import { generateKeyPair, SignJWT } from 'jose';
import { jsonLog, silent, systemClock } from 'pubsub-guarantees';
import { deliver } from 'pubsub-guarantees/receive';
import { guarantees } from 'pubsub-guarantees/app';
import { type Desk, keepDeadLetters, parseDescription } from 'pubsub-guarantees/desk';
import { sweepPlans } from 'pubsub-guarantees/internal/desk';
import { openDesk } from 'pubsub-guarantees/desk/firestore';
import { freePort } from 'pubsub-guarantees-emulator';
import { permissionsOf } from '../../../emulator/src/iam/roles.ts';
import { googleCloud } from '../../../shared/src/desk/diagnosis/rest-cloud.ts';
import { at, last, text } from '../../../deploy/checks/src/facts/values.ts';
import { needsProvider } from '../../../deploy/checks/src/google/server.ts';
import { alertedSubscribers, type LogLine } from '../../../deploy/checks/src/handler-alert.ts';
import { accountOf, environmentOf, isWorker } from '../../../deploy/checks/src/planned-functions.ts';
import { outputOf, type Planned } from '../../../deploy/checks/src/plans.ts';
import { initRoot, planStack } from '../../../deploy/checks/src/stack/root.ts';
import { terraform } from '../../../deploy/checks/src/terraform.ts';
import { startPushStack } from '../../../tests/src/app/push-stack.ts';
import { assertRequestDescribed } from '../../../tests/src/desk/discovery.ts';
import { deployedApp } from '../deployed/app.ts';
import { readConfig } from '../deployed/config.ts';
import { chromiumPath, openChromium } from './chromium.ts';

const CONFIG = `
project: demo-project
region: europe-west1
republisher: { createApp: true, service: republisher }
desk: { users: [on-call@example.com] }
subscribers:
  hooks: { topic: events, once: true, retry: { after: [6h] }, throttle: { limit: 1, per: 1m } }
services:
  worker: { command: node worker.ts, subscribers: [hooks] }
`;
const MINUTE_MS = 60_000;
/** The canary's second step has ten messages, which the throttle holds for longer than a plan's result timeout. */
const IDS = Array.from({ length: 12 }, (_, index) => `event-${index}`);

/** Returns a Desk whose calls fail unless Terraform granted them to the account of `program`. */
function withGrants(desk: Desk, resources: readonly Planned[], program: Planned, controlUrl: string): Desk {
  const { DESK_DESCRIPTION, FIRESTORE_DATABASE } = environmentOf(program);
  const grants = resources
    .map(({ values }) => values)
    .filter(({ member }) => member === `serviceAccount:${accountOf(program)}`);
  const permissionsOn = (name: string) =>
    grants
      .filter((grant) => last(grant['topic'] ?? grant['name']) === last(name))
      .flatMap(({ role }) => permissionsOf(text(role)));
  const grantOf = (wanted: string) => grants.find(({ role }) => role === wanted);
  assert.match(
    text(at(grantOf('roles/datastore.user'), 'condition', 'expression')),
    new RegExp(`/databases/${FIRESTORE_DATABASE}"`),
  );
  const queue = parseDescription(DESK_DESCRIPTION!).functions[0]!.delays!.queues[0]!;
  const mayListTasks = ['list', 'fullView'].every((verb) =>
    permissionsOn(queue).includes(`cloudtasks.tasks.${verb}`),
  );
  return {
    ...desk,
    // Other reads, such as metrics and the doctor's settings, are denied: the rehearsal must not depend on them.
    cloud: googleCloud(async (url, request) => {
      const { pathname, search, searchParams: query } = new URL(url);
      if (pathname !== `/v2/${queue}/tasks` || !mayListTasks) return Response.json({}, { status: 403 });
      const route = { api: 'cloudtasks', version: 'v2', path: `${queue}/tasks` };
      assertRequestDescribed({ ...route, method: request.method, query });
      return fetch(controlUrl + pathname + search, request);
    }),
    publisher: {
      async publish(message) {
        assert.ok(
          permissionsOn(message.topic).includes('pubsub.topics.publish'),
          `No grant on ${message.topic}.`,
        );
        return desk.publisher.publish(message);
      },
    },
  };
}

/** Serves the pages, and opens a browser that is signed in as if through Identity-Aware Proxy. */
async function signIn(t: TestContext, desk: Desk, service: Planned) {
  const config = readConfig({ ...environmentOf(service), DESK_HOSTS: '127.0.0.1' });
  const [{ publicKey, privateKey }, port] = await Promise.all([generateKeyPair('ES256'), freePort()]);
  const { fetch } = deployedApp(desk, config, () => publicKey);
  const server = serve({ fetch, port, hostname: '127.0.0.1', overrideGlobalObjects: false });
  t.after(() => void server.close());
  await once(server, 'listening');
  const browser = await openChromium(chromiumPath()!);
  t.after(() => browser.close());
  const claims = { iss: 'https://cloud.google.com/iap', aud: config.audience, email: 'on-call@example.com' };
  const token = await new SignJWT(claims)
    .setProtectedHeader({ alg: 'ES256' })
    .setIssuedAt()
    .setExpirationTime('10m')
    .sign(privateKey);
  const page = await browser.newPage({
    baseURL: `http://127.0.0.1:${port}`,
    extraHTTPHeaders: { 'x-goog-iap-jwt-assertion': token },
  });
  page.setDefaultTimeout(60_000);
  return page;
}

/** Passes the dead letters to Desk's worker, as its push subscription would. */
async function storeDeadLetters(worker: Desk, controlUrl: string): Promise<void> {
  const source = worker.description.functions[0]!.deadLetterSubscription!;
  const response = await fetch(`${controlUrl}/v1/${source}:pull`, {
    method: 'POST',
    body: '{"maxMessages":100}',
  });
  const { receivedMessages } = await response.json();
  assert.equal(receivedMessages.length, IDS.length);
  for (const { message } of receivedMessages) {
    const { messageId: id, data, attributes, publishTime } = message;
    const letter = { id, attributes, data: Buffer.from(data, 'base64'), publishTime: new Date(publishTime) };
    const options = {
      consumer: 'hooks',
      source,
      handlerTimeout: '60s',
      clock: worker.clock,
      log: silent,
    } as const;
    assert.equal((await deliver(keepDeadLetters(worker), letter, options)).kind, 'ack');
  }
}

test('an operator is alerted to a bad release, finds its error and retries its dead letters', {
  skip: needsProvider.skip || (chromiumPath() === undefined && 'no Chromium is on this machine'),
}, async (t) => {
  const project = (await terraform({ newProject: true }))!;
  t.after(() => project.close());
  outputOf(await initRoot(project));
  const { resources } = await planStack(project, CONFIG, 'apply');

  // The test pulls the dead letters, and passes them to a worker with the deployed grants.
  const stack = await startPushStack(CONFIG.replace(/^desk: .*/m, 'desk: false'), await freePort());
  stack.become('service');
  const { clock, addresses, environment } = stack.current();
  clock.freeze();
  await fetch(`${addresses.control}/deployment/sweep:pause`, { method: 'POST' });
  // Locally, the lines that the alert counts are written only on request.
  process.env['LOCAL_STACK_VERBOSE'] = '1';
  const lines: LogLine[] = [];
  const app = guarantees({
    log: jsonLog((line) => lines.push({ atMs: clock.now(), jsonPayload: JSON.parse(line) })),
  });
  delete process.env['LOCAL_STACK_VERBOSE'];
  const desk = openDesk(
    parseDescription(await (await fetch(`${addresses.control}/guarantees.json`)).text()),
    {
      // With a prefix of its own, the local stack's unrestricted Desk cannot run the plan.
      environment: { ...environment, COLLECTION_PREFIX: 'deployed' },
      clock: { ...systemClock(), now: clock.now },
    },
  );
  t.after(async () => {
    await Promise.all([app.close(), desk.close()]);
    await stack.close();
  });
  const pages = resources.find((resource) => environmentOf(resource)['DESK_MODE'] === 'operate')!;
  const worker = withGrants(desk, resources, resources.find(isWorker)!, addresses.control);
  const page = await signIn(t, withGrants(desk, resources, pages, addresses.control), pages);
  const main = page.getByRole('main');
  const follow = (name: RegExp) => main.getByRole('link', { name }).first().click();

  let isBroken = false;
  const handled: string[] = [];
  app.subscribe('hooks', (message) => {
    if (isBroken) throw new TypeError('signPayload is not a function');
    handled.push(message.json());
  });

  await t.test("the alert's condition is met within 15 minutes of the release", async () => {
    await app.publish('events', 'healthy');
    await clock.advance(MINUTE_MS);
    assert.deepEqual(handled.splice(0), ['healthy']);
    assert.deepEqual(alertedSubscribers(resources, lines, clock.now() + 15 * MINUTE_MS), []);
    isBroken = true;
    for (const id of IDS) await app.publish('events', id, { dedupId: id });
    await clock.advance(15 * MINUTE_MS);
    assert.deepEqual(alertedSubscribers(resources, lines, clock.now()), ['hooks']);
  });

  await t.test('the overview leads to Look up, which shows the error and links to its log line', async () => {
    await page.goto('/');
    assert.match(await main.innerText(), /subscriber in service worker\s+retry after 6h; throttle 1 per 1m/);
    await follow(/hooks: 12 messages are failing/);
    await main.getByText(/failed once, and will be retried at .* TypeError: signPayload is not/).waitFor();
    const logsUrl = decodeURIComponent(
      (await main.getByRole('link', { name: 'Open the logs' }).getAttribute('href'))!,
    );
    const linked = lines.filter(({ jsonPayload }) =>
      logsUrl.includes(`jsonPayload.dedupId="${text(jsonPayload['dedupId'])}"`),
    );
    assert.match(JSON.stringify(linked), /signPayload/);
  });

  await t.test('after the fix, "Retry all" clears the dead letters at the rate of the throttle', async () => {
    await clock.advance(7 * 60 * MINUTE_MS);
    await storeDeadLetters(worker, addresses.control);
    isBroken = false;
    await page.goto('/');
    await follow(/12 dead letters need a decision/);
    await follow(/^Choose a group/);
    await follow(/RETRIES_EXHAUSTED/);
    await follow(/^Retry all/);
    await main.getByRole('button', { name: 'Preview' }).click();
    await main.getByLabel(/^Reason/).fill('Rolled back.');
    await main.getByRole('button', { name: 'Apply this plan' }).click();
    await main
      .getByRole('definition')
      .getByText(/^running/)
      .waitFor();
    // The clock moves only between sweeps, so a slow machine cannot cause a timeout.
    const sweep = () => sweepPlans(worker, { deadline: worker.clock.monotonic() + 500, signal: t.signal });
    let minutes = 0;
    for (; minutes < 120 && (await sweep()).due > 0; minutes += 1) await clock.advance(MINUTE_MS);
    await page.reload();
    assert.match(await main.innerText(), /State\s+done/);
    assert.deepEqual(handled.toSorted(), IDS.toSorted());
    assert.ok(minutes >= IDS.length - 1);
    const response = await page.request.get('/desk/api/v1/dead-letters/list');
    assert.deepEqual((await response.json()).deadLetters, []);
  });
});
