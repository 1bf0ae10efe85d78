/**
 * Tests SIGTERM with requests in flight, as when a platform removes an instance. The process finishes as many requests
 * as it can. It releases the claims and leases of the rest, so that another instance can run them immediately.
 */
import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { until } from 'pubsub-guarantees-emulator';
import { DEPLOYABLES } from './deployables.ts';
import { type Gate, gate } from './gate.ts';
import { inFlight } from './in-flight.ts';
import { push, type Servers, startServers } from './local-servers.ts';
import { deployedFiles, writePackage } from './package.ts';
import { type Started, started } from './start-packaged.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url)).replace(/\/$/, '');
const AT_ONCE = 5;
/**
 * The exit codes after SIGTERM. A process exits with 0 if it shuts down in time. After eight seconds it gives up and
 * exits with 1, before the platform's ten-second limit.
 */
const IN_TIME = 0;
const TOO_LATE = 1;

let servers: Servers;
/** The output folder is inside the repository, so that imports resolve to the locked versions. */
let out: string;

before(async () => {
  servers = await startServers();
  await mkdir(join(ROOT, 'packaging/dist'), { recursive: true });
  out = await mkdtemp(join(ROOT, 'packaging/dist/stopping-'));
  for (const deployable of DEPLOYABLES) {
    await writePackage(await deployedFiles(ROOT, deployable), deployable.name, out);
  }
});
after(async () => {
  await rm(out, { recursive: true, force: true });
  await servers.close();
});

const PUBSUB = 'PUBSUB_EMULATOR_HOST';
type Target = 'dedup' | 'delay' | 'fifo' | 'pipeline' | 'republisher';

/** `pubsub` overrides the address of the Pub/Sub emulator. */
const run = async (target: Target, pubsub?: string, nodeOptions: readonly string[] = []): Promise<Started> =>
  started({
    nodeOptions,
    folder: join(out, target === 'republisher' ? 'republisher' : 'functions'),
    env: { ...servers.env, CHECK_WINDOWS: 'off', ...(pubsub !== undefined && { [PUBSUB]: pubsub }) },
    ...(target !== 'republisher' && { target }),
  });

let streams = 0;
type Sent = Readonly<{ path: string; body: string; headers?: Readonly<Record<string, string>> }>;

/** Each delivery has its own key, so that no delivery waits for another. */
function delivery(target: Target): Sent {
  streams += 1;
  const id = `stopped-${target}-${streams}`;
  if (target === 'republisher') {
    // The body is not a valid task, so the republisher publishes it as a dead letter.
    return { path: '/republish', body: `{${id}`, headers: { 'X-AppEngine-QueueName': 'delay-queue' } };
  }
  const ordered = target === 'fifo' || target === 'pipeline';
  return { path: '/', body: push(id, ordered ? { sequence: '1', sequenceKey: id } : {}) };
}

const isDone = (status: number): boolean => status === 204 || status === 200;

/**
 * A Node option that makes timers six times longer after SIGTERM. On App Engine, the republisher waits only one second
 * for its requests, which is too short on a busy test machine.
 */
const SLOW_SHUTDOWN = `--import=data:text/javascript,${encodeURIComponent(`
  const start = setTimeout;
  process.once('SIGTERM', () => (globalThis.setTimeout = (run, ms, ...args) => start(run, ms * 6, ...args)));
`)}`;

describe('a process finishes its requests in flight after SIGTERM', () => {
  const targets: readonly Target[] = ['dedup', 'delay', 'fifo', 'pipeline', 'republisher'];
  for (const target of targets) {
    test(`${target} finishes its requests in flight before it exits on SIGTERM`, async (t) => {
      const held: Gate = await gate(servers.env[PUBSUB] ?? '');
      t.after(held.close);
      const process = await run(target, held.address, target === 'republisher' ? [SLOW_SHUTDOWN] : []);
      t.after(process.close);
      const answers = await Promise.all(
        Array.from({ length: AT_ONCE }, async () => {
          const { path, body, headers } = delivery(target);
          return inFlight(`${process.url}${path}`, body, headers);
        }),
      );
      const end = process.signal('SIGTERM');
      held.open();
      const statuses = await Promise.all(answers.map(async ({ answer }) => (await answer).status));
      assert.ok(statuses.every(isDone), String(statuses));
      assert.equal((await end).code, IN_TIME);
    });
  }
});

