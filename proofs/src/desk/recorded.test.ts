/**
 * The doctor over HTTP against answers that the tests of Google's Config Connector recorded. Each case replaces one
 * answer of the hand-written deployment. Decision 0122 says how far each kind of recording can be trusted.
 *
 * `RECORDED_ANSWERS` is the folder of that Go module, in the version that `.ci/run` downloads.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { parse } from 'yaml';
import type { Cloud } from '../../../shared/src/desk/core/cloud.ts';
import { diagnose } from '../../../shared/src/desk/diagnosis/doctor.ts';
import { googleCloud } from '../../../shared/src/desk/diagnosis/rest-cloud.ts';
import { deploymentAfter } from './google-answers.ts';

type Recording = Readonly<{
  method: string;
  url: string;
  status: number;
  body: string;
  origin: 'Google, in cassettes' | 'Google, in logs' | 'Google or its mock';
}>;
type Case = Readonly<{
  /** A file, and the place of the exchange in it. */
  from: readonly [file: string, index: number];
  /** The resource of our deployment that takes the place of the recorded one. */
  as: string;
  renamed?: readonly (readonly [recorded: string | RegExp, ours: string])[];
  /** By check: its worst finding. */
  gives: Readonly<Record<string, RegExp>>;
}>;

const folder = process.env['RECORDED_ANSWERS'] ?? '';
const skip = folder === '' && 'RECORDED_ANSWERS is not set';

const JOB = 'cloudscheduler/v1beta1/cloudschedulerjob/cloudschedulerjob/_vcr_cassettes/nontf.yaml';
const SERVICE = 'run/v1beta1/runservice/runservicebasic/_vcr_cassettes/tf.yaml';
const ALERT = 'monitoring/v1beta1/monitoringalertpolicy/monitoringalertpolicy/_vcr_cassettes/tf.yaml';
const NEW_PROJECT = 'eventarc/v1beta1/eventarctrigger/_vcr_cassettes/tf.yaml';
const OLD_PROJECT = 'cloudbuild/v1alpha1/cloudbuildconnection/cloudbuildconnection-maximal/_http.log';
const TOPIC = 'dataplex/v1alpha1/dataplexmetadatafeed/dataplexmetadatafeed-maximal/_http.log';
const ACCOUNT = 'notebooks/v1alpha1/notebookinstancev2/notebookinstancev2-full/_http.log';
const PULL =
  'bigquerydatatransfer/v1beta1/bigquerydatatransferconfig/bigquerydatatransferconfig-scheduledqueryv2/_http.log';
const PUSH = 'pubsub/v1beta1/pubsubsubscription/pubsubsubscription-push/_http_old_controller.log';
const NATIVE = 'firestore/v1beta1/firestoredatabase/firestoredatabase-minimal/_http.log';
const DATASTORE = 'firestore/v1beta1/firestoreindex/_http.log';
const APP = 'appengine/v1alpha1/appengineservicesplittraffic/appengineservicesplittrafficbasic/_http.log';
const QUEUE = 'cloudtasks/v1alpha1/tasksqueue/tasksqueue-minimal/_http.log';
const REFUSAL = 'tags/v1beta1/tagstagkey/tagkeyacquire/_http.log';
/** These logs show a real project where the log of the mock beside them does not. The others could be the mock's. */
const OF_REAL_PROJECTS = [OLD_PROJECT, TOPIC, ACCOUNT, APP, REFUSAL];

