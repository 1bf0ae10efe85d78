/**
 * Tests that each log-based alert matches the entry that the code really logs, in Cloud Logging's format, and no
 * unrelated entry.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { factsOfDryRun } from './facts/dry-run-facts.ts';
import { factsOfPlan } from './facts/plan-facts.ts';
import { at, text } from './facts/values.ts';
import { passesLogFilter } from './filters.ts';
import type { Json, JsonObject } from './module.ts';
import { needsProvider } from './google/server.ts';
import { plan, type Planned, readPlan, runPlan } from './plans.ts';
import { terraform } from './terraform.ts';

const ROOT = new URL('../../../', import.meta.url);

type Made = (...given: unknown[]) => unknown;
/** Imports a module by its path in the repository, because its workspace is not a dependency of this workspace. */
const imported = async <Exports = Record<string, Made>>(path: string): Promise<Exports> =>
  (await import(new URL(path, ROOT).href)) as Exports;

const { jsonLog } = await imported('shared/src/core/log.ts');
const { systemClock } = await imported<{ systemClock: () => object }>('shared/src/core/clock.ts');
const { reportEvents } = await imported<{ reportEvents: Made }>('shared/src/order/worker/report.ts');
const { streamSweep } = await imported<{
  streamSweep: (policy: object, visit: Made) => (handler: Made) => (context: object) => Promise<unknown>;
}>('shared/src/order/sweep/sweep.ts');

type Writing = Readonly<{
  transact: (work: (transaction: unknown) => Promise<void>) => Promise<void>;
  writeSlot: (transaction: unknown, slot: object) => void;
}>;
type World = Readonly<{
  store: Writing;
  failing: Map<string, string[]>;
  add: (text: string, slot?: object) => Promise<unknown>;
  relayOf: (options: object) => Readonly<{ sweep(context: object): Promise<unknown> }>;
}>;
const { world } = await imported<{ world: () => World }>('tests/src/outbox/world.ts');
const { encodeMessage } = await imported('shared/src/core/stored-message.ts');
type VirtualClock = Readonly<{ now(): number; advance(milliseconds: number): Promise<void> }>;
type Handle = (message: object, context: unknown) => Promise<unknown>;
type Defining = Readonly<{ retriable(name: string, step: object): object }>;
const { virtualClock, memoryInbox, memorySagas } = await imported<{
  virtualClock: () => VirtualClock;
  memoryInbox: (options: object) => object;
  memorySagas: (inbox: object, options: object) => object;
}>('shared/src/testing/index.ts');
const { contextFor } = await imported<{ contextFor: (clock: object, parts: object) => unknown }>(
  'shared/src/core/context.ts',
);
const { inbox } = await imported<{ inbox: (store: object, options: object) => (handler: unknown) => Handle }>(
  'shared/src/inbox/inbox.ts',
);
const { defineSaga, orchestrator, sweepSagas } = await imported<{
  defineSaga: (name: string, options: object) => Defining;
  orchestrator: (store: object, sagas: readonly object[], options: object) => unknown;
  sweepSagas: (store: object, ...rest: readonly object[]) => (context: unknown) => Promise<unknown>;
}>('shared/src/sagas/index.ts');
const { memoryTasks } = await imported('shared/src/tasks/memory.ts');
const { republish } = await imported('shared/src/delay/republish.ts');
const { encodeDelayed } = await imported<{ encodeDelayed: (delayed: object) => Uint8Array<ArrayBuffer> }>(
  'shared/src/tasks/task-body.ts',
);
const { authentication } = await imported('appengine/src/auth.ts');
type Room = Readonly<{
  during(work: () => Promise<unknown>): Promise<unknown>;
  take(bytes: number): boolean;
}>;
const { bytesInFlight } = await imported<{ bytesInFlight: (options: object) => Room }>(
  'shared/src/receive/bytes-in-flight.ts',
);
type Running = Readonly<{ port: number; close(): Promise<void> }>;
const { startServer } = await imported<{ startServer: (...given: object[]) => Promise<Running> }>(
  'appengine/src/server.ts',
);

const onCloudRun = (service: string): JsonObject => ({
  type: 'cloud_run_revision',
  labels: { service_name: service },
});
const onAppEngine = (service: string): JsonObject => ({ type: 'gae_app', labels: { module_id: service } });

