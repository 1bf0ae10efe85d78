/** Runs a config file on the stack of `dev` for some virtual minutes, and counts what Google would bill. */
import { setTimeout as sleep } from 'node:timers/promises';
import { PubSub } from '@google-cloud/pubsub';
import { until } from 'pubsub-guarantees-emulator';
import { runServices } from '../../../emulator/src/commands/dev/services.ts';
import { type DevStack, startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { fieldSettings } from '../../../shared/src/config/index.ts';
import { type Counts, startMeter } from './meter.ts';

type Message = Readonly<{ topic: string; attributes: Readonly<Record<string, string>> }>;

/** Each element has the messages of one minute. */
export type Minutes = readonly (readonly Message[])[];

type Measured = Counts & { logLines: number };

/** Messages that arrive together. More would overload a small machine, and the retries would count. */
const BURST_SIZE = 20;
const QUIET_MS = 250;
const BODY = Buffer.from('{}');
/** `dev` lowers the log level, so the lines that a deployed function writes as INFO are DEBUG lines here. */
const DEPLOYED_LINE = /^(?!.*"DEBUG").*"severity"|"released"|"reason":"(duplicate|stale)"/;

export async function measureProject(file: string, minutes: Minutes): Promise<Measured> {
  const lines: string[] = [];
  const log = (line: string): void => void lines.push(line);
  await using resources = new AsyncDisposableStack();
  const stack = await startDevStack(loadConfig(file), { portBase: 0, services: {}, log });
  resources.defer(() => stack.close());
  await fetch(`${stack.addresses.control}/deployment/sweep:pause`, { method: 'POST' });
  stack.clock.freeze();
  const starting = new Set(stack.topology.services.flatMap(({ name, alwaysOn }) => (alwaysOn ? name : [])));
  const onServiceLine = (name: string, line: string): void => {
    if (line.includes('receiver_started')) starting.delete(name);
  };
  resources.defer(runServices(stack, { log: onServiceLine }).close);
  const pubsub = new PubSub({
    projectId: stack.topology.project,
    apiEndpoint: stack.addresses.pubsub,
    emulatorMode: true,
  });
  resources.defer(() => pubsub.close());
  for (const name of Object.keys(stack.config.subscriptions)) resources.defer(readSubscription(pubsub, name));
  const counts = { reads: 0, writes: 0, deletes: 0, pubsubMessages: 0, taskOperations: 0, requests: 0 };
  const countSubscriptions = (topic: string): number =>
    stack.looks.pubsub?.topics().find(({ config }) => config.name === topic)?.subscriptions.length ?? 0;
  resources.defer(startMeter(counts, countSubscriptions));

  const endMinute = async (): Promise<void> => {
    await stack.clock.advance(60_000);
    await untilDelivered(stack);
    counts.requests += await sweep(stack);
    await untilUnchanged(counts);
  };
  // A program's first sweep also checks for unmigrated data and blocked streams.
  await until(async () => (await sweep(stack).catch(() => -1)) >= 0, 'the services are listening');
  await until(() => starting.size === 0, 'the services are pulling');
  await untilUnchanged(counts);
  await endMinute();
  for (const name of Object.keys(counts)) Reflect.set(counts, name, 0);
  lines.length = 0;
  for (const messages of minutes) {
    for (let start = 0; start < messages.length; start += BURST_SIZE) {
      await Promise.all(
        messages
          .slice(start, start + BURST_SIZE)
          .map(({ topic, attributes }) => pubsub.topic(topic).publishMessage({ data: BODY, attributes })),
      );
      await untilDelivered(stack);
    }
    await endMinute();
  }
  return {
    ...counts,
    deletes: counts.deletes + countExpiringDocuments(stack),
    logLines: lines.filter((line) => DEPLOYED_LINE.test(line)).length,
  };
}

/** Does the work of Cloud Scheduler, and returns the number of its requests. */
async function sweep(stack: DevStack): Promise<number> {
  const { functions, services } = stack.urls();
  const urls = [
    ...stack.topology.functions.flatMap(({ name, swept }) => (swept ? `${functions[name]}/sweep` : [])),
    ...stack.topology.services.flatMap(({ name, endpoint }) =>
      endpoint ? `${services[name]}${endpoint.path}?sweep` : [],
    ),
  ];
  for (const url of urls) {
    const response = await fetch(url, { method: 'POST' });
    if (!response.ok) throw new Error(`${url} returned ${response.status}: ${await response.text()}`);
  }
  return urls.length;
}

/** Acknowledges every message, and replies to a saga's command as a participant does. Returns a function that stops. */
function readSubscription(pubsub: PubSub, name: string): () => Promise<void> {
  const subscription = pubsub.subscription(name).on('message', (message) => {
    const { replyTo, dedupId, ...command } = message.attributes;
    if (replyTo === undefined) return message.ack();
    const attributes = { ...command, sagaOutcome: 'done', dedupId: `reply-${dedupId}` };
    void pubsub
      .topic(replyTo)
      .publishMessage({ data: BODY, attributes })
      .then(() => message.ack());
  });
  return () => subscription.close();
}

function untilDelivered({ looks }: DevStack): Promise<unknown> {
  const listBusy = (): string[] =>
    (looks.pubsub?.subscriptions() ?? [])
      .filter(({ waiting, inFlight }) => waiting + inFlight > 0)
      .map(({ config: { name } }) => name);
  return until(
    () => listBusy().length === 0,
    () => `${listBusy().join(', ')} are empty`,
  );
}

/** A process that pulls sweeps on its own timer, and a stream saves its position after the acknowledgement. */
async function untilUnchanged(counts: Counts): Promise<void> {
  for (let before = ''; before !== JSON.stringify(counts); await sleep(QUIET_MS))
    before = JSON.stringify(counts);
}

/** Firestore bills the deletion of each document that has a TTL. */
function countExpiringDocuments({ looks, config }: DevStack): number {
  const { firestore } = looks;
  const ttlFields = fieldSettings().filter(({ isTtl }) => isTtl);
  return (firestore?.collections() ?? []).flatMap(({ database, path }) => {
    const ttl = ttlFields.find(({ suffix }) => path.endsWith(`${config.database.prefix}-${suffix}`));
    return (
      firestore?.documents(database, path, Infinity).filter(({ fields }) => ttl && fields[ttl.field]) ?? []
    );
  }).length;
}