const P = 'projects/shop';
const L = `${P}/locations/us-west1`;
const SOURCE = `${P}/subscriptions/orders-sub`;
const DATABASE = `${P}/databases/(default)`;
const email = (id: string): string => `${id}@shop.iam.gserviceaccount.com`;
const OUR_TOPIC = [/topics\/[^"]+/g, 'topics/orders'] as const;
const OUR_PUSH = [
  [/gsa-[^"]+/g, email('push')],
  [/https:[^"]+\/push(?=")/g, 'https://orders.example.com'],
] as const;
const WATCHING_OURS = ['gce_instance', 'orders-sub'] as const;

const CASES: readonly Case[] = [
  { from: [JOB, 14], as: `${L}/jobs/orders-sweep`, gives: { 'sweep.running': /^skipped .*not run yet/ } },
  { from: [JOB, 0], as: `${L}/jobs/orders-sweep`, gives: { 'sweep.running': /^fail .*does not exist/ } },
  {
    from: [SERVICE, 8],
    as: `${L}/services/orders`,
    gives: { 'function.serving': /^ok/, 'iam.callers': /^ok/, 'function.variables': /^fail .*differs/ },
  },
  { from: [SERVICE, 0], as: `${L}/services/orders`, gives: { 'function.serving': /^fail .*does not exist/ } },
  { from: [ALERT, 10], as: P, gives: { alerts: /^warn No alert/ } },
  { from: [ALERT, 10], as: P, renamed: [WATCHING_OURS], gives: { alerts: /^ok/ } },
  // The policy has been disabled.
  { from: [ALERT, 14], as: P, renamed: [WATCHING_OURS], gives: { alerts: /^warn No alert/ } },
  { from: [NEW_PROJECT, 11], as: P, gives: { 'iam.store': /^fail No role/, 'iam.callers': /^ok/ } },
  {
    from: [OLD_PROJECT, 3],
    as: P,
    renamed: [
      [/overseer-kcc-tester@[^"]+/g, email('run')],
      [/[^:]+@appspot[^"]+/g, email('republisher')],
    ],
    gives: { 'iam.store': /^ok/, 'iam.callers': /^ok/ },
  },
  { from: [TOPIC, 3], as: `${P}/topics/out`, gives: { 'iam.publish': /^fail No role .*publish to out/ } },
  {
    from: [TOPIC, 5],
    as: `${P}/topics/out`,
    renamed: [[/service-[^"]+/g, email('run')]],
    gives: { 'iam.publish': /^ok/ },
  },
  {
    from: [ACCOUNT, 26],
    as: `${P}/serviceAccounts/${email('push')}`,
    renamed: [[/[^:]+-compute@[^"]+/g, email('run')]],
    gives: { 'iam.enqueue': /^ok/ },
  },
  { from: [PULL, 12], as: SOURCE, gives: { 'subscription.exists': /^fail .*does not exist/ } },
  { from: [PULL, 15], as: SOURCE, gives: { 'subscription.exists': /^fail .*no longer attached/ } },
  {
    from: [PULL, 15],
    as: SOURCE,
    renamed: [OUR_TOPIC],
    gives: {
      'subscription.exists': /^ok/,
      'subscription.expiry': /^warn .*idle/,
      'subscription.push': /^fail .*no endpoint/,
      'subscription.settings': /^warn .*15s instead of 90s, retention 86400s/,
    },
  },
  { from: [PULL, 15], as: `${P}/subscriptions/out-sub`, gives: { 'topic.ordering': /^warn .*loses/ } },
  { from: [PUSH, 12], as: `${P}/subscriptions/out-sub`, gives: { 'topic.ordering': /^ok/ } },
  { from: [PUSH, 12], as: SOURCE, renamed: OUR_PUSH, gives: { 'subscription.push': /^ok/ } },
  { from: [PUSH, 14], as: SOURCE, renamed: OUR_PUSH, gives: { 'subscription.push': /^fail .*audience/ } },
  { from: [NATIVE, 0], as: DATABASE, gives: { 'firestore.database': /^fail .*does not exist/ } },
  { from: [NATIVE, 2], as: DATABASE, gives: { 'firestore.database': /^warn .*crosses regions/ } },
  {
    from: [NATIVE, 2],
    as: DATABASE,
    renamed: [['us-west2', 'us-west1']],
    gives: { 'firestore.database': /^ok/ },
  },
  { from: [DATASTORE, 2], as: DATABASE, gives: { 'firestore.database': /^fail .*not in Native mode/ } },
  { from: [APP, 0], as: 'apps/shop/services/republisher', gives: { 'republisher.serving': /^ok/ } },
  { from: [QUEUE, 0], as: `${L}/queues/delay`, gives: { 'queue.running': /^fail .*does not exist/ } },
  {
    from: [QUEUE, 2],
    as: `${L}/queues/delay`,
    gives: { 'queue.running': /^ok/, 'queue.retries': /^fail .*limits its retries/ },
  },
];

/** Some recorded requests ask for enums as numbers, which the doctor does not. These are their names in Google's protos. */
const ENUMS = new Map([
  ['firestore "type": 1', '"type": "FIRESTORE_NATIVE"'],
  ['firestore "type": 2', '"type": "DATASTORE_MODE"'],
  ['cloudtasks "state": 1', '"state": "RUNNING"'],
]);

test('the doctor asks as the recorded client did, and judges each recorded answer', { skip }, async (t) => {
  const google = await replaying(t);
  const healthy = deploymentAfter();
  for (const each of CASES) {
    const recording = readdressed(each);
    const cloud: Cloud = {
      ...healthy.cloud,
      async read(kind, name) {
        const isRecorded = (await requestOf(kind, name)) === `${recording.method} ${recording.url}`;
        return (isRecorded ? google.cloud : healthy.cloud).read(kind, name);
      },
    };
    google.answers = recording;
    google.requests = 0;
    const { findings } = await diagnose({ ...healthy, cloud });
    assert.equal(google.requests, 1, recording.url);
    for (const [id, says] of Object.entries(each.gives)) {
      const worst = findings.find(({ check }) => check === id);
      assert.match(`${worst?.status} ${worst?.text}`, says);
    }
  }
  const used = [...new Map(CASES.map(({ from }) => [from.join(), from])).values()].map(recordingOf);
  for (const [origin, all] of Map.groupBy(used, (each) => each.origin)) {
    const counts = [...Map.groupBy(all, apiOf)].map(([api, { length }]) => `${api} ${length}`);
    t.diagnostic(`${all.length} answers from ${origin}: ${counts.join(', ')}`);
  }
  t.diagnostic(`${CASES.flatMap(({ gives }) => Object.keys(gives)).length} verdicts`);
});

test('a recorded refusal skips every check that asks Google, and the others go on', { skip }, async (t) => {
  const google = await replaying(t);
  google.answers = recordingOf([REFUSAL, 9]);
  const { findings } = await diagnose({ ...deploymentAfter(), cloud: google.cloud });
  const { skipped = [], ok = [], ...others } = Object.groupBy(findings, ({ status }) => status);
  assert.deepEqual(others, {});
  for (const { text } of skipped) assert.match(text, /may not read .*Permission denied/);
  for (const { check } of ok) assert.match(check, /^(claims\.|streams\.|redis\.|republisher\.accepts)/);
  t.diagnostic(`1 refusal of ${apiOf(google.answers)}, for ${google.requests} requests`);
});

/** A server that gives every request the same answer, and the doctor's client of it. */
async function replaying(t: TestContext) {
  const server = createServer({ keepAliveTimeout: 0 }, (_, response) => {
    google.requests += 1;
    response.writeHead(google.answers?.status ?? 500).end(google.answers?.body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const google = {
    answers: undefined as Recording | undefined,
    requests: 0,
    cloud: googleCloud((url, request) => fetch(url.replace('https:/', address), request)),
  };
  return google;
}

/** The verb and the URL with which the doctor reads a resource. */
async function requestOf(...resource: Parameters<Cloud['read']>): Promise<string> {
  let asked = '';
  await googleCloud(async (url, { method }) => {
    asked = `${method} ${url}`;
    return Response.json({});
  }).read(...resource);
  return asked;
}

function readdressed({ from, as, renamed = [] }: Case): Recording {
  const recording = recordingOf(from);
  const [, api = '', name = '', verb = ''] =
    /^(.+?\/v\d\/)([^:?]+)(:\w+)?/.exec(recording.url) ?? assert.fail(recording.url);
  const body = renamed
    .reduce((text, [recorded, ours]) => text.replaceAll(recorded, ours), recording.body.replaceAll(name, as))
    .replaceAll(/\$\{projectId\}|example-project/g, 'shop')
    .replaceAll(/"\w+": \d+/g, (field) => ENUMS.get(`${apiOf(recording)} ${field}`) ?? field);
  // The doctor lists the policies of alerts, and only the reading of one was recorded.
  return from[0] === ALERT
    ? { ...recording, url: `${api}${as}/alertPolicies`, body: `{"alertPolicies": [${body}]}` }
    : { ...recording, url: `${api}${as}${verb}`, body };
}

const apiOf = ({ url }: Recording): string => new URL(url).hostname.replace('.googleapis.com', '');

function recordingOf([file, index]: Case['from']): Recording {
  const text = readFileSync(join(folder, 'pkg/test/resourcefixture/testdata/basic', file), 'utf8');
  if (file.endsWith('.yaml')) {
    const { request, response } = parse(text).interactions[index];
    return { ...request, status: response.code, body: response.body, origin: 'Google, in cassettes' };
  }
  const [, method = '', url = '', status, body = ''] =
    /^\s*(\w+) (\S+)\n.*?^(\d{3}) .*?\n\n(.*)/ms.exec(text.split('\n---\n')[index] ?? '') ??
    assert.fail(file);
  const origin = OF_REAL_PROJECTS.includes(file) ? 'Google, in logs' : 'Google or its mock';
  return { method, url, status: Number(status), body, origin };
}
