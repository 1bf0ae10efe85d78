/** The functions `delay`, `fifo` and `pipeline` with Desk and the republisher, on virtual time. */
import { compose } from '#shared/core/compose.ts';
import { PermanentError } from '#shared/core/errors.ts';
import { silent } from '#shared/core/log.ts';
import type { Attributes, OutgoingMessage } from '#shared/core/message.ts';
import { documentClaims } from '#shared/dedup/document-claims.ts';
import { memoryDocuments } from '#shared/dedup/memory.ts';
import { republish } from '#shared/delay/republish.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import type { Records } from '#shared/desk/core/records.ts';
import { keepDeadLetters } from '#shared/desk/dead-letters/store-dead-letters.ts';
import { googleCloud } from '#shared/desk/diagnosis/rest-cloud.ts';
import { deskWorld, topicOf } from '#shared/fixtures/desk-world.ts';
import { memoryStreams } from '#shared/order/memory.ts';
import type { Task } from '#shared/tasks/task-queue.ts';
import { readConfig } from '../../../../functions/src/config/index.ts';
import { createPipeline } from '../../../../functions/src/pipelines.ts';

const CONSUMERS = ['delay', 'fifo', 'pipeline'] as const;
export type Consumer = (typeof CONSUMERS)[number];

/** Changes what Desk writes or reads, to plant a fault. */
export type WrapRecords = (records: Records) => Records;

const QUEUE = 'projects/p/locations/l/queues/q';
const CLAIM_TIMEOUT_MS = 5_000;

const environmentOf = (consumer: Consumer): Record<string, string> => ({
  GOOGLE_CLOUD_PROJECT: 'p',
  CONSUMER: consumer,
  SOURCE_TOPIC: consumer,
  SOURCE_SUBSCRIPTION: consumer,
  RETURN_TOPIC: `${consumer}-return`,
  RETURN_SUBSCRIPTION: `${consumer}-return`,
  TARGET_TOPIC: 'out',
  DEAD_LETTER_TOPIC: 'dead',
  ...(consumer === 'fifo' ? { EXPIRE_AFTER: '1h' } : { DELAY_QUEUE: QUEUE }),
});

export async function deploy(wrapRecords: WrapRecords) {
  const world = deskWorld();
  const { clock, desk, queue, ledger, payloads, deadLetters } = world;
  const [streams, documents] = [memoryStreams({ clock }), memoryDocuments({ clock })];
  /** The output topic refuses a message with this data once. */
  const refusals = new Set<string>();
  const publisher = {
    async publish(message: OutgoingMessage) {
      if (message.topic === topicOf('out') && refusals.delete(Buffer.from(message.data).toString()))
        throw new PermanentError('PUBLISH_REFUSED', 'The schema does not match.');
      return desk.publisher.publish(message);
    },
  };

  const endedTasks = new Set<string>();
  const waitingTasks = () => queue.created.filter(({ name }) => !endedTasks.has(name));
  const findTask = (path: string) => waitingTasks().find(({ name }) => path === `${QUEUE}/tasks/${name}`);
  const allowedTopics = ['out', 'pipeline-return'].map(topicOf);
  const runTask = republish(
    { queue, deadLetters, publisher },
    { clock, log: silent, allowedTopics, ledger, payloads },
  );
  queue.dispatchTo(async ({ name, body, scheduleTimeMs: etaMs }, retryCount) => {
    if (endedTasks.has(name)) return { status: 200 };
    const response = await runTask({ body, etaMs, retryCount });
    if (response.status < 300) endedTasks.add(name);
    return response;
  });
  const cloud = googleCloud(async (address, { method }) => {
    const path = new URL(address).pathname.replace('/v2/', '');
    const toJson = ({ name, body }: Task) => ({
      name: `${QUEUE}/tasks/${name}`,
      httpRequest: { body: Buffer.from(body).toString('base64') },
    });
    if (path === `${QUEUE}/tasks`) return Response.json({ tasks: waitingTasks().map(toJson) });
    const task = findTask(path);
    if (task === undefined) return Response.json({}, { status: 404 });
    if (method === 'DELETE') endedTasks.add(task.name);
    return Response.json(toJson(task));
  });

  const functions = CONSUMERS.map((kind) => ({
    kind,
    sourceTopic: kind,
    returnTopic: `${kind}-return`,
    environment: environmentOf(kind),
  }));
  // No claim expires, because a history ends within the retention.
  const claim = async (key: string) => {
    const document = await documents.read(key);
    return document.kind === 'found' ? { ...document.record, leftMs: 1 } : undefined;
  };
  Object.assign(desk, {
    description: parseDescription(JSON.stringify({ version: 1, project: 'p', functions })),
    records: wrapRecords(desk.records),
    storesOf: () => ({ streams, ledger, payloads, claim }),
    cloud: { ...cloud, read: desk.cloud.read, series: desk.cloud.series },
  });
  world.subscribers.set(topicOf('dead'), ['delay', compose(keepDeadLetters(desk), [])]);
  for (const consumer of CONSUMERS) {
    const { handler } = await createPipeline(readConfig(environmentOf(consumer), consumer), {
      clock,
      log: silent,
      publisher,
      claims: documentClaims(documents, clock, CLAIM_TIMEOUT_MS),
      tasks: queue,
      streams,
      ledger,
      payloads,
      subscriptionWindows: async () => undefined,
    });
    for (const id of [consumer, `${consumer}-return`])
      world.subscribers.set(topicOf(id), [consumer, handler]);
  }

  return {
    world,
    refusals,
    /** Returns the message ID. */
    publish: async (consumer: Consumer, data: string, attributes: Attributes): Promise<string> => {
      const id = await publisher.publish({ topic: topicOf(consumer), data: Buffer.from(data), attributes });
      await clock.advance(1_000);
      return id;
    },
    /** The data of each message that has reached the output topic. */
    output: (): readonly string[] =>
      world.published.filter(({ topic }) => topic === topicOf('out')).map(({ data }) => String(data)),
  };
}

export type Deployment = Awaited<ReturnType<typeof deploy>>;
