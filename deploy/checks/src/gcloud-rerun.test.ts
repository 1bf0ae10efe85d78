/**
 * Tests `deploy/gcloud.sh` in a project that already has resources. It creates nothing twice and restores changed
 * settings. If an existing resource with the same name is incompatible, it stops before its first change.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parseDescription } from 'pubsub-guarantees/desk';
import { gcloudArguments } from '../../src/deploy/gcloud/gcloud-arguments.ts';
import { load } from '../../src/config/config-fixture.ts';
import { WITH_APIS } from './gcloud-project/failure-points.ts';
import { type Faults, type Projects, projects } from './gcloud-project/project.ts';

const REDIS = ['--redis', 'net:sub', '--function', 'orders-once:dedup:orders:orders-unique'];
const PIPE = ['--function', 'pay:pipeline:payments:payments-ready', '--env', 'pay:ORDER_START=counter'];
const URL_SECRET = 'rediss://:pass-word@10.0.0.3:6378';

const all = await projects();
after(async () => all.close());
const ready = await all.project(WITH_APIS);
const run: Projects['run'] = async (args, options) => all.run(args, { state: ready, ...options });

test('a second run creates nothing and does not store the Redis password again', async () => {
  const first = await run(REDIS);
  const second = await run(REDIS, { state: first.state });
  assert.equal(second.code, 0, second.err);
  assert.deepEqual(
    second.changes.filter((line) => / create\b|versions add/.test(line) && !/identity create/.test(line)),
    [],
  );
  assert.equal(await readFile(join(first.state, 'value guarantees-redis-url'), 'utf8'), URL_SECRET);
  assert.equal(await readFile(join(first.state, 'value guarantees-redis-ca'), 'utf8'), 'first\nsecond');
  for (const { out, err, changes } of [first, second]) {
    assert.doesNotMatch(`${out}${err}${changes.join()}`, /pass-word/);
  }
});

test('a second run reapplies the settings of existing queues, subscriptions and alerts', async () => {
  const first = await run(PIPE);
  const { changes } = await run([...PIPE, '--notification-channels=projects/p/notificationChannels/7'], {
    state: first.state,
  });
  const of = (start: string): string => changes.find((line) => line.startsWith(start)) ?? '';
  // An operator's topic retention and point-in-time recovery stay.
  assert.deepEqual([of('pubsub topics update'), of('firestore databases update')], ['', '']);
  assert.match(
    of('tasks queues update delay '),
    /--max-attempts=-1 .*--clear-max-retry-duration.*--clear-http-uri/,
  );
  assert.match(of('pubsub subscriptions update pay-dead-letters'), /--expiration-period=never/);
  assert.match(of('pubsub subscriptions update pay-push'), /--ack-deadline=90.*--max-retry-delay=600s/);
  assert.match(of('alpha monitoring policies update'), /--set-notification-channels=projects\/p\/notif/);
});

test("gcloud.sh applies a config file's memory, ingress and DEDUP_RETENTION", async () => {
  const config = load(`ingress: internal-and-cloud-load-balancing
desk: true
functions:
  large: { kind: dedup, from: aaa, to: bbb, memory: 1Gi, env: { DEDUP_RETENTION: 14d } }
  usual: { kind: pipeline, from: ccc, to: ddd }`);
  const { out, err } = await run([
    ...gcloudArguments(config, 'build'),
    '--republisher=cloud-run',
    '--dry-run',
  ]);
  const settingsOf = (name: string) =>
    out
      .split('\n')
      .find((line) => line.includes(` deploy ${name} `))
      ?.match(/(?<=(--ingress|--ingress-settings|--memory|IN_FLIGHT|DEDUP_RETENTION)=)[\w-]+/g)
      ?.join(' ');
  assert.equal(settingsOf('large'), 'internal-and-gclb 1024Mi 181193932 1209600s', err);
  assert.equal(settingsOf('usual'), 'internal-and-gclb 512Mi 73819750 691200s');
  assert.equal(settingsOf('desk-worker'), 'internal-and-gclb 512Mi');
  assert.match(out, /^gcloud run deploy republisher .* --ingress=internal-and-cloud-load-balancing /m);
});

test('gcloud.sh moves traffic to new revisions and updates Firestore fields asynchronously', async () => {
  const { out } = await run([...PIPE, '--republisher=cloud-run', '--dry-run']);
  assert.match(out, /^gcloud functions deploy pay .* --serve-all-traffic-latest-revision /m);
  assert.match(
    out,
    /^gcloud run deploy republisher .*\ngcloud run services update-traffic republisher .* --to-latest/m,
  );
  const fields = out.match(/^gcloud firestore (indexes )?fields .*/gm) ?? [];
  assert.ok(fields.length > 40);
  assert.deepEqual(
    fields.filter((line) => !line.includes(' --async')),
    [],
  );
});

