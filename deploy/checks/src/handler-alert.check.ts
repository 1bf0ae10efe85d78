/** Evaluates the monitoring module's plan on the lines that real subscribers log. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { jsonLog } from 'pubsub-guarantees';
import { guarantees } from 'pubsub-guarantees/app';
import { byDepth, fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { startProject } from 'pubsub-guarantees-emulator';
import { deployProxy } from '../../../tests/src/backlog/proxy.ts';
import { at, text } from './facts/values.ts';
import { passesLogFilter } from './filters.ts';
import { assertCallsDescribed } from './google/described-calls.ts';
import { needsProvider } from './google/server.ts';
import { alertedSubscribers, type LogLine, planMonitoring } from './handler-alert.ts';
import type { JsonObject } from './module.ts';
import { outputOf, type Planned } from './plans.ts';
import { type Terraform, terraform } from './terraform.ts';

const MINUTE_MS = 60_000;
const CONFIG = `subscribers:
  nacked: { topic: events, later: false }
  delayed: { topic: events, later: true }
  retried: { topic: events, once: true, retry: { after: [1m, 10m, 1h] } }
  ordered: { topic: events, inOrder: true, later: false }
  inboxed: { topic: events, inbox: true, later: false }
  customers: { topic: events, once: true, retry: { after: [1m, 10m, 1h] } }
  recovered: { topic: rare, retry: { after: [1m] } }
`;
const BROKEN = byDepth(['retried'], ['delayed', 'inboxed', 'nacked', 'ordered', 'retried']);

/** Runs a good release at minute 0, and then a bad release that restarts every five minutes. */
async function logBadRelease(folder: string): Promise<readonly LogLine[]> {
  const config = join(folder, 'pubsub-guarantees.yaml');
  await writeFile(config, CONFIG);
  const project = await startProject({ config });
  const lines: LogLine[] = [];
  let minute = 0;
  const log = jsonLog((line) =>
    lines.push({ atMs: minute * MINUTE_MS, jsonPayload: JSON.parse(line) as JsonObject }),
  );
  process.env['LOCAL_STACK_VERBOSE'] = '1';
  try {
    for (const endMinute of [1, 6, 11, 15]) {
      const app = guarantees({ log });
      for (const name of BROKEN) app.subscribe(name, () => assert.ok(minute === 0, 'a bad release'));
      app.subscribe('customers', (message) => assert.ok(message.json() !== 1, 'a dead customer'));
      app.subscribe('recovered', () => assert.ok(minute > 1, 'a short outage'));
      await app.publish('events', minute, { sequenceKey: `key-${minute}`, sequence: 1 });
      if (minute === 1) await app.publish('rare', minute);
      await project.idle();
      while (minute < endMinute) {
        minute += 1;
        await project.advance('1m');
      }
      await app.close();
    }
  } finally {
    delete process.env['LOCAL_STACK_VERBOSE'];
    await project.close();
  }
  return lines;
}

function lineOf(deployment: string, event: string): JsonObject {
  let line = '';
  process.env['GUARANTEES_DEPLOYMENT'] = deployment;
  const log = jsonLog((written) => (line = written));
  delete process.env['GUARANTEES_DEPLOYMENT'];
  log.error('text', { event, consumer: 'hooks' });
  return JSON.parse(line) as JsonObject;
}

describe("the alerts on a program's log", needsProvider, () => {
  let there: Terraform;
  let resources: readonly Planned[];
  let lines: readonly LogLine[];
  const alerted = (given: readonly LogLine[], minutes: number) =>
    alertedSubscribers(
      resources.filter(({ address }) => address.startsWith('module.main.')),
      given,
      minutes * MINUTE_MS,
    );

  before(async () => {
    there = (await terraform())!;
    resources = await planMonitoring(there, {
      main: { jobs: {} },
      billing: { jobs: {}, deployment: 'billing' },
    });
    lines = await logBadRelease(there.folder);
  });
  after(() => there.close());

  test('a bad release opens an alert within 15 minutes, wherever it runs', () => {
    for (const resourceType of ['cloud_run_revision', 'cloud_run_worker_pool', 'k8s_container'])
      assert.deepEqual(
        alerted(
          lines.map((line) => ({ ...line, resourceType })),
          15,
        ),
        BROKEN,
      );
  });

  test("an outage of a proxy's endpoint opens an alert within 15 minutes", async () => {
    for (const result of ['refused', 302, 403, 503] as const)
      for (const attributes of [{}, { sequenceKey: 'a', sequence: '1' }]) {
        const logged: LogLine[] = [];
        const { publish, clock } = deployProxy({
          respond: ({ text: data }) => (data === 'before' ? 204 : result),
          log: jsonLog(
            (line): void =>
              void logged.push({ atMs: clock.monotonic(), jsonPayload: JSON.parse(line) as JsonObject }),
          ),
        });
        publish('before');
        publish('during', attributes);
        await clock.advance(15 * MINUTE_MS);
        assert.deepEqual(alerted(logged, 15), ['reader']);
      }
  });

  test('each kind of subscriber logs the success that prevents an alert', () => {
    assert.deepEqual(alerted(lines, 10), []);
  });

  test('a dead customer or a successful retry opens an alert only without the successes', () => {
    const own = lines.filter(({ jsonPayload }) => !BROKEN.includes(text(jsonPayload['consumer'])));
    assert.deepEqual(alerted(own, 20), []);
    const failures = own.filter(({ jsonPayload }) => jsonPayload['event'] !== 'subscriber_succeeded');
    assert.deepEqual(alerted(failures, 20), ['customers', 'recovered']);
  });

  test('warnings and errors without the INFO lines open no alert', () => {
    const problems = lines.filter(({ jsonPayload }) => jsonPayload['severity'] !== 'INFO');
    assert.notDeepEqual(problems, []);
    assert.deepEqual(alerted(problems, 60), []);
  });

  test("a filter that names no resource matches only its own deployment's lines", () => {
    const modulesMatching = (jsonPayload: JsonObject) =>
      resources.flatMap(({ address, values }) => {
        const filter = values['filter'] ?? at(values, 'conditions', 'condition_matched_log', 'filter');
        return filter && passesLogFilter(text(filter), { jsonPayload }) ? [address.split('.')[1]] : [];
      });
    for (const event of ['job_dead', 'order_blocked', 'work_stalled', 'subscriber_failed']) {
      const matches = ['', 'billing', 'billing-eu'].map((name) => modulesMatching(lineOf(name, event)));
      assert.deepEqual(matches, [['main'], ['billing'], []], event);
    }
  });

  test('each module keeps a metric of its own until it is destroyed', fullOnly, async () => {
    const metrics = () => [...there.apis.resources.keys()].filter((key) => key.startsWith('logging/'));
    outputOf(await there.run('root', 'apply', 'plan'));
    assert.equal(metrics().length, 2);
    outputOf(await there.run('root', 'plan', '-detailed-exitcode'));
    const created = metrics();
    const subscribers = { mail: { subscription: 'Orders_To_Mail', return_subscription: 'mail-return' } };
    await planMonitoring(there, {
      main: { subscribers },
      billing: { deployment: 'billing' },
      twin: { subscribers },
    });
    outputOf(await there.run('root', 'apply', 'plan'));
    assert.deepEqual(metrics().slice(0, -1), created);
    outputOf(await there.run('root', 'destroy', '-auto-approve'));
    assert.deepEqual(metrics(), []);
    assertCallsDescribed(there.apis.calls.filter(({ api }) => api === 'logging'));
  });
});
