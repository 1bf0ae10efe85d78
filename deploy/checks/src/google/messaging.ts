/** Pub/Sub, Cloud Tasks and Cloud Scheduler. Only their settings are stored: no message is delivered. */
import type { JsonObject } from '../module.ts';
import { failedPrecondition, invalid, notFound, objectOf, type Reply, stringOf, updateMask } from './call.ts';
import type { Api, Cloud, Request } from './cloud.ts';
import { create, listReply, save } from './standard-methods.ts';

const IMMUTABLE_FIELDS = new Set(['topic', 'filter', 'enableMessageOrdering']);
const QUEUE_NAME_BLOCKED_MS = 3 * 86_400_000;

/** Merges fields into a resource, for a custom method such as `pause`. */
function setFields(
  cloud: Cloud,
  api: Api,
  request: Request,
  fields: JsonObject | undefined,
): Reply | undefined {
  const found = cloud.resources.get(request.key);
  return found && fields && save(cloud, api, request, request.path, { ...found, ...fields });
}

export const pubsub: Api = {
  handle(cloud, request) {
    const { action, body, kind, path } = request;
    const attachedTo = (topic: string) =>
      cloud.children('pubsub/projects/-/subscriptions').filter((each) => each['topic'] === topic);
    const exists = (topic: string) => cloud.resources.has(`pubsub/${topic}`);
    if (kind === 'projects/topics/subscriptions') {
      const topic = path.replace(/\/subscriptions$/, '');
      if (!exists(topic)) return notFound();
      return listReply(
        'subscriptions',
        attachedTo(topic).map(({ name }) => stringOf(name)),
      );
    }
    if (kind === 'projects/snapshots' && action === 'PUT') {
      const source = cloud.resources.get(`pubsub/${stringOf(body['subscription'])}`);
      return source ? create(cloud, pubsub, request, path, { topic: stringOf(source['topic']) }) : notFound();
    }
    switch (action) {
      case 'seek': {
        const [subscription, snapshot] = [path, stringOf(body['snapshot'])].map((name) =>
          cloud.resources.get(`pubsub/${name}`),
        );
        if (subscription === undefined || snapshot === undefined) return notFound();
        return subscription['topic'] === snapshot['topic']
          ? [200, {}]
          : failedPrecondition("The subscription's topic is different from that of the snapshot.");
      }
      case 'PUT': {
        const topics = [body['topic'], objectOf(body['deadLetterPolicy'])['deadLetterTopic']].map(stringOf);
        if (topics.some((topic) => topic !== '' && !exists(topic))) return notFound();
        return create(cloud, pubsub, request, path, body);
      }
      case 'PATCH': {
        const field = updateMask(request).find((name) => IMMUTABLE_FIELDS.has(name));
        return field === undefined ? undefined : invalid(`The field '${field}' is not mutable.`);
      }
      case 'testIamPermissions':
        return listReply('permissions', exists(path) ? (body['permissions'] as string[]) : []);
      case 'DELETE':
        // Subscriptions outlive their deleted topic, and are not reattached to a new topic with the same name.
        for (const each of attachedTo(path)) {
          cloud.resources.set(`pubsub/${stringOf(each['name'])}`, { ...each, topic: '_deleted-topic_' });
        }
        return undefined;
      default:
        return setFields(cloud, pubsub, request, action === 'modifyPushConfig' ? body : undefined);
    }
  },
  complete: (_, resource, { kind }) =>
    kind === 'projects/subscriptions'
      ? {
          ackDeadlineSeconds: 10,
          messageRetentionDuration: '604800s',
          expirationPolicy: { ttl: '2678400s' },
          pushConfig: {},
          ...resource,
          state: 'ACTIVE',
        }
      : resource,
};

export const cloudTasks: Api = {
  handle(cloud, request) {
    const { action, body, key } = request;
    if (action === 'POST') {
      const deletedAt = cloud.queueDeletedAt.get(`cloudtasks/${stringOf(body['name'])}`) ?? -Infinity;
      return deletedAt + QUEUE_NAME_BLOCKED_MS > cloud.now()
        ? failedPrecondition(
            'The queue cannot be created because a queue with this name existed too recently.',
          )
        : undefined;
    }
    if (action === 'DELETE' && cloud.resources.has(key)) cloud.queueDeletedAt.set(key, cloud.now());
    const changes: Readonly<Record<string, JsonObject>> = {
      pause: { state: 'PAUSED' },
      resume: { state: 'RUNNING' },
      purge: { purgeTime: cloud.timestamp() },
    };
    return setFields(cloud, cloudTasks, request, changes[action]);
  },
  complete: (_, queue) => ({
    state: 'RUNNING',
    ...queue,
    rateLimits: {
      maxDispatchesPerSecond: 500,
      maxConcurrentDispatches: 1000,
      maxBurstSize: 100,
      ...objectOf(queue['rateLimits']),
    },
    retryConfig: {
      maxAttempts: 100,
      minBackoff: '0.100s',
      maxBackoff: '3600s',
      maxDoublings: 16,
      ...objectOf(queue['retryConfig']),
    },
  }),
};

export const cloudScheduler: Api = {
  handle(cloud, request) {
    const changes: Readonly<Record<string, JsonObject>> = {
      pause: { state: 'PAUSED' },
      resume: { state: 'ENABLED' },
      run: { lastAttemptTime: cloud.timestamp() },
    };
    return setFields(cloud, cloudScheduler, request, changes[request.action]);
  },
  complete(_, job) {
    const target = objectOf(job['httpTarget']);
    const retryDefaults = {
      maxRetryDuration: '0s',
      minBackoffDuration: '5s',
      maxBackoffDuration: '3600s',
      maxDoublings: 5,
    };
    return {
      state: 'ENABLED',
      attemptDeadline: '180s',
      ...job,
      httpTarget: {
        ...target,
        headers: { 'User-Agent': 'Google-Cloud-Scheduler', ...objectOf(target['headers']) },
      },
      ...('retryConfig' in job && { retryConfig: { ...retryDefaults, ...objectOf(job['retryConfig']) } }),
    };
  },
};
