/** Everything that follows from a config file, as plain data. Names are IDs unless a comment says otherwise. */
import type { DeployedSubscriber, FunctionKind } from '../model/index.js';
import type { SubscriberConfig, Variables } from './config.ts';

/** No subscription expires. */
export type Subscription = Readonly<{
  name: string;
  topic: string;
  /** The function that receives pushes. Absent for a pull subscription. */
  pushTo?: string;
  ackDeadlineSeconds: number;
  retentionSeconds: number;
  retry?: Readonly<{ minimumBackoffSeconds: number; maximumBackoffSeconds: number }>;
  deadLetter?: Readonly<{ topic: string; maxDeliveryAttempts: number }>;
}>;

export type DerivedFunction = Readonly<{
  name: string;
  kind: FunctionKind;
  from: string;
  /** The `to` topic, or the `steps` of a saga. */
  targets: readonly string[];
  /** For a saga, the absolute path of its definitions. They are deployed as `SAGA_MODULE`. */
  module?: string;
  subscription: string;
  deadLetterTopic: string;
  /** With Desk or `RETURN_TOPIC`, the name of the return topic and of its subscription. */
  returnTopic?: string;
  /** With `OUTBOX: "on"` in `env:`, the topics that the sweep may publish to. */
  outboxTopics?: readonly string[];
  swept: boolean;
  /** Without addresses: `WAKE_URL`, `WAKE_SERVICE_ACCOUNT` and the emulators' hosts. */
  variables: Variables;
}>;

export type DerivedSubscriber = DeployedSubscriber &
  SubscriberConfig &
  Readonly<{ subscription: string; returnTopic: string; returnSubscription: string }>;

/** The value of the variable `PUBSUB_GUARANTEES`. */
type AppSettings = Readonly<{
  version: 1;
  project: string;
  firestore: Readonly<{ database: string; prefix: string }>;
  /** Queues have full names. */
  delay?: Readonly<{ queues: readonly string[]; republisher: Readonly<{ service: string }> }>;
  subscribers: Readonly<Record<string, DerivedSubscriber>>;
}>;

export type Topology = Readonly<{
  project: string;
  region: string;
  topics: readonly Readonly<{ name: string; existing: boolean }>[];
  subscriptions: readonly Subscription[];
  /** Full names. A queue is absent if nothing uses it. */
  queues: Readonly<{ delay?: string; wake?: string }>;
  functions: readonly DerivedFunction[];
  subscribers: Readonly<Record<string, DerivedSubscriber>>;
  /** Absent if nothing delays. Its address is that of App Engine; a deployment to Cloud Run replaces it. */
  republisher?: Readonly<{
    service: string;
    allowedTopics: readonly string[];
    deadLetterTopic: string;
    variables: Variables;
  }>;
  app: AppSettings;
}>;
