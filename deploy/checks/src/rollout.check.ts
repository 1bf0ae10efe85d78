/** Tests the releases of a running service: their order, failures, rollbacks and interruptions. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, describe, test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { type Call, failure, lastPart, listOf, objectOf, type Reply, stringOf } from './google/call.ts';
import { assertCallsDescribed } from './google/described-calls.ts';
import { googleApis, needsProvider } from './google/server.ts';
import type { JsonObject } from './module.ts';

const PROJECT = 'projects/demo-project';
const SERVICE = `run/${PROJECT}/locations/europe-west1/services/worker`;
const SECRET = `${PROJECT}/secrets/api-key`;

let intercept: ((call: Call) => Reply | undefined) | undefined;
let startError: string | undefined;
const apis = await googleApis((call) => intercept?.(call), {
  newProject: true,
  startRevision: () => startError,
});
const project = await userProject(apis.environment, {
  sleep: '#!/bin/sh\n',
  // Records the process ID of `deploy`, and runs the real Terraform.
  terraform: '#!/bin/sh\necho $PPID >"$0.pid"\nexec "$(PATH=${PATH#*:} command -v terraform)" "$@"\n',
});
after(async () => Promise.all([project.close(), apis.close()]));
afterEach(() => (intercept = startError = undefined));

/** The next release. Each test changes it. */
const release = { tag: 1, subscribers: ['billing'], env: {} };

async function deploy(
  expected: number | null,
  options: Readonly<{ yes?: true; dryRun?: true }> = { yes: true },
): Promise<string> {
  const { tag, subscribers, env } = release;
  const config = {
    project: 'demo-project',
    region: 'europe-west1',
    alerts: false,
    // The endpoint of a dead-letter subscription would count as a phase of the service's release.
    desk: false,
    subscribers: Object.fromEntries(subscribers.map((name) => [name, { topic: `to-${name}` }])),
    services: { worker: { command: 'node main.mjs', image: `images.example/shop:${tag}`, subscribers, env } },
  };
  const { code, output } = await project.deploy(JSON.stringify(config), options);
  assert.equal(code, expected, output);
  return output;
}

function addSubscriber(name: string): void {
  release.tag++;
  release.subscribers.push(name);
}

const service = (): JsonObject => apis.resources.get(SERVICE) ?? {};
const readyRevision = (): string => lastPart(stringOf(service()['latestReadyRevision']));
const shares = (): unknown[] =>
  listOf(service()['traffic']).map(({ revision, percent }) => [revision ?? 'latest', percent]);
const isPushed = (name: string): boolean =>
  'pushEndpoint' in
  objectOf(
    (apis.resources.get(`pubsub/${PROJECT}/subscriptions/${name}`) ?? assert.fail(`${name} is missing`))[
      'pushConfig'
    ],
  );
const isRevision = ({ api, body }: Call): boolean => api === 'run' && 'template' in body;

function pin(revision: string, percent: number): void {
  const traffic = [
    { type: 'TRAFFIC_TARGET_ALLOCATION_TYPE_REVISION', revision, percent },
    ...(percent === 100 ? [] : [{ type: 'TRAFFIC_TARGET_ALLOCATION_TYPE_LATEST', percent: 100 - percent }]),
  ];
  apis.resources.set(SERVICE, { ...service(), traffic, trafficStatuses: traffic });
}

/** Returns the successful steps since a call, without consecutive repeats. */
const phasesSince = (start: number): string[] =>
  apis.calls
    .slice(start)
    .flatMap((call) => {
      if (call.status !== 200) return [];
      if (isRevision(call)) return 'revision';
      if (JSON.stringify(call.body).includes('pushEndpoint')) return 'endpoint';
      return call.method === 'PUT' && call.path.includes('/subscriptions/') ? 'subscription' : [];
    })
    .filter((phase, index, all) => phase !== all[index - 1]);

function interruptAt(signal: NodeJS.Signals, matches: (call: Call) => boolean): void {
  intercept = (call) => {
    if (!matches(call)) return undefined;
    intercept = undefined;
    process.kill(Number(readFileSync(join(project.folder, 'bin/terraform.pid'), 'utf8')), signal);
    return undefined;
  };
}

async function assertFinished(): Promise<void> {
  assert.ok(release.subscribers.every(isPushed));
  assert.doesNotMatch(JSON.stringify([...apis.resources.values()]), /guarantees-pending/);
  assert.match(await deploy(0, { dryRun: true }), /No changes/);
}