/** Runs `write` and converts its log lines to Cloud Logging entries. */
async function entriesOf(resource: JsonObject, write: (log: unknown) => unknown): Promise<readonly Json[]> {
  const lines: string[] = [];
  await write(jsonLog?.((line: unknown) => lines.push(String(line)), { labels: { function: 'fifo' } }));
  const current = lines.filter((line) => !/"event":"(order|outbox)_halted"/.test(line));
  assert.equal(current.length, 1, lines.join('\n'));
  return lines.map((line) => {
    const { severity, ...payload } = JSON.parse(line) as JsonObject;
    return { severity: severity ?? '', resource, jsonPayload: payload };
  });
}

const ref = { consumer: 'ledger-fifo', source: 's', key: 'k' };
/** Logs a poison message under the given `onPoison` setting. */
const poison = (onPoison: 'block' | 'skip') => (log: unknown) => {
  const verdict = { attempts: 10, poisonAction: onPoison, failure: { error: new Error('no') } };
  const ended = { kind: onPoison === 'skip' ? 'skipped' : 'failed', entry: { number: 7 }, verdict };
  const events = { ended, takesOver: false, unknownStale: [], wasBlocked: false, nextTryAt: 60_000 };
  return reportEvents({ log }, ref, events);
};
/** Logs a message's fifth consecutive timeout. None of the timeouts counted as an attempt. */
const timedOut = (log: unknown) => {
  const verdict = { attempts: 0, uncounted: 5, failure: { error: new Error('late') } };
  const ended = { kind: 'failed', entry: { number: 7 }, verdict };
  return reportEvents({ log }, ref, { ended, takesOver: false, unknownStale: [] });
};
const oldGap = (log: unknown) => {
  const state = { waitingSince: 0, last: 1 };
  const streams = [{ ref, state, nowMs: 800_000 }];
  const list = async (_: string, query: { state: string }) => ({
    streams: query.state === 'waiting' ? streams : [],
  });
  const policy = { store: { list }, clock: systemClock(), gapTimeoutMs: 300_000, onGap: 'wait' };
  const never = async (): Promise<void> => assert.fail('nothing is due');
  const context = { consumer: 'ledger-fifo', log, deadline: Infinity, signal: AbortSignal.timeout(60_000) };
  return streamSweep(policy, never)(never)(context);
};

/** Runs a relay pass over one outbox row whose publish fails as `how` specifies. */
const passed = (how: string, slot?: object) => async (log: unknown) => {
  const { failing, add, relayOf } = world();
  failing.set('bad', [how]);
  await add('bad', slot);
  await relayOf({ log }).sweep({ signal: new AbortController().signal });
};
/** Runs a relay pass over an unpublished inbox row whose publish fails permanently. */
const leftBehind = async (log: unknown) => {
  const { failing, store, relayOf } = world();
  failing.set('bad', ['permanent']);
  const message = { id: 'k.w.0', data: Buffer.from('bad'), attributes: {}, publishTime: new Date(0) };
  const row = { id: 'k.w.0', group: 'k.w', topic: 'projects/p/topics/t', message: encodeMessage?.(message) };
  await store.transact(async (transaction) => store.writeSlot(transaction, { rows: [row] }));
  await relayOf({ log }).sweep({ signal: new AbortController().signal });
};

/** Logs a saga that is parked because its retriable step is rejected, or a saga whose lost timer the sweep replaces. */
const sagaLine = (what: 'parked' | 'woken') => async (log: unknown) => {
  const clock = virtualClock();
  const ports = { clock, publisher: { publish: async () => '1' } };
  const store = memoryInbox({ clock });
  const instances = memorySagas(store, { clock });
  const trip = defineSaga('trip', { version: 1 }).retriable('letter', { topic: 'letters', do: () => ({}) });
  const handle = inbox(store, ports)(orchestrator(instances, [trip], { topic: 'saga' }));
  const deliver = async (id: string, attributes: object, to?: unknown): Promise<unknown> => {
    const all = { saga: 'trip', sagaId: 't1', dedupId: id, ...attributes };
    const message = { id, data: Buffer.from('{}'), attributes: all, publishTime: new Date(clock.now()) };
    return handle(
      message,
      contextFor(clock, { consumer: 'order-sagas', ...(to !== undefined && { log: to }) }),
    );
  };
  await deliver('start', { sagaAction: 'start' });
  if (what === 'woken') {
    await clock.advance(200_000);
    await sweepSagas(instances, ports.publisher, { topic: 'saga', clock })(
      contextFor(clock, { consumer: 'order-sagas', log }),
    );
    return;
  }
  const reply = { sagaAction: 'do', sagaStep: 'letter', sagaAttempt: '1', sagaOutcome: 'refused' };
  await deliver('reply', { ...reply, sagaCode: 'NO' }, log);
};

