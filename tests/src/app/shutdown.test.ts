/** Shuts down real processes that have ordered, batched and delayed work, and checks that no message is lost. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { hasEnded, NODE, startProgram } from '../support/child-processes.ts';
import { open, stackState, startSuite } from './suite.ts';

// A lease that a clock move ends uses a delivery attempt, as in Pub/Sub.
process.env['TEST_COUNT_ALL_ATTEMPTS'] = '1';

const WORKER = [...NODE, join(import.meta.dirname, 'shutdown-program.ts')];
const UNSHARE = ['--pid', '--fork', '--mount-proc', '--kill-child'];
const STEPS = 100;

const { dev } = await startSuite(`
subscribers:
  ordered: { topic: ordered, inOrder: true }
  batched: { topic: batched }
  delayed: { topic: delayed, once: true, later: true }
`);

async function failCalls(service: string, methods: readonly string[]): Promise<void> {
  const action = { type: 'fail', code: 'UNAVAILABLE' };
  const body = JSON.stringify({ rules: methods.map((method) => ({ service, method, share: 1, action })) });
  const response = await fetch(`${dev.environment['LOCAL_STACK_CONTROL']}/faults`, { method: 'POST', body });
  assert.ok(response.ok, await response.text());
}

function startWorker(t: TestContext, isFirstProcess: boolean) {
  const program = startProgram(isFirstProcess ? ['unshare', ...UNSHARE, ...WORKER] : WORKER);
  const { child } = program;
  t.after(() => child.kill('SIGKILL'));
  const children = `/proc/${child.pid}/task/${child.pid}/children`;
  return {
    ...program,
    bodies: (verb: string) =>
      program.lines().flatMap((line) => (line.startsWith(`${verb} `) ? line.slice(verb.length + 1) : [])),
    kill: (signal: NodeJS.Signals) =>
      isFirstProcess
        ? process.kill(Number.parseInt(readFileSync(children, 'utf8')), signal)
        : child.kill(signal),
  };
}

type Scenario = Readonly<{
  signal: NodeJS.Signals;
  outage?: Parameters<typeof failCalls>;
  isFirstProcess?: boolean;
  /** The exit code or signal. */
  end: number | string;
}>;

async function shutDown(
  t: TestContext,
  key: string,
  { signal, outage, isFirstProcess = false, end }: Scenario,
) {
  const app = open(t);
  const steps = Array.from({ length: STEPS }, (_, index) => `${key} step ${index + 1}`);
  const publishStep = (body: string, index: number) =>
    app.publish('ordered', body, { sequenceKey: key, sequence: index + 1 });
  const batched = [1, 2, 3].map((number) => `${key} batched ${number}`);
  const others = [...batched, `${key} later`, `${key} stuck`];
  await Promise.all(batched.map((body) => app.publish('batched', body)));
  await app.publish('delayed', `${key} later`, { delay: '10m' });
  await app.publish('delayed', `${key} stuck`);
  await Promise.all(steps.map(publishStep));

  const program = startWorker(t, isFirstProcess);
  const describe = (): string => JSON.stringify({ stdout: program.lines(), stderr: program.stderr() });
  const started = (kind: string): number =>
    program.bodies('start').filter((body) => body.startsWith(`${key} ${kind}`)).length;
  await until(() => started('step') >= 2 && started('batched') === 2 && started('stuck') === 1, describe);
  if (outage !== undefined) await failCalls(...outage);
  const signalledMs = performance.now();
  program.kill(signal);
  // The partly filled batch runs as soon as the shutdown begins.
  await until(() => started('batched') === 3, describe);
  const stepsAtShutdown = started('step');
  await until(() => hasEnded(program.child) || program.lines().includes('closed'), describe);
  t.diagnostic(`${key}: ended ${((performance.now() - signalledMs) / 1_000).toFixed(1)} s after ${signal}`);
  assert.equal(await program.ended, end, describe());
  assert.equal(started('step'), stepsAtShutdown, 'an ordered handler started during the shutdown');

  await failCalls('pubsub', []);
  await dev.advance('15m');
  const done = program.bodies('done');
  for (const name of ['ordered', 'batched', 'delayed'])
    app.subscribe(name, (message) => done.push(message.json<string>()));
  let polls = 0;
  const isComplete = async (): Promise<boolean> => {
    // A message that was nacked, or whose lease expired, is redelivered after the subscription's backoff.
    if ((polls += 1) % 20 === 0) await dev.advance('1m');
    // A dead letter stays in a backlog, so it counts as unacked.
    return [...steps, ...others].every((body) => done.includes(body)) && (await stackState()).unacked === 0;
  };
  await until(isComplete, () => done.join(', '), 50);
  assert.deepEqual([...new Set(done.filter((body) => body.startsWith(`${key} step`)))], steps);
}

const FIRESTORE_DOWN = ['firestore', ['Commit', 'BatchGetDocuments', 'RunQuery']] as const;
const PUBSUB_DOWN = ['pubsub', ['Publish', 'Acknowledge', 'ModifyAckDeadline']] as const;

test('SIGTERM ends the process without losing a message', (t) =>
  shutDown(t, 'healthy', { signal: 'SIGTERM', end: 'SIGTERM' }));

test('SIGTERM ends the process while Firestore is down', (t) =>
  shutDown(t, 'firestore-down', { signal: 'SIGTERM', outage: [...FIRESTORE_DOWN], end: 'SIGTERM' }));

test('SIGTERM ends the process while Pub/Sub is down', (t) =>
  shutDown(t, 'pubsub-down', { signal: 'SIGTERM', outage: [...PUBSUB_DOWN], end: 'SIGTERM' }));

test('close() resolves while Firestore is down', (t) =>
  shutDown(t, 'close-firestore-down', { signal: 'SIGUSR2', outage: [...FIRESTORE_DOWN], end: 0 }));

test('close() resolves while Pub/Sub is down', (t) =>
  shutDown(t, 'close-pubsub-down', { signal: 'SIGUSR2', outage: [...PUBSUB_DOWN], end: 0 }));

const skip =
  spawnSync('unshare', [...UNSHARE, 'true']).status !== 0 && 'unshare cannot create a PID namespace';

test('SIGTERM ends a process that runs as PID 1 in a container', { skip }, (t) =>
  shutDown(t, 'first-process', { signal: 'SIGTERM', isFirstProcess: true, end: 143 }),
);

test('a listener that exits during the drain causes a warning about the running handlers', async (t) => {
  const worker = startProgram([...WORKER, 'telemetry']);
  t.after(() => worker.child.kill('SIGKILL'));
  await open(t).publish('delayed', 'traced stuck');
  await until(() => worker.lines().includes('start traced stuck'), worker.stderr);
  worker.child.kill('SIGTERM');
  assert.equal(await worker.ended, 0);
  assert.match(
    worker.lines().join('\n') + worker.stderr(),
    /exited before its running messages were acknowledged/,
  );
});
