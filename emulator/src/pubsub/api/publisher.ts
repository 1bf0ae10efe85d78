/** The supported methods of google.pubsub.v1.Publisher. */
import type { ServerUnaryCall, UntypedServiceImplementation } from '@grpc/grpc-js';
import type { AfterReply } from '../../edge/after-reply.ts';
import { invalidArgument } from '../../edge/status.ts';
import { unary, type Log } from '../../edge/unary.ts';
import { projectPrefix } from '../names.ts';
import { paginate } from '../paging.ts';
import { assertPublishable } from '../publish-limits.ts';
import type { Registry } from '../registry-operations.ts';
import { assertSchemaExists, validateAndAnnotate } from '../schemas/topic-schema.ts';
import { applyTopicUpdate, newTopic } from '../settings/topic-config.ts';
import type { FieldMask, Paging, PubsubMessage, Topic } from '../wire.ts';

type TopicRequest = Readonly<{ topic: string }>;
type PublishRequest = TopicRequest & Readonly<{ messages: readonly PubsubMessage[] }>;

export function publisherMethods(
  registry: Registry,
  log: Log,
  afterReply: AfterReply,
): UntypedServiceImplementation {
  return {
    CreateTopic: unary(log, (request: Topic) => {
      const topic = newTopic(request);
      assertSchemaExists(registry.schemas, topic.schemaSettings);
      const createdTopic = registry.createTopic(topic);
      logIngestion(createdTopic, log);
      return createdTopic;
    }),
    GetTopic: unary(log, ({ topic }: TopicRequest) => registry.topic(topic)),
    UpdateTopic: unary(
      log,
      ({ topic, updateMask }: { topic: Topic | null; updateMask: FieldMask | null }) => {
        if (topic === null) throw invalidArgument('The UpdateTopicRequest names no topic.');
        const currentTopic = registry.topic(topic.name);
        const updatedTopic = applyTopicUpdate(currentTopic, topic, updateMask);
        if (updatedTopic.schemaSettings !== currentTopic.schemaSettings) {
          assertSchemaExists(registry.schemas, updatedTopic.schemaSettings);
        }
        if (updatedTopic.ingestionDataSourceSettings !== currentTopic.ingestionDataSourceSettings) {
          logIngestion(updatedTopic, log);
        }
        return registry.replaceTopic(updatedTopic);
      },
    ),
    DeleteTopic: unary(log, ({ topic }: TopicRequest) => {
      registry.deleteTopic(topic);
      return {};
    }),
    ListTopics: unary(log, (request: Paging & { project: string }) => {
      const prefix = projectPrefix(request.project, 'topics');
      const matchingResources = [...registry.topicNames()].filter((name) => name.startsWith(prefix));
      const { names, nextPageToken } = paginate(matchingResources, request);
      return { topics: names.map((name) => registry.topic(name)), nextPageToken };
    }),
    ListTopicSubscriptions: unary(log, (request: Paging & TopicRequest) => {
      const { names, nextPageToken } = paginate(registry.topicSubscriptions(request.topic), request);
      return { subscriptions: names, nextPageToken };
    }),
    ListTopicSnapshots: unary(log, (request: Paging & TopicRequest) => {
      registry.topic(request.topic);
      const matchingResources = registry.snapshots.list().filter(({ topic }) => topic === request.topic);
      const { names, nextPageToken } = paginate(
        matchingResources.map(({ name }) => name),
        request,
      );
      return { snapshots: names, nextPageToken };
    }),
    DetachSubscription: unary(log, ({ subscription }: Readonly<{ subscription: string }>) => {
      registry.detachSubscription(subscription);
      return {};
    }),
    Publish: unary(
      log,
      ({ topic, messages }: PublishRequest, call: ServerUnaryCall<PublishRequest, unknown>) => {
        const { schemaSettings } = registry.topic(topic);
        assertPublishable(messages);
        const { messageIds, deliver } = registry.publish(
          topic,
          validateAndAnnotate(registry.schemas, schemaSettings, messages),
        );
        // Delivers the messages only after the publish response is sent. Programs need the message IDs from that
        // response to recognize the messages that they receive.
        afterReply(call.getPeer(), deliver);
        return { messageIds };
      },
    ),
  };
}

function logIngestion({ name, ingestionDataSourceSettings }: Topic, log: Log): void {
  if (!ingestionDataSourceSettings) return;
  log(`${name} ingests nothing here: its settings are kept, and its state is INGESTION_RESOURCE_ERROR`);
}
