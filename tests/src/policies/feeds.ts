/** Sample events in the shapes of three public feeds, a handler for each, and the state in which it must end. */
import fc from 'fast-check';

type State = Record<string, unknown>;

export type Feed = Readonly<{
  /** Each round is handled before the next one is published. */
  rounds: readonly (readonly object[])[];
  apply: (state: State, event: never) => void;
  expected: State;
}>;

const shuffled = (events: readonly object[]): object[] =>
  fc.sample(fc.shuffledSubarray([...events], { minLength: events.length }), { numRuns: 1, seed: 50 }).flat();

const stripeEvent = (
  id: string,
  second: number,
  type: string,
  object: Readonly<{ object: string; id?: string; status?: string }>,
) => ({
  id: `evt_${id}`,
  object: 'event',
  api_version: '2024-06-20',
  created: 1_893_456_000 + second,
  data: { object },
  livemode: false,
  pending_webhooks: 2,
  type,
});

const subscriptionEvent = (id: string, second: number, change: string, status: string) =>
  stripeEvent(`${id}_${status}`, second, `customer.subscription.${change}`, {
    id,
    object: 'subscription',
    status,
  });

const STRIPE_EVENTS = [
  subscriptionEvent('sub_1', 0, 'created', 'incomplete'),
  subscriptionEvent('sub_2', 0, 'created', 'trialing'),
  subscriptionEvent('sub_2', 5, 'updated', 'active'),
  subscriptionEvent('sub_2', 9, 'updated', 'past_due'),
  stripeEvent('balance', 3, 'balance.available', { object: 'balance' }),
];

/** Only the order of publishing separates these from the earlier events of their second. */
const STRIPE_TIES = [
  subscriptionEvent('sub_1', 0, 'updated', 'active'),
  subscriptionEvent('sub_2', 9, 'deleted', 'canceled'),
];

export const STRIPE: Feed = {
  rounds: [
    [...shuffled([...STRIPE_EVENTS, ...STRIPE_EVENTS]), ...STRIPE_TIES],
    shuffled(STRIPE_EVENTS.map((event) => ({ ...event, pending_webhooks: 1 }))),
  ],
  apply(state, { data: { object } }: ReturnType<typeof stripeEvent>) {
    if (object.id === undefined) state['balanceEvents'] = Number(state['balanceEvents'] ?? 0) + 1;
    else state[object.id] = object.status;
  },
  expected: { sub_1: 'active', sub_2: 'canceled', balanceEvents: 1 },
};

/** With Postgres's default replica identity, only a delete has `before`. The connector sets the outer `ts_ms`. */
const change = (lsn: number, op: 'r' | 'c' | 'u' | 'd', id: number, plan = '') => ({
  schema: { type: 'struct', name: 'shop.public.customers.Envelope' },
  payload: {
    before: op === 'd' ? { id } : null,
    after: op === 'd' ? null : { id, plan },
    source: {
      connector: 'postgresql',
      db: 'shop',
      schema: 'public',
      table: 'customers',
      lsn: 24_000_000 + lsn,
    },
    op,
    ts_ms: 1_893_456_000_000,
  },
});

const CHANGES = [
  change(0, 'r', 1, 'free'),
  change(0, 'r', 2, 'free'),
  change(80, 'u', 1, 'team'),
  change(160, 'u', 2, 'team'),
  change(240, 'd', 2),
  change(320, 'c', 3, 'free'),
  change(400, 'd', 3),
  change(480, 'c', 3, 'business'),
];

export const DEBEZIUM: Feed = {
  rounds: [
    shuffled([...CHANGES, ...CHANGES]),
    // A restarted connector repeats its changes.
    shuffled(CHANGES.map((event) => ({ ...event, payload: { ...event.payload, ts_ms: 1_893_456_060_000 } }))),
  ],
  apply(state, { payload: { before, after } }: ReturnType<typeof change>) {
    if (after === null) Reflect.deleteProperty(state, String(before?.id));
    else state[after.id] = after.plan;
  },
  expected: { 1: 'team', 3: 'business' },
};

type PlayContent = Readonly<{
  subscriptionNotification?: Readonly<{ version: string; notificationType: number; purchaseToken: string }>;
  voidedPurchaseNotification?: Readonly<{
    purchaseToken: string;
    orderId: string;
    productType: number;
    refundType: number;
  }>;
  testNotification?: Readonly<{ version: string }>;
}>;

const notification = (second: number, content: PlayContent) => ({
  version: '1.0',
  packageName: 'com.example.app',
  eventTimeMillis: String(1_893_456_000_000 + second * 1_000),
  ...content,
});

const [RENEWED, PURCHASED, REVOKED] = [2, 4, 12];

const subscriptionNotification = (second: number, purchaseToken: string, notificationType: number) =>
  notification(second, { subscriptionNotification: { version: '1.0', notificationType, purchaseToken } });

const NOTIFICATIONS = [
  notification(0, { testNotification: { version: '1.0' } }),
  subscriptionNotification(1, 'token-a', PURCHASED),
  subscriptionNotification(2, 'token-a', RENEWED),
  subscriptionNotification(1, 'token-b', PURCHASED),
  subscriptionNotification(4, 'token-b', REVOKED),
];

/** It arrives after a newer notification of its purchase, and must still run. */
const REFUND = notification(3, {
  voidedPurchaseNotification: { purchaseToken: 'token-b', orderId: 'GPA.1', productType: 1, refundType: 1 },
});

export const PLAY: Feed = {
  rounds: [shuffled([...NOTIFICATIONS, ...NOTIFICATIONS]), shuffled([...NOTIFICATIONS, REFUND, REFUND])],
  apply(state, { subscriptionNotification: subscription, voidedPurchaseNotification: refund }: PlayContent) {
    if (subscription) state[subscription.purchaseToken] = subscription.notificationType;
    if (refund) state[refund.orderId] = 'refunded';
  },
  expected: { 'token-a': RENEWED, 'token-b': REVOKED, 'GPA.1': 'refunded' },
};