test('a database that an earlier run created in another region causes a warning', async () => {
  const first = await run(REDIS);
  assert.doesNotMatch(first.err, /warning: The database/);
  const { code, err } = await run([...REDIS, '--region=us-east1'], { state: first.state });
  assert.equal(code, 0, err);
  assert.match(err, /warning: The database pubsub-guarantees is in europe-west1, not us-east1/);
});

test('a filter reaches only the source subscription and the description, as the same text', async () => {
  const filter = String.raw`-attributes.a = "$(exit 1) ${'`exit`'} 'b'; X=&,* \" add-iam-policy-binding é"`;
  const args = ['--function=once:dedup:orders:unique', `--filter=once:${filter}`, '--desk'];
  const first = await run(args);
  assert.equal(first.code, 0, first.err);
  assert.deepEqual(
    first.changes
      .filter((line) => line.includes('--message-filter'))
      .map((line) => line.replace(/ --project.* --message-filter=/, ' ')),
    [`pubsub subscriptions create once-push ${filter}`],
  );
  // gcloud splits the variables at semicolons.
  const [description = ''] = /(?<=;DESK_DESCRIPTION=)[^;]*/.exec(first.changes.join()) ?? [];
  assert.equal(parseDescription(description).functions[0]?.subscription?.filter, filter);

  const removal = await run([...args, '--destroy'], { state: first.state });
  assert.equal(removal.code, 0, removal.err);
  assert.match(removal.changes.join('\n'), /^pubsub subscriptions modify-push-config once-push /m);
});

test('--ordering-keys orders only a new source subscription of a dedup function', async () => {
  const [once, ordering] = ['--function=once:dedup:orders:unique', '--ordering-keys=once'];
  const first = await run([once, ordering, '--desk']);
  assert.equal(first.code, 0, first.err);
  const created = first.changes.filter((line) => line.includes('--enable-message-ordering'));
  assert.match(created.join('\n'), /^pubsub subscriptions create once-push .*$/);
  const [description = ''] = /(?<=;DESK_DESCRIPTION=)[^;]*/.exec(first.changes.join()) ?? [];
  assert.equal(parseDescription(description).functions[0]?.subscription?.orderingKeys, true);
  assert.equal((await run([once, ordering, '--desk', '--destroy'], { state: first.state })).code, 0);

  const added = await run([once, ordering], { state: (await run([once])).state });
  assert.deepEqual([added.code, added.changes], [1, []]);
  assert.match(added.err, /once-push has no message ordering/);
  const { err } = await run(['--function=once:delay:orders:due', ordering]);
  assert.match(err, /--ordering-keys: orderingKeys of once does not apply to the kind delay/);
});

test('gcloud.sh stops before any change if a filter differs or is left out', async () => {
  const once = '--function=once:dedup:orders:unique';
  const { state } = await run([once, '--filter=once:attributes:a']);
  const changed = await run([once, '--filter=once:attributes:b'], { state });
  assert.deepEqual([changed.code, changed.changes], [1, []]);
  assert.match(changed.err, /once-push has the filter attributes:a, and .* change that to attributes:b\./);
  const omitted = await run([once], { state });
  assert.deepEqual([omitted.code, omitted.changes], [1, []]);
  assert.match(omitted.err, /once-push has the filter attributes:a, .* to none\. To keep the filter/);
});

