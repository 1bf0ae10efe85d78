/**
 * Creates a topology's topics, subscriptions and queues through gRPC. Existing resources are kept, because they can
 * come from a loaded state or an external emulator.
 */
import { type ServiceError, status, type ServiceDefinition } from '@grpc/grpc-js';
import { cloudTasksDefinition, pubsubServiceDefinitions } from '../edge/protos.ts';
import { type GrpcClient, createGrpcClient } from '../edge/grpc-call.ts';
import {
  type FunctionUrls,
  type LocalSubscription,
  type LocalTopology,
  subscriptionName,
  urlOfFunction,
} from './topology.ts';

export type ProvisionPorts = Readonly<{
  topology: LocalTopology;
  addresses: Readonly<{ pubsub: string; tasks: string; control: string }>;
  /** Push subscriptions are pointed at these URLs, even if they already exist. */
  functions: FunctionUrls;
}>;

/**
 * Makes a subscription never expire, so that advancing the clock by weeks does not delete it. Deployed subscriptions
 * have the same policy.
 */
export const NO_EXPIRATION_POLICY = { expirationPolicy: {} };

/** Desk receives dead letters at this path of the control address. */
export const DESK_DEAD_LETTERS_PATH = '/desk/dead-letters';

/** Returns the push endpoint of a function. */
export const pushEndpoint = (functionUrl: string): string => `${functionUrl}/`;

export async function provision(ports: ProvisionPorts): Promise<void> {
  const { topology, addresses } = ports;
  const { project, region, queues } = topology;
  const { publisher, subscriber } = pubsubServiceDefinitions();
  await withClient(addresses.pubsub, publisher, async (call) => {
    const topicNames = topology.topics.map(({ name }) => topicName(project, name));
    await Promise.all(topicNames.map((name) => createIfMissing(call('CreateTopic', { name }))));
  });
  await withClient(addresses.pubsub, subscriber, async (call) => {
    const create = async (request: ReturnType<typeof subscriptionRequest>): Promise<void> => {
      const { name, pushConfig } = request;
      const isNew = await createIfMissing(call('CreateSubscription', request));
      if (!isNew && pushConfig !== undefined)
        await call('ModifyPushConfig', { subscription: name, pushConfig });
    };
    await Promise.all(subscriptionRequests(ports).map(create));
  });
  await withClient(addresses.tasks, cloudTasksDefinition(), async (call) => {
    const parent = `projects/${project}/locations/${region}`;
    const create = async (name: string | undefined, maxAttempts: number): Promise<void> => {
      const retryConfig = { maxAttempts, minBackoff: { nanos: 100_000_000 }, maxBackoff: { seconds: 5 } };
      if (name !== undefined)
        await createIfMissing(call('CreateQueue', { parent, queue: { name, retryConfig } }));
    };
    // The delay queue has unlimited attempts (-1), because a delayed message must survive a republisher outage. The
    // wake-up queue stops after five attempts.
    await Promise.all([create(queues.delay, -1), create(queues.wake, 5)]);
  });
}

function subscriptionRequests({ topology, addresses, functions }: ProvisionPorts) {
  const { project, subscriptions, deskSubscriptions } = topology;
  return [
    ...subscriptions.map((each) =>
      subscriptionRequest(project, each, each.pushTo && pushEndpoint(urlOfFunction(each.pushTo, functions))),
    ),
    ...deskSubscriptions.map((each) => {
      const query = each.consumer === undefined ? '' : `?consumer=${each.consumer}`;
      return subscriptionRequest(project, each, `${addresses.control}${DESK_DEAD_LETTERS_PATH}${query}`);
    }),
  ];
}

function subscriptionRequest(project: string, subscription: LocalSubscription, endpoint: string | undefined) {
  const { retry, deadLetter } = subscription;
  return {
    name: subscriptionName(project, subscription.name),
    topic: topicName(project, subscription.topic),
    ...NO_EXPIRATION_POLICY,
    ...(endpoint !== undefined && { pushConfig: { pushEndpoint: endpoint } }),
    ackDeadlineSeconds: subscription.ackDeadlineSeconds,
    messageRetentionDuration: toDuration(subscription.retentionSeconds),
    enableMessageOrdering: subscription.ordered ?? false,
    ...(retry && {
      retryPolicy: {
        minimumBackoff: toDuration(retry.minimumBackoffSeconds),
        maximumBackoff: toDuration(retry.maximumBackoffSeconds),
      },
    }),
    ...(deadLetter && {
      deadLetterPolicy: {
        deadLetterTopic: topicName(project, deadLetter.topic),
        maxDeliveryAttempts: deadLetter.maxDeliveryAttempts,
      },
    }),
  };
}

const topicName = (project: string, id: string): string => `projects/${project}/topics/${id}`;

const toDuration = (seconds: number): object => ({
  seconds: Math.floor(seconds),
  nanos: Math.round((seconds % 1) * 1e9),
});

/** Awaits a create call. Returns false if the resource already existed. */
async function createIfMissing(call: Promise<unknown>): Promise<boolean> {
  try {
    await call;
    return true;
  } catch (error) {
    if ((error as ServiceError).code === status.ALREADY_EXISTS) return false;
    throw error;
  }
}

async function withClient(
  address: string,
  definition: ServiceDefinition,
  useClient: (call: GrpcClient['call']) => Promise<unknown>,
): Promise<void> {
  const client = createGrpcClient(address, definition);
  try {
    await useClient(client.call);
  } finally {
    client.close();
  }
}