describe('deploy releases a service', needsProvider, () => {
  test('a first deployment that was interrupted continues in order', async () => {
    interruptAt('SIGKILL', ({ method, path }) => method === 'PUT' && path.endsWith('/subscriptions/billing'));
    await deploy(null);
    if (!fullOnly.skip) {
      interruptAt('SIGTERM', ({ api, method }) => api === 'firestore' && method === 'POST');
      await deploy(1);
      startError = 'The container exited with 1.';
      assert.match(await deploy(1), /The new revision of worker did not start\./);
      startError = undefined;
    }
    assert.doesNotMatch(await deploy(0), /pull workers/);
    assert.deepEqual(phasesSince(0), ['subscription', 'revision', 'endpoint']);
  });

  test('a failed revision leaves the old one serving, and the rerun starts a new one', async () => {
    const [previous, start] = [readyRevision(), apis.calls.length];
    addSubscriber('mail');
    let outages = 1;
    intercept = ({ method }) =>
      method === 'PUT' && outages-- > 0 ? failure(503, 'UNAVAILABLE', 'Try later.') : undefined;
    startError = 'The container exited with 1.';
    assert.match(
      await deploy(1),
      new RegExp(`container exited with 1.*${previous} keeps serving.*logs read worker`, 's'),
    );
    assert.deepEqual([readyRevision(), isPushed('billing'), isPushed('mail')], [previous, true, false]);
    assert.match(
      readFileSync(join(project.folder, 'pubsub-guarantees.tfstate'), 'utf8'),
      /"id": "\S+\/subscriptions\/mail"/,
    );
    if (!fullOnly.skip) assert.match(await deploy(1), /starts a new revision.*container exited with 1/s);
    startError = undefined;
    assert.match(await deploy(0), new RegExp(`update-traffic worker --to-revisions=${previous}=100`));
    assert.notEqual(readyRevision(), previous);
    assert.deepEqual(phasesSince(start), ['subscription', 'revision', 'endpoint']);
    await assertFinished();
  });

  test('a split stays, and a new subscriber gets no endpoint', fullOnly, async () => {
    const old = readyRevision();
    pin(old, 90);
    addSubscriber('audit');
    assert.match(await deploy(0), /traffic is split.*cannot handle audit\./s);
    assert.deepEqual(shares(), [
      [old, 90],
      ['latest', 10],
    ]);
    assert.deepEqual(release.subscribers.map(isPushed), [true, true, false]);
  });

  test(
    'a run without new code keeps a rollback, and pushes if that revision has the subscriber',
    fullOnly,
    async () => {
      const old = readyRevision();
      pin(old, 100);
      release.env = { COLOR: 'blue' };
      assert.match(await deploy(0), /Warning: worker keeps traffic.*--to-latest/s);
      assert.deepEqual(shares(), [[old, 100]]);
      assert.ok(isPushed('audit'));
    },
  );

  test('new code ends a rollback', async () => {
    pin(readyRevision(), 100);
    release.tag++;
    assert.match(await deploy(0), /The new code takes all its traffic/);
    assert.deepEqual(shares(), [['latest', 100]]);
  });

  test('a rotated secret starts a revision, and its value is never read', fullOnly, async () => {
    const addVersion = (number: number) => {
      const name = `${SECRET}/versions/${number}`;
      apis.resources.set(`secretmanager/${name}`, { name, state: 'ENABLED' });
    };
    apis.resources.set(`serviceusage/${PROJECT}/services/secretmanager.googleapis.com`, {
      name: `${PROJECT}/services/secretmanager.googleapis.com`,
      state: 'ENABLED',
    });
    apis.resources.set(`secretmanager/${SECRET}`, { name: SECRET });
    addVersion(1);
    release.env = { KEY: { secret: 'api-key' } };
    await deploy(0);
    const previous = readyRevision();
    addVersion(2);
    assert.match(await deploy(0), /new revision for the secret versions api-key:2/);
    assert.notEqual(readyRevision(), previous);
    assert.ok(!apis.calls.some(({ path }) => path.endsWith(':access')));
    await assertFinished();
  });

  test('a permanent error is not retried, and leaves the old revision serving', fullOnly, async () => {
    const previous = readyRevision();
    release.tag++;
    intercept = (call) =>
      isRevision(call) ? failure(400, 'INVALID_ARGUMENT', 'Violates an organization policy.') : undefined;
    const output = await deploy(1);
    assert.match(output, /Violates an organization policy.*Fix the error above/s);
    assert.doesNotMatch(output, /Retrying/);
    assert.equal(readyRevision(), previous);
  });

  test("every request matches Google's discovery documents", () => assertCallsDescribed(apis.calls));

  // Terraform saves its state after SIGTERM. While it does not run, `deploy` must also survive SIGKILL.
  const interruptions: readonly (readonly [string, NodeJS.Signals, (call: Call) => boolean])[] = [
    ['topic', 'SIGKILL', ({ method, path }) => method === 'PUT' && path.includes('/topics/')],
    ['revision', 'SIGTERM', isRevision],
    ['endpoint', 'SIGTERM', ({ body }) => JSON.stringify(body).includes('pushEndpoint')],
    ['cleanup', 'SIGKILL', ({ body }) => body['updateMask'] === 'labels'],
  ];
  for (const [phase, signal, matches] of interruptions) {
    test(`the same command finishes a release after ${signal} at the ${phase}`, fullOnly, async () => {
      const start = apis.calls.length;
      addSubscriber(`after-${phase}`);
      interruptAt(signal, matches);
      await deploy(signal === 'SIGKILL' ? null : 1);
      await deploy(0);
      assert.deepEqual(phasesSince(start), ['subscription', 'revision', 'endpoint']);
      await assertFinished();
    });
  }
});