const OIDC = { audiences: ['https://republisher.example'], serviceAccounts: ['caller@p.example'] };
const QUEUE = { 'X-AppEngine-QueueName': 'delay' };
/** Sends a task for a disallowed topic to a republisher that accepts both App Engine headers and OIDC tokens. */
const task =
  (headers: Readonly<Record<string, string>>, keys = async () => ({ certificates: {}, maxAgeMs: 0 })) =>
  async (log: unknown) => {
    const clock = virtualClock();
    const ports = {
      publisher: { publish: async () => '1' },
      deadLetters: (handler: unknown) => handler,
    };
    const { port, close } = await startServer(
      {
        authenticate: authentication?.({ appEngine: { queues: ['delay'] }, oidc: OIDC }, keys),
        republish: republish?.(
          { ...ports, queue: memoryTasks?.({ clock }) },
          { clock, log: log as object, allowedTopics: ['projects/p/topics/out'] },
        ),
        log: log as object,
      },
      { port: 0, host: '127.0.0.1' },
    );
    const message = { id: '7', data: Buffer.from('x'), attributes: {}, publishTime: new Date(0) };
    const due = { dueTimeMs: clock.now(), scheduleTimeMs: clock.now(), attempt: 0, hop: 0 };
    const body = encodeDelayed({ key: 'k', topic: 'projects/p/topics/other', ...due, message });
    try {
      await fetch(`http://127.0.0.1:${port}/republish`, { method: 'POST', headers, body });
    } finally {
      await close();
    }
  };

const filtersOf = (resources: readonly Planned[]): ReadonlyMap<string, string> =>
  new Map(
    resources
      .filter(({ type }) => type === 'google_monitoring_alert_policy')
      .map(
        ({ address, values }) =>
          [
            /\["([\w-]+)"\]$/.exec(address)?.[1] ?? /\.(\w+)(?:\[0\])?$/.exec(address)?.[1] ?? '',
            text(at(values, 'conditions', 'condition_matched_log', 'filter')),
          ] as const,
      )
      .filter(([, filter]) => filter !== ''),
  );
/** The log filters of the alerts in the recorded plan "redis", which has every optional feature enabled. */
const filters = filtersOf((await readPlan('redis')).resources);
const alertsOf = async (
  resource: JsonObject,
  write: (log: unknown) => unknown,
  of = filters,
): Promise<readonly string[]> => {
  const entries = await entriesOf(resource, write);
  return entries.flatMap((entry) =>
    [...of].filter(([, filter]) => passesLogFilter(filter, entry)).map(([name]) => name),
  );
};

const EVERYWHERE = [
  'app',
  'blocked',
  'delay-a',
  'delay-b',
  'gaps',
  'memory',
  'refused',
  'republisher_memory',
  'stalled',
  'subscribers',
  'sweep_failures',
];
test('the outbox, saga and job alerts are planned only if those features are enabled', async () => {
  assert.deepEqual(
    [...filters.keys()].toSorted(),
    [...EVERYWHERE, 'dead_jobs', 'outbox', 'parked', 'stored'].toSorted(),
  );
  const without = filtersOf((await readPlan('complete')).resources);
  assert.deepEqual([...without.keys()].toSorted(), EVERYWHERE);
});

/** Logs a request that is rejected because too many bytes are in flight. */
const full = async (log: unknown) => {
  const room = bytesInFlight({ limit: 1, clock: virtualClock(), log, capability: 'delivery' });
  await room.during(async () => {
    room.take(1);
    await room.during(async () => room.take(1));
  });
};

test('a memory_full log line raises an alert for functions and for the republisher', async () => {
  for (const service of ['orders-once', 'reminders', 'ledger-fifo', 'payments-pipe'])
    assert.deepEqual(await alertsOf(onCloudRun(service), full), ['memory']);
  assert.deepEqual(await alertsOf(onAppEngine('default'), full), ['republisher_memory']);
  assert.deepEqual(await alertsOf(onAppEngine('shop'), full), []);
});

/**
 * Returns the names of the alerts that match a log entry. The next tests build their entries from the Cloud Scheduler
 * and audit log documentation, because Google writes those entries.
 */
const passing = (entry: Json): readonly string[] =>
  [...filters].filter(([, filter]) => passesLogFilter(filter, entry)).map(([name]) => name);

