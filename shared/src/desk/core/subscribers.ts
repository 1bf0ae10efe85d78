/** The field `app` of `guarantees.json`. Desk treats each subscriber in it like a function that has no service. */
import * as is from '../../core/options.ts';
import { delayQueues, firestoreNames, fullName } from '../../environment/index.ts';
import { policyVariables } from './policy-variables.ts';

type Subscriber = Readonly<{
  topic: string;
  subscription: string;
  /** Its subscription has the same ID. */
  deadLetterTopic: string;
  returnTopic: string;
  returnSubscription?: string;
  once?: boolean;
  inOrder?: boolean;
  later?: boolean;
  select?: object;
  expire?: object;
  debounce?: object;
  latest?: Readonly<{ key?: unknown; version?: unknown }>;
}>;

type Republisher = Readonly<{ service?: string; url?: string; serviceAccount?: string }>;
type Delay = Readonly<{ queues: readonly string[]; republisher?: Republisher }>;

/** The value of `PUBSUB_GUARANTEES`, and the e-mail address of the account that runs the subscribers. */
export type AppEntry = Readonly<{
  version?: 1;
  project?: string;
  firestore: Readonly<{ database: string; prefix: string }>;
  delay?: Delay;
  subscribers: Readonly<Record<string, Subscriber>>;
  account?: string;
}>;

const checkSubscriber = is.objectOf<Subscriber>({
  topic: is.required(is.text),
  subscription: is.required(is.text),
  deadLetterTopic: is.required(is.text),
  returnTopic: is.required(is.text),
  returnSubscription: is.text,
  once: is.flag,
  inOrder: is.flag,
  later: is.flag,
  select: is.isObject,
  expire: is.isObject,
  debounce: is.isObject,
  latest: is.isObject,
});

export const checkApp = is.objectOf<AppEntry>({
  version: is.whole(1, 1),
  project: is.text,
  firestore: is.required(
    is.objectOf<AppEntry['firestore']>({ database: is.required(is.text), prefix: is.required(is.text) }),
  ),
  delay: is.objectOf<Delay>({
    queues: is.required(is.listOf(is.text)),
    republisher: is.objectOf<Republisher>({ service: is.text, url: is.text, serviceAccount: is.text }),
  }),
  subscribers: is.required((path, value) => {
    is.isObject(path, value);
    for (const [name, each] of Object.entries(value as object)) checkSubscriber(`${path}.${name}`, each);
  }),
  account: is.text,
});

export function describeSubscribers(project: string, { firestore, delay, subscribers, account }: AppEntry) {
  const { url, serviceAccount } = delay?.republisher ?? {};
  // The doctor reads these settings under the names of a function's variables.
  const shared = { FIRESTORE_DATABASE: firestore.database, COLLECTION_PREFIX: firestore.prefix };
  const delaying = {
    ...(delay && { DELAY_QUEUES: delay.queues.join(',') }),
    ...(url && { REPUBLISHER_URL: url }),
    ...(serviceAccount && { REPUBLISHER_SERVICE_ACCOUNT: serviceAccount }),
  };
  return Object.entries(subscribers).map(([consumer, each]) => {
    const path = `description.app.subscribers.${consumer}`;
    const resolve = (kind: 'topics' | 'subscriptions', key: keyof Subscriber, id: string): string =>
      fullName(project, kind, `${path}.${key}`, id);
    const isDelaying = each.later === true || each.debounce !== undefined;
    if (isDelaying) is.required(is.isObject)('description.app.delay', delay);
    const returnTopic = resolve('topics', 'returnTopic', each.returnTopic);
    const deadLetterTopic = resolve('topics', 'deadLetterTopic', each.deadLetterTopic);
    return {
      kind: 'subscriber',
      consumer,
      environment: {
        ...shared,
        ...(isDelaying && delaying),
        ...policyVariables(each.select, each.expire),
        ...(each.latest && { LATEST_KEY: JSON.stringify(each.latest.key) }),
        ...(each.latest?.version !== undefined && { LATEST_VERSION: JSON.stringify(each.latest.version) }),
      },
      ...(account !== undefined && { account }),
      source: resolve('subscriptions', 'subscription', each.subscription),
      sourceTopic: resolve('topics', 'topic', each.topic),
      targetTopic: undefined,
      returnTopic,
      returnSubscription:
        each.returnSubscription === undefined
          ? returnTopic.replace('/topics/', '/subscriptions/')
          : resolve('subscriptions', 'returnSubscription', each.returnSubscription),
      deadLetterTopic,
      deadLetterSubscription: deadLetterTopic.replace('/topics/', '/subscriptions/'),
      firestore: firestoreNames(shared),
      claims: each.once ? ({ store: 'firestore' } as const) : undefined,
      streams: each.inOrder ? ({ scope: 'source' } as const) : undefined,
      delays: isDelaying
        ? ({ queues: delayQueues(delaying, project), topic: returnTopic, ledger: 'keys' } as const)
        : undefined,
      hasOutbox: false,
    } as const;
  });
}