const FIRST: readonly (readonly [title: string, faults: Faults, says: RegExp])[] = [
  [
    'a subscription of another topic',
    { ASKED: 'pubsub subscriptions describe pay-push', ANSWER: 'invoices' },
    /pay-push belongs to the topic invoices, not payments, and Pub\/Sub cannot change that/,
  ],
  [
    'a database in another mode',
    { ASKED: 'firestore databases describe', ANSWER: 'DATASTORE_MODE STANDARD' },
    /must use Native mode/,
  ],
  [
    'a function of the first generation',
    { ASKED: 'functions describe pay', ANSWER: 'GEN_1' },
    /first-generation function named pay already exists/,
  ],
  [
    'a region without Cloud Tasks',
    { ASKED: 'tasks locations list', ANSWER: 'us-east1\nus-west1' },
    /need Cloud Tasks, which is not available in europe-west1\. Use one of these regions: us-east1, us-west1/,
  ],
  [
    'a region without Cloud Functions',
    { ASKED: 'functions regions list', ANSWER: 'us-east1' },
    /need Cloud Functions, which is not available in europe-west1\. Use one of these regions: us-east1/,
  ],
  [
    'a region without Cloud Scheduler',
    { ASKED: 'scheduler locations list', ANSWER: 'us-east1' },
    /need Cloud Scheduler, which is not available in europe-west1/,
  ],
  ['Redis without TLS', { ASKED: 'redis instances describe', ANSWER: 'DISABLED net' }, /needs "SERVER_AUTH/],
  [
    'a gcloud that is too old for Redis',
    { ASKED: 'version', ANSWER: 'Google Cloud SDK 528.0.0\nalpha 1\nbeta 1' },
    /needs 558/,
  ],
  [
    'a gcloud without alpha',
    { ASKED: 'version', ANSWER: 'Google Cloud SDK 600.0.0\nbeta 1' },
    /components install alpha/,
  ],
  [
    'permissions that Google does not list',
    { ASKED: 'curl', ANSWER: '{"error": "no such API"}' },
    /Cannot test your permissions: \{"error": "no such API"\}/,
  ],
];
for (const [title, faults, says] of FIRST) {
  test(`gcloud.sh stops before any change if it finds ${title}`, async () => {
    const { code, err, changes } = await run([...REDIS, ...PIPE], { faults });
    assert.equal(code, 1);
    assert.match(err, says);
    assert.deepEqual(changes, []);
  });
}

const REFUSED: readonly (readonly [args: readonly string[], says: RegExp])[] = [
  [[...PIPE, '--notification-channels', '--dry-run'], /--notification-channels needs a value/],
  [[...PIPE, '--notification-channels', 'my channel'], /Expected: projects\/P\/notificationChannels\/N/],
  [[...PIPE, '--build-account', "it's me"], /Expected: the email address of a service account/],
  [[...PIPE, '--queues', 'a,a'], /--queues: a is given twice/],
  [[...PIPE, '--redis', 'net:sub'], /--redis applies only to dedup functions/],
  [[...REDIS, '--redis', 'net'], /Expected: NETWORK:SUBNETWORK/],
  [[...PIPE, '--function', 'republisher:dedup:one-topic:two-topic'], /the name republisher is reserved/],
  [[...PIPE, '--function', 'abc:dedup:one-topic:abc-dead-letters'], /is the function's dead-letter topic/],
  [[...PIPE, '--function', 'abc:dedup:google-topic:two-topic'], /google-topic is not a valid topic ID/],
  [[...PIPE, '--env', 'pay:TARGET_TOPIC=x'], /TARGET_TOPIC is set by the script itself/],
  [[...PIPE, '--env', 'pay:ORDER_STRAT=1'], /no function reads ORDER_STRAT/],
  [[...REDIS, '--env', 'orders-once:ORDER_START=1'], /ORDER_START of .* only to fifo, pipeline/],
  [[...PIPE, '--env', 'pay:ORDER_START=first'], /Use an integer from 0, counter or lowest/],
  [[...PIPE, '--env', 'pay:ORDER_MAX_ATTEMPTS=0'], /Use an integer from 1/],
  [[...PIPE, '--env', 'pay:OUTBOX_RETENTION=9d'], /OUTBOX_RETENTION of pay .* --outbox/],
  [[...PIPE, '--env', 'pay=x'], /Expected: NAME:VARIABLE=VALUE/],
  [[...PIPE, '--env', 'you:LOG_LEVEL=debug'], /there is no --function you/],
  [[...PIPE, '--max-instances', 'pay:0'], /--max-instances is pay:0\. Expected: NAME:N/],
  [[...PIPE, '--max-instances', 'you:3'], /--max-instances is you:3\. Expected: NAME:N/],
  [[...PIPE, '--ingress', 'all'], /--ingress is all\. Expected: internal or/],
  [[...PIPE, '--memory', 'you:1Gi'], /--memory is you:1Gi\. Expected: NAME:SIZE/],
  [[...PIPE, '--memory', 'pay:3Gi'], /--memory is pay:3Gi\. Expected: NAME:SIZE/],
  [[...PIPE, '--env', 'pay:DEDUP_RETENTION=6d'], /DEDUP_RETENTION of pay must be at least 7d/],
  [[...PIPE, '--filter', 'pay:attributes:a'], /--filter: filter of pay /],
  [[...REDIS, '--filter', 'attributes:a'], /--filter is attributes:a\. Expected: NAME:EXPRESSION/],
  [[...REDIS, '--filter=orders-once:attributes:a', '--filter=orders-once:attributes:b'], /has two filters/],
  [[...PIPE, '--outbox', 'you:topic'], /with the name of a --function/],
];
for (const [args, says] of REFUSED) {
  test(`an invalid argument is rejected before any change: ${says.source}`, async () => {
    const { code, err, changes } = await run(args);
    assert.equal(code, 1);
    assert.match(err, says);
    assert.deepEqual(changes, []);
  });
}

test('--outbox gives a dedup function a sweep job and publish access to the listed topics', async () => {
  const { code, err, changes } = await run([...REDIS, '--outbox=orders-once:orders,orders-unique']);
  assert.equal(code, 0, err);
  assert.ok(changes.some((line) => line.startsWith('scheduler jobs create http orders-once-sweep')));
  assert.match(
    changes.find((line) => line.startsWith('functions deploy')) ?? '',
    /FIRESTORE_DATABASE=.*;OUTBOX=on;/,
  );
  const publishes = changes.filter((line) => /orders-once-run.*pubsub.publisher/.test(line));
  assert.deepEqual(
    [...new Set(publishes.map((line) => line.split(' ')[3]))],
    ['orders-once-dead-letters', 'orders-unique', 'orders'],
  );
});

test('each subscription is created before any code, and gets its endpoint after its function', async () => {
  const { changes } = await run([...PIPE, '--function=once:dedup:orders:unique-orders', '--desk']);
  const firstCode = changes.findIndex((line) => /^\w+ deploy /.test(line));
  // The subscription for the changes to schedules holds only copies, and is created with its endpoint.
  const created = changes.filter((line) =>
    /^pubsub subscriptions create (?!\S+-schedule-changes )/.test(line),
  );
  assert.equal(created.length, 7);
  for (const line of created) assert.ok(changes.indexOf(line) < firstCode && !line.includes('--push'), line);
  const pushes = changes.filter((line) => line.includes('--push-endpoint='));
  assert.equal(pushes.length, 8);
  for (const line of pushes) {
    const deployment = `functions deploy ${/https:..([\w-]+)/.exec(line)?.[1]} `;
    assert.ok(
      changes.slice(0, changes.indexOf(line)).some((each) => each.startsWith(deployment)),
      line,
    );
  }
});