test('a failed sweep job raises an alert, but a successful sweep or an unrelated job does not', () => {
  const line = (job: string, severity: string): Json => ({
    severity,
    resource: { type: 'cloud_scheduler_job', labels: { job_id: job, location: 'europe-west1' } },
    jsonPayload: { status: severity === 'ERROR' ? 'UNAVAILABLE' : '', jobName: job },
  });
  const others = ['reminders-sweep', 'ledger-fifo-sweep', 'payments-pipe-sweep', 'orders-once-sweep'];
  for (const job of [...others, 'order-sagas-sweep']) {
    assert.deepEqual(passing(line(job, 'ERROR')), ['sweep_failures']);
    assert.deepEqual(passing(line(job, 'INFO')), []);
  }
  assert.deepEqual(passing(line('nightly', 'ERROR')), []);
});

test('a dead job raises an alert, wherever its worker runs', async () => {
  const filter = filtersOf((await readPlan('redis')).resources).get('dead_jobs')!;
  const line = (event: string): Json => ({ resource: { type: 'k8s_container' }, jsonPayload: { event } });
  assert.ok(passesLogFilter(filter, line('job_dead')));
  assert.ok(!passesLogFilter(filter, line('receiver_started')));
});

test('a change of the App Engine application raises an alert', () => {
  const change = (methodName: string): Json => ({
    severity: 'NOTICE',
    resource: { type: 'gae_app', labels: { module_id: '' } },
    protoPayload: { serviceName: 'appengine.googleapis.com', methodName },
  });
  assert.deepEqual(passing(change('google.appengine.v1.Applications.UpdateApplication')), ['app']);
  assert.deepEqual(passing(change('google.appengine.v1.Versions.CreateVersion')), []);
});

test('a pause of a delay queue raises an alert, but a resume or a pause of another queue does not', () => {
  const change = (method: string, queue: string): Json => ({
    protoPayload: {
      serviceName: 'cloudtasks.googleapis.com',
      methodName: `google.cloud.tasks.${method}Queue`,
      resourceName: `projects/demo-project/locations/europe-west1/queues/${queue}`,
    },
  });
  for (const version of ['v2', 'v2beta3'])
    assert.deepEqual(passing(change(`${version}.CloudTasks.Pause`, 'delay-a')), ['delay-a']);
  assert.deepEqual(passing(change('v2.CloudTasks.Resume', 'delay-a')), []);
  assert.deepEqual(passing(change('v2.CloudTasks.Pause', 'delay-a-billing')), []);
});

test('a blocked stream raises an alert in fifo and pipeline functions', async () => {
  for (const service of ['ledger-fifo', 'payments-pipe'])
    assert.deepEqual(await alertsOf(onCloudRun(service), poison('block')), ['blocked']);
});

test('the "subscribers" alert fires for a blocked stream or parked saga in user code, not in a function', async () => {
  const ofStack = filtersOf((await readPlan('stack')).resources);
  for (const line of [poison('block'), oldGap, passed('permanent'), sagaLine('parked')]) {
    assert.deepEqual(await alertsOf({ type: 'k8s_container' }, line, ofStack), ['subscribers']);
    assert.deepEqual(await alertsOf(onCloudRun('signups-once'), line, ofStack), []);
  }
  assert.deepEqual(await alertsOf(onCloudRun('shop'), poison('skip'), ofStack), []);
});

test('a stalled stream raises an alert, in a function and in any other program', async () => {
  for (const resource of [onCloudRun('ledger-fifo'), onCloudRun('shop'), { type: 'k8s_container' }])
    assert.deepEqual(await alertsOf(resource, timedOut), ['stalled']);
});

test('a stream that waits longer than its gap timeout for a missing message raises the "gaps" alert', async () => {
  assert.deepEqual(await alertsOf(onCloudRun('ledger-fifo'), oldGap), ['gaps']);
});

test('the blocked alert ignores a skipped poison message and a function without streams', async () => {
  assert.deepEqual(await alertsOf(onCloudRun('ledger-fifo'), poison('skip')), []);
  assert.deepEqual(await alertsOf(onCloudRun('reminders'), poison('block')), []);
});

test('a permanently failed outbox row raises an alert only in functions that relay an outbox', async () => {
  for (const write of [passed('permanent', { sequenceKey: 'k' }), passed('permanent'), leftBehind]) {
    for (const service of ['ledger-fifo', 'orders-once', 'order-sagas'])
      assert.deepEqual(await alertsOf(onCloudRun(service), write), ['outbox']);
    assert.deepEqual(await alertsOf(onCloudRun('payments-pipe'), write), []);
  }
});

test('a transient outbox publish failure raises no alert', async () => {
  for (const slot of [{ sequenceKey: 'k' }, undefined])
    assert.deepEqual(await alertsOf(onCloudRun('ledger-fifo'), passed('refused', slot)), []);
});

