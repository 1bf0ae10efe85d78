/**
 * Tests the recorded plans and `checkPlanned`. It must find no problem in them, and must find each defect that a test
 * inserts.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { checkPlanned } from './planned-check.ts';
import { isWorker } from './planned-functions.ts';
import { digestOfSources, KEPT, type Planned, readPlan } from './plans.ts';

test('the recorded plans were generated from the current Terraform sources', async () => {
  const sources = await digestOfSources();
  for (const name of KEPT) {
    assert.equal((await readPlan(name)).sources, sources, 'run npm run plans -w deploy/checks');
  }
});

for (const name of KEPT) {
  test(`checkPlanned finds no problem in the recorded plan ${name}`, async () => {
    assert.deepEqual(checkPlanned((await readPlan(name)).resources), []);
  });
}

type Planted = Readonly<{
  plan?: (typeof KEPT)[number];
  /**
   * The type of the resource to break. The test replaces `from` with `to` in the first resource of this type that
   * contains `from`. If `to` is null, it removes the resource.
   */
  type: string;
  from: string;
  to: string | null;
  finds: RegExp;
}>;

const FUNCTION = 'google_cloudfunctions2_function';
const SUBSCRIPTION = 'google_pubsub_subscription';
const ALERT = 'google_monitoring_alert_policy';
const PLANTED: Readonly<Record<string, Planted>> = {
  'a function that allows public ingress': {
    type: FUNCTION,
    from: 'ALLOW_INTERNAL_ONLY',
    to: 'ALLOW_ALL',
    finds: /must not be reached from outside/,
  },
  'a password in an environment variable': {
    type: FUNCTION,
    from: '"LOG_EXECUTION_ID":"true"',
    to: '"REDIS_URL":"rediss://:auth-string@10.0.0.3:6378"',
    finds: /REDIS_URL is a secret in the open/,
  },
  'a password used as a secret name': {
    plan: 'redis',
    type: FUNCTION,
    from: '"secret":"guarantees-redis-url"',
    to: '"secret":"auth-string"',
    finds: /a password stands in its configuration/,
  },
  'a Pub/Sub service agent that cannot create tokens': {
    type: 'google_service_account_iam_member',
    from: 'roles/iam.serviceAccountTokenCreator',
    to: null,
    finds: /Pub\/Sub’s own account lacks roles\/iam\.serviceAccountTokenCreator/,
  },
  'a Pub/Sub service agent that cannot publish dead letters': {
    plan: 'redis',
    type: 'google_pubsub_topic_iam_member',
    from: '@gcp-sa-pubsub.',
    to: null,
    finds: /Pub\/Sub’s own account lacks roles\/pubsub\.publisher/,
  },
  'a password in the Postgres URL': {
    plan: 'postgres',
    type: FUNCTION,
    from: '.iam@',
    to: '.iam:open@',
    finds: /POSTGRES_URL is a secret in the open/,
  },
  'a missing REDIS_URL secret': {
    plan: 'redis',
    type: FUNCTION,
    from: '"key":"REDIS_URL"',
    to: '"key":"REDIS"',
    finds: /REDIS_URL must be a secret/,
  },
  'a CA certificate path that differs from the mount path': {
    plan: 'redis',
    type: FUNCTION,
    from: '"/etc/redis/ca.pem"',
    to: '"/etc/redis/server-ca.pem"',
    finds: /NODE_EXTRA_CA_CERTS is not where it is mounted/,
  },
  'an ack deadline below the function’s timeout': {
    type: SUBSCRIPTION,
    from: '"ack_deadline_seconds":90',
    to: '"ack_deadline_seconds":65',
    finds: /its deadlines do not rise/,
  },
  'message retention that exceeds deduplication record retention': {
    type: FUNCTION,
    from: '"DEDUP_RETENTION":"691200s"',
    to: '"DEDUP_RETENTION":"604799s"',
    finds: /messages outlive their records/,
  },
  'a dead-letter policy for a dedup function': {
    type: SUBSCRIPTION,
    from: '"name":"orders-once-push"',
    to: '"name":"orders-once-push","dead_letter_policy":[{"dead_letter_topic":"orders-once-dead-letters"}]',
    finds: /would count the failures of an outage/,
  },
  'a function that subscribes to its own target topic': {
    type: SUBSCRIPTION,
    from: 'topics/orders"',
    to: 'topics/orders-unique"',
    finds: /its subscription is on what it publishes to/,
  },
  'a subscription with the wrong dead-letter topic': {
    plan: 'redis',
    type: SUBSCRIPTION,
    from: '"dead_letter_topic":"projects/demo-project/topics/order-sagas-dead-letters"',
    to: '"dead_letter_topic":"projects/demo-project/topics/republisher-dead-letters"',
    finds: /dead letters go elsewhere/,
  },
  'a push subscription with the wrong token audience': {
    type: SUBSCRIPTION,
    from: '"audience":"https://orders-once',
    to: '"audience":"https://orders',
    finds: /audience of the push must be its URL/,
  },
  'a sweep job with the wrong token audience': {
    type: 'google_cloud_scheduler_job',
    from: 'run.app","service_account_email"',
    to: 'run.app/sweep","service_account_email"',
    finds: /audience must be the function’s URL/,
  },
  'a sweep job whose attempt deadline is too short': {
    type: 'google_cloud_scheduler_job',
    from: '"180s"',
    to: '"30s"',
    finds: /attempt_deadline ends before the sweep/,
  },
  'a subscription grant to the wrong Google service agent': {
    plan: 'redis',
    type: 'google_pubsub_subscription_iam_member',
    from: '@gcp-sa-pubsub.',
    to: '@gcp-sa-cloudtasks.',
    finds: /@gcp-sa-cloudtasks\.iam\.gserviceaccount\.com is not known/,
  },
  'an IAM condition that names the wrong database': {
    type: 'google_project_iam_member',
    from: 'databases/pubsub-guarantees',
    to: 'databases/(default)',
    finds: /the condition is not for the account’s database/,
  },
  'an IAM condition that is always true': {
    type: 'google_project_iam_member',
    from: 'resource.name == \\"projects/demo-project/databases/pubsub-guarantees\\"',
    to: 'true',
    finds: /the condition is not for the account’s database: true/,
  },
  'a queue in a different region from the functions': {
    type: 'google_cloud_tasks_queue',
    from: 'europe-west1',
    to: 'us-central1',
    finds: /it is in us-central1, and the functions in europe-west1/,
  },
  'a Redis instance in a different region from the functions': {
    plan: 'redis',
    type: 'google_redis_instance',
    from: 'europe-west1',
    to: 'us-central1',
    finds: /it is in us-central1/,
  },
  'an invalid direct_vpc_egress value': {
    plan: 'redis',
    type: FUNCTION,
    from: 'VPC_EGRESS_PRIVATE_RANGES_ONLY',
    to: 'PRIVATE_RANGES_ONLY',
    finds: /service_config\.direct_vpc_egress: PRIVATE_RANGES_ONLY is not accepted/,
  },
  'a build account that can read every bucket': {
    type: 'google_project_iam_member',
    from: 'resource.name.startsWith(\\"projects/_/buckets/gcf-v2-sources-\\")',
    to: 'true',
    finds: /storage\.objectViewer is for all of the project/,
  },
  'a source archive without a hash in its name': {
    type: 'google_storage_bucket_object',
    from: 'functions-d41d8cd98f00b204e9800998ecf8427e.zip',
    to: 'functions.zip',
    finds: /without a hash in its name/,
  },
  'an API that is disabled on destroy': {
    type: 'google_project_service',
    from: '"disable_on_destroy":false',
    to: '"disable_on_destroy":true',
    finds: /disable_on_destroy must be false/,
  },
  'a Firestore database that is abandoned on destroy': {
    type: 'google_firestore_database',
    from: '"DELETE"',
    to: '"ABANDON"',
    finds: /deletion_policy must be DELETE/,
  },
  'an App Engine version that is deleted on destroy, which prevents a rollback': {
    type: 'google_app_engine_standard_app_version',
    from: '"noop_on_destroy":true',
    to: '"noop_on_destroy":false',
    finds: /noop_on_destroy must be true/,
  },
  'an App Engine version that receives no traffic': {
    type: 'google_app_engine_service_split_traffic',
    from: 'republisher',
    to: null,
    finds: /a new version gets no calls/,
  },
  'Cloud Run instances that are billed while idle': {
    plan: 'existing-project',
    type: 'google_cloud_run_v2_service',
    from: '"cpu_idle":true',
    to: '"cpu_idle":false',
    finds: /cpu_idle must be true/,
  },
  'a wake-up queue with unlimited attempts': {
    type: 'google_cloud_tasks_queue',
    from: '"max_attempts":5',
    to: '"max_attempts":-1',
    finds: /wake-ups need a queue with a limit of attempts/,
  },
  'a WAKE_URL that is not the function’s own URL': {
    type: FUNCTION,
    from: '"WAKE_URL":"https://ledger-fifo',
    to: '"WAKE_URL":"https://ledger',
    finds: /WAKE_URL is not its URL/,
  },
  'a republisher that cannot publish saga timers': {
    plan: 'redis',
    type: 'google_app_engine_standard_app_version',
    from: '"payments,payments-pipe-return,reminders-due,saga"',
    to: '"payments,payments-pipe-return,reminders-due"',
    finds: /the republisher may not publish to saga/,
  },
  'an orchestrator that subscribes to the wrong topic': {
    plan: 'redis',
    type: SUBSCRIPTION,
    from: 'topics/saga"',
    to: 'topics/stock"',
    finds: /its subscription is not on SAGA_TOPIC/,
  },
  'an orchestrator without a sweep': {
    plan: 'redis',
    type: 'google_cloud_scheduler_job',
    from: 'order-sagas',
    to: null,
    finds: /without a sweep a saga whose timer is lost stands still/,
  },
  'an orchestrator that cannot publish to its own topic': {
    plan: 'redis',
    type: 'google_pubsub_topic_iam_member',
    from: '"serviceAccount:order-sagas-run@demo-project.iam.gserviceaccount.com","project":"demo-project","role":"roles/pubsub.publisher","topic":"saga"',
    to: null,
    finds: /it may not publish its timers to SAGA_TOPIC/,
  },
  'an alert on an unknown metric': {
    type: ALERT,
    from: 'oldest_unacked_message_age',
    to: 'oldest_unacked_age',
    finds: /there is no metric pubsub\.googleapis\.com\/subscription\/oldest_unacked_age/,
  },
  'an alert filter without a resource type': {
    type: ALERT,
    from: 'resource.type = \\"pubsub_subscription\\" AND ',
    to: '',
    finds: /resource\.type is missing/,
  },
  'an alert on an unknown label': {
    type: ALERT,
    from: 'resource.labels.queue_id',
    to: 'resource.labels.queue',
    finds: /cloud_tasks_queue has no label queue/,
  },
  'an aligner that does not support the metric type': {
    type: ALERT,
    from: 'ALIGN_PERCENTILE_99',
    to: 'ALIGN_MEAN',
    finds: /ALIGN_MEAN is not for cloudtasks/,
  },
  'a log-based alert without a notification rate limit': {
    type: ALERT,
    from: '"notification_rate_limit":[{"period":"3600s"}]',
    to: '"notification_rate_limit":[]',
    finds: /needs a notification_rate_limit/,
  },
  'an alert on an unknown job metric': {
    plan: 'redis',
    type: ALERT,
    from: 'jobs_backlog_mean{',
    to: 'jobs_backlog_median{',
    finds: /there is no metric of jobs in it: max\(/,
  },
  'a dashboard with an unknown metric': {
    type: 'google_monitoring_dashboard',
    from: 'queue/depth',
    to: 'queue/length',
    finds: /there is no metric cloudtasks\.googleapis\.com\/queue\/length/,
  },
};

describe('checkPlanned detects each defect that is inserted into a recorded plan', () => {
  for (const [title, { plan = 'complete', type, from, to, finds }] of Object.entries(PLANTED)) {
    test(title, async () => {
      const { resources } = await readPlan(plan);
      const at = resources.findIndex(
        (one) => one.type === type && !isWorker(one) && JSON.stringify(one).includes(from),
      );
      assert.notEqual(at, -1, `no ${type} of ${plan} has what is to be replaced`);
      const changed =
        to === null ? [] : [JSON.parse(JSON.stringify(resources[at]).replaceAll(from, () => to)) as Planned];
      assert.match(checkPlanned(resources.toSpliced(at, 1, ...changed)).join('\n'), finds);
    });
  }
});
