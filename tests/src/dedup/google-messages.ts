/**
 * Messages of Google's publishers, for the table in docs/guides/deduplication.md. The discovery documents describe most
 * bodies. They omit the attributes and the other bodies, which follow these pages:
 *
 * - https://cloud.google.com/storage/docs/pubsub-notifications
 * - https://cloud.google.com/build/docs/subscribe-build-notifications
 * - https://developers.google.com/gmail/api/guides/push
 * - https://developer.android.com/google/play/billing/rtdn-reference
 * - https://cloud.google.com/billing/docs/how-to/budgets-programmatic-notifications
 */

export type GoogleMessage = Readonly<{ body?: object; attributes?: Readonly<Record<string, string>> }>;

export type GooglePublisher = Readonly<{
  /** Different events. Each is as similar to the first as the publisher allows. */
  events: readonly GoogleMessage[];
  /** Further publishes of those events. */
  repeats: readonly GoogleMessage[];
  /** An API call that returns the bodies' resource. `wrap` turns a body into its response. */
  resource?: Readonly<{ method: string; url: string; wrap?: (body: object) => object }>;
}>;

const [TIME, LATER] = ['2026-03-02T09:00:00.123456Z', '2026-03-02T09:00:07.654321Z'];

/** With the payload format `NONE`, every notification has the same empty data. */
const notification = (changes: Readonly<Record<string, string>> = {}): GoogleMessage => ({
  attributes: {
    notificationConfig: 'projects/_/buckets/invoices/notificationConfigs/1',
    payloadFormat: 'NONE',
    bucketId: 'invoices',
    objectId: '2026/17.pdf',
    objectGeneration: '1772442000123456',
    eventType: 'OBJECT_METADATA_UPDATE',
    eventTime: TIME,
    ...changes,
  },
});

const UPLOAD: GoogleMessage = {
  ...notification({ payloadFormat: 'JSON_API_V1', eventType: 'OBJECT_FINALIZE' }),
  body: { kind: 'storage#object', bucket: 'invoices', name: '2026/17.pdf', generation: '1772442000123456' },
};

const logEntry = (changes: object = {}): GoogleMessage => ({
  body: {
    logName: 'projects/my-shop/logs/payments',
    timestamp: TIME,
    insertId: '1',
    receiveTimestamp: TIME,
    resource: { type: 'global' },
    textPayload: 'paid',
    ...changes,
  },
});

const build = (id: string, status: string, stepStatus: string = status): GoogleMessage => ({
  attributes: { buildId: id, status },
  body: { id, status, steps: [{ name: 'node', status: stepStatus }] },
});

const mailbox = (emailAddress: string, historyId: string): GoogleMessage => ({
  body: { emailAddress, historyId },
});

const renewal = (eventTimeMillis: string): GoogleMessage => ({
  body: {
    version: '1.0',
    packageName: 'com.example.shop',
    eventTimeMillis,
    subscriptionNotification: { version: '1.0', notificationType: 2, purchaseToken: 'token-a' },
  },
});

/** A job's `pubsubTarget` fixes its data and attributes. */
export const SCHEDULER_RUN: GoogleMessage = { body: { report: 'daily' }, attributes: { team: 'sales' } };

/** A budget reports several times a day, even if nothing has changed. */
const BUDGET_REPORT: GoogleMessage = {
  attributes: { billingAccountId: '01D4EE-079462-DFD6EC', budgetId: 'de72f49d', schemaVersion: '1.0' },
  body: { budgetDisplayName: 'shop', costAmount: 40, costIntervalStart: TIME, budgetAmount: 100 },
};

/** The keys are the table's first column. */
export const GOOGLE_PUBLISHERS: Readonly<Record<string, GooglePublisher>> = {
  'Cloud Storage': {
    events: [
      notification(),
      notification({ bucketId: 'receipts' }),
      notification({ objectId: '2026/18.pdf' }),
      notification({ objectGeneration: '1772442000123457' }),
      notification({ eventType: 'OBJECT_DELETE' }),
      notification({ eventTime: LATER }),
      UPLOAD,
    ],
    repeats: [notification(), UPLOAD],
    resource: { method: 'GET', url: 'https://storage.googleapis.com/v1/b/BUCKET/o/OBJECT' },
  },
  'A log sink': {
    events: [
      logEntry(),
      logEntry({ logName: 'projects/my-shop/logs/refunds' }),
      logEntry({ timestamp: LATER }),
      logEntry({ insertId: '2' }),
    ],
    repeats: [logEntry(), logEntry({ receiveTimestamp: LATER })],
    resource: {
      method: 'POST',
      url: 'https://logging.googleapis.com/v2/entries:list',
      wrap: (entry) => ({ entries: [entry] }),
    },
  },
  'Cloud Build': {
    events: [build('a', 'WORKING'), build('a', 'SUCCESS'), build('b', 'WORKING')],
    repeats: [build('a', 'WORKING'), build('a', 'WORKING', 'SUCCESS')],
    resource: { method: 'GET', url: 'https://cloudbuild.googleapis.com/v1/projects/PROJECT/builds/BUILD' },
  },
  Gmail: {
    events: [mailbox('a@example.com', '7'), mailbox('a@example.com', '8'), mailbox('b@example.com', '7')],
    repeats: [mailbox('a@example.com', '7')],
    resource: { method: 'GET', url: 'https://gmail.googleapis.com/v1/users/me/profile' },
  },
  'Cloud Scheduler': {
    events: [SCHEDULER_RUN, SCHEDULER_RUN],
    repeats: [],
    resource: {
      method: 'GET',
      url: 'https://cloudscheduler.googleapis.com/v1/projects/PROJECT/locations/REGION/jobs/JOB',
      wrap: (body) => ({
        pubsubTarget: { data: btoa(JSON.stringify(body)), attributes: SCHEDULER_RUN.attributes },
      }),
    },
  },
  'Google Play': { events: [renewal('1772442000123'), renewal('1775120400123')], repeats: [] },
  'Cloud Billing budgets': { events: [BUDGET_REPORT, BUDGET_REPORT], repeats: [] },
};