test('a parked saga raises an alert, but a saga timer that the sweep replaced does not', async () => {
  assert.deepEqual(await alertsOf(onCloudRun('order-sagas'), sagaLine('parked')), ['parked']);
  assert.deepEqual(await alertsOf(onCloudRun('order-sagas'), sagaLine('woken')), []);
  assert.deepEqual(await alertsOf(onCloudRun('payments-pipe'), sagaLine('parked')), []);
});

const badProof = { Authorization: 'Bearer a.b.c' };
const signed = `Bearer ${Buffer.from('{"alg":"RS256","kid":"k"}').toString('base64url')}.e30.e30`;
const noKeys = async () => Promise.reject(new Error('no network'));

test('a task for a disallowed topic, or with an invalid token, raises an alert on App Engine', async () => {
  // If the plan creates the App Engine app, the republisher is its default service.
  assert.deepEqual(await alertsOf(onAppEngine('default'), task(QUEUE)), ['refused']);
  assert.deepEqual(await alertsOf(onAppEngine('default'), task(badProof)), ['refused']);
  const named = filtersOf((await readPlan('complete')).resources);
  assert.deepEqual(await alertsOf(onAppEngine('republisher'), task(QUEUE), named), ['refused']);
});

test('an anonymous request, a key fetch failure or an unrelated service raises no republisher alert', async () => {
  assert.deepEqual(await alertsOf(onAppEngine('default'), task({})), []);
  assert.deepEqual(await alertsOf(onAppEngine('default'), task({ Authorization: signed }, noKeys)), []);
  for (const resource of [onAppEngine('shop'), onCloudRun('default'), onCloudRun('republisher')])
    assert.deepEqual(await alertsOf(resource, task(QUEUE)), []);
});

const there = await terraform();
test('a republisher on Cloud Run gets the same alerts from Terraform and from the gcloud script', {
  skip: needsProvider.skip,
}, async () => {
  try {
    const file = join(there!.folder, 'examples/existing-project/main.tf');
    const example = await readFile(file, 'utf8');
    const watched = (republisher: string, outboxes: string): string => `${example}
        module "monitoring" {
          source = "../../modules/monitoring"
          project_id = var.project_id
          functions = { later = { subscription = module.later.subscription.name } }
          dead_letter_subscriptions = {}
          republisher = ${republisher}
          outboxes = ${outboxes}
        }`;
    await writeFile(file, watched('module.republisher.service', '[]'));
    const { resources } = await plan(there!, 'existing-project');
    const own = filtersOf(resources);
    assert.deepEqual([...own.keys()].toSorted(), [
      'memory',
      'refused',
      'republisher_memory',
      'stalled',
      'subscribers',
    ]);
    assert.deepEqual(await alertsOf(onCloudRun('republisher'), full, own), ['republisher_memory']);
    assert.deepEqual(await alertsOf(onCloudRun('republisher'), task(QUEUE), own), ['refused']);
    assert.deepEqual(await alertsOf(onCloudRun('republisher'), task(badProof), own), ['refused']);
    assert.deepEqual(await alertsOf(onAppEngine('republisher'), task(QUEUE), own), []);

    const given = '--project demo-project --region europe-west1 --republisher cloud-run --dry-run';
    const { stdout } = await promisify(execFile)('bash', [
      fileURLToPath(new URL('deploy/gcloud.sh', ROOT)),
      ...given.split(' '),
      '--function',
      'later:delay:reminders:reminders-due',
    ]);
    const name = 'alert pubsub-guarantees: refused tasks';
    assert.notEqual(factsOfPlan(resources).get(name), undefined);
    assert.deepEqual(factsOfDryRun(stdout).get(name), factsOfPlan(resources).get(name));

    for (const [republisher, outboxes, says] of [
      ['{}', '[]', /republisher must have either app_engine or cloud_run/],
      ['{ app_engine = "a", cloud_run = "b" }', '[]', /republisher must have either/],
      ['null', '["other"]', /Each name in outboxes must be a key of functions/],
    ] as const) {
      await writeFile(file, watched(republisher, outboxes));
      const { code, output } = await runPlan(there!, 'existing-project');
      assert.equal(code, 1, output);
      assert.match(output.replaceAll(/\s*\n[│|]?\s*/g, ' '), says);
    }
  } finally {
    await there?.close();
  }
});

test('passesLogFilter throws for unsupported filter syntax', () => {
  assert.throws(() => passesLogFilter('severity >= ERROR', {}), /not understood/);
});