describe('a function releases the deliveries that it cannot finish after SIGTERM', {
  concurrency: true,
}, () => {
  for (const target of ['dedup', 'fifo', 'pipeline'] as const) {
    test(`${target} releases unfinished deliveries on SIGTERM, so another instance runs them at once`, async (t) => {
      const held = await gate(servers.env[PUBSUB] ?? '');
      t.after(held.close);
      const first = await run(target, held.address);
      t.after(first.close);
      const sent = Array.from({ length: AT_ONCE }, () => delivery(target));
      const answers = await Promise.all(
        sent.map(async ({ path, body }) => inFlight(`${first.url}${path}`, body)),
      );
      const { code, written } = await first.signal('SIGTERM');
      const statuses = await Promise.all(answers.map(async ({ answer }) => (await answer).status));
      assert.deepEqual([code, statuses], [IN_TIME, Array.from({ length: AT_ONCE }, () => 503)], written);

      const second = await run(target);
      t.after(second.close);
      const again = await Promise.all(
        sent.map(async ({ path, body }) => (await second.post(path, body)).status),
      );
      assert.deepEqual(
        again,
        Array.from({ length: AT_ONCE }, () => 204),
      );
    });

    test(`${target} exits in time on SIGTERM if Firestore is silent`, async (t) => {
      const held = await gate(servers.env['FIRESTORE_EMULATOR_HOST'] ?? '');
      t.after(held.close);
      const env = { ...servers.env, CHECK_WINDOWS: 'off', FIRESTORE_EMULATOR_HOST: held.address };
      const process = await started({ folder: join(out, 'functions'), env, target });
      t.after(process.close);
      const { answer } = await inFlight(process.url, delivery(target).body);
      const { code, written } = await process.signal('SIGTERM');
      assert.deepEqual([code, (await answer).status], [IN_TIME, 503], written);
    });
  }
});

describe('a function exits after an unhandled error outside of a request', () => {
  /** Makes a function process run the JavaScript in `bug` while a delivery is waiting for its publish to finish. */
  async function during(t: TestContext, bug: string) {
    const held = await gate(servers.env[PUBSUB] ?? '');
    t.after(held.close);
    const planted = `--import=data:text/javascript,process.on('SIGUSR2', () => { ${bug} })`;
    const process = await run('dedup', held.address, [planted]);
    t.after(process.close);
    const { answer } = await inFlight(process.url, delivery('dedup').body);
    const end = process.signal('SIGUSR2');
    const isClosed = (): Promise<boolean> =>
      process.post('/', '', { connection: 'close' }).then(
        () => false,
        () => true,
      );
    await until(isClosed, 'the instance takes no more requests');
    held.open();
    return { answer, ...(await end) };
  }

  test('an unhandled rejection is logged, and the instance exits after its deliveries finish', async (t) => {
    const { answer, code, written } = await during(t, "Promise.reject(new Error('forgotten'))");
    assert.deepEqual([(await answer).status, code], [204, 1]);
    assert.match(written, /"event":"unhandled_rejection".*"stack_trace":"Error: forgotten/);
  });

  test('a function finishes its deliveries after an unhandled rejection with an unprintable value', async (t) => {
    const { answer, code } = await during(t, 'Promise.reject(Object.create(null))');
    assert.deepEqual([(await answer).status, code], [204, 1]);
  });

  test('an uncaught exception is logged, and the instance exits without acknowledging', async (t) => {
    const { answer, code, written } = await during(t, "throw new Error('broken')");
    await assert.rejects(answer);
    assert.notEqual(code, 0);
    assert.match(written, /Error: broken/);
  });
});

test('the republisher returns 503 for a task that it cannot finish after SIGTERM', async (t) => {
  const held = await gate(servers.env[PUBSUB] ?? '');
  t.after(held.close);
  const process = await run('republisher', held.address);
  t.after(process.close);
  const { path, body, headers } = delivery('republisher');
  const { answer } = await inFlight(`${process.url}${path}`, body, headers);
  // The publish never finishes, so the process exits by itself at its shutdown limit.
  assert.equal((await process.signal('SIGTERM')).code, TOO_LATE);
  assert.equal((await answer).status, 503);
});

test('an idle process exits cleanly on SIGTERM', async (t) => {
  for (const target of ['dedup', 'republisher'] as const) {
    const process = await run(target);
    t.after(process.close);
    assert.equal((await process.signal('SIGTERM')).code, IN_TIME);
  }
});

test('an idle keep-alive connection does not delay the shutdown', async (t) => {
  const process = await run('dedup');
  t.after(process.close);
  const { path, body } = delivery('dedup');
  assert.equal((await process.post(path, body)).status, 204);
  assert.equal((await process.signal('SIGTERM')).code, IN_TIME);
});
