/** A local stack that takes the shape of a stage, with the real functions and the real republisher of either release. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { environmentOf, freePort, seedFrom, startStack } from 'pubsub-guarantees-emulator';
import { functionsFrameworkPath, PROGRAM_SOURCES } from '../../../src/assets.ts';
import { type Child, createChild } from '../../../../emulator/src/stack/child.ts';
import { listOf, objectOf, stringOf } from '../google/call.ts';
import type { JsonObject } from '../module.ts';
import { checkOutPrevious } from '../upgrade.ts';
import { CHANGEABLE_SETTINGS, type Program, REPUBLISHER, type Stage } from './stage.ts';

type Attributes = Readonly<Record<string, string>>;
type Received = Readonly<{ text: string; attributes: Attributes }>;

export type EmulatedProject = Readonly<{
  /** Adds the new topics and subscriptions, updates the other subscriptions, and replaces the changed programs. */
  enter(stage: Stage): Promise<void>;
  publish(topic: string, text: string, attributes?: Attributes): Promise<void>;
  /** Moves the clock, and calls the sweeps after each minute. */
  run(minutes: number): Promise<void>;
  subscribe(id: string, topic: string): Promise<void>;
  /** Pulls and acknowledges the waiting messages. */
  receive(id: string): Promise<readonly Received[]>;
  /** The programs' output, for an assertion's message. */
  log(): string;
}>;

const PROJECT = 'projects/demo-project';
const CHECKOUT = join(import.meta.dirname, '../../../..');

async function send(method: string, url: string, body: object = {}): Promise<JsonObject> {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
  const text = await response.text();
  assert.ok(response.ok, `${method} ${url}: ${text}`);
  return JSON.parse(text || '{}') as JsonObject;
}

/** `first` is the previous release's deployment. Any other code is today's. */
export async function startEmulatedProject(t: TestContext, first: Stage): Promise<EmulatedProject> {
  const ports = new Map<string, number>();
  for (const name of Object.keys(first.programs)) ports.set(name, await freePort());
  const urlOf = (name: string): string => `http://127.0.0.1:${ports.get(name)}`;
  const queues = ['delay', 'wake'].map((id) => ({
    name: `${PROJECT}/locations/europe-west1/queues/${id}`,
    retryConfig: { maxAttempts: -1, minBackoff: '1s', maxBackoff: '300s' },
  }));
  const stack = await startStack({ appEngine: urlOf(REPUBLISHER), seed: seedFrom({ queues }) });
  const children = new Map<string, Child>();
  t.after(async () => {
    await Promise.all([...children.values()].map((child) => child.stop()));
    await stack.close();
  });
  const lines: string[] = [];
  let stage: Stage = { topics: [], subscriptions: {}, programs: {} };
  const call = async (method: string, path: string, body?: object): Promise<JsonObject> =>
    send(method, `http://${stack.addresses.pubsub}/v1/${PROJECT}/${path}`, body);

  async function release(name: string, { code, entryPoint, variables }: Program): Promise<void> {
    const checkout = code === first.programs[name]?.code ? checkOutPrevious() : CHECKOUT;
    const port = ports.get(name) ?? 0;
    const source = `--source=${join(checkout, PROGRAM_SOURCES.singleFunction)}`;
    const child = createChild({
      name,
      port,
      log: (line) => lines.push(line),
      args: entryPoint
        ? [functionsFrameworkPath(), `--target=${entryPoint}`, source, '--signature-type=http']
        : [join(checkout, PROGRAM_SOURCES.republisher)],
      env: {
        ...variables,
        ...environmentOf(stack.addresses),
        PORT: String(port),
        ...('WAKE_URL' in variables && { WAKE_URL: urlOf(name) }),
        ...(entryPoint
          ? { FUNCTION_TARGET: entryPoint }
          : { GAE_ENV: 'standard', GAE_SERVICE: name, GAE_APPLICATION: 'demo-project' }),
      },
    });
    await children.get(name)?.stop();
    children.set(name, child);
    await child.start();
  }

  return {
    async enter(next) {
      for (const id of next.topics) if (!stage.topics.includes(id)) await call('PUT', `topics/${id}`);
      for (const [name, program] of Object.entries(next.programs))
        if (!isDeepStrictEqual(program, stage.programs[name])) await release(name, program);
      for (const [id, { pushTo, settings }] of Object.entries(next.subscriptions)) {
        const subscription = { ...settings, pushConfig: { pushEndpoint: pushTo && urlOf(pushTo) } };
        const updateMask = ['pushConfig', ...CHANGEABLE_SETTINGS].join();
        if (!(id in stage.subscriptions)) await call('PUT', `subscriptions/${id}`, subscription);
        else if (!isDeepStrictEqual(next.subscriptions[id], stage.subscriptions[id]))
          await call('PATCH', `subscriptions/${id}`, { subscription, updateMask });
      }
      stage = next;
    },
    async publish(topic, text, attributes) {
      await call('POST', `topics/${topic}:publish`, { messages: [{ data: btoa(text), attributes }] });
    },
    async run(minutes) {
      for (let minute = 0; minute < minutes; minute += 1) {
        await stack.clock.advance(60_000);
        for (const [name, { entryPoint }] of Object.entries(stage.programs))
          if (entryPoint === 'pipeline') await send('POST', `${urlOf(name)}/sweep`);
      }
    },
    async subscribe(id, topic) {
      await call('PUT', `subscriptions/${id}`, { topic: `${PROJECT}/topics/${topic}` });
    },
    async receive(id) {
      const reply = await call('POST', `subscriptions/${id}:pull`, {
        maxMessages: 1_000,
        returnImmediately: true,
      });
      const received = listOf(reply['receivedMessages']);
      const ackIds = received.map(({ ackId }) => ackId);
      if (ackIds.length > 0) await call('POST', `subscriptions/${id}:acknowledge`, { ackIds });
      return received.map(({ message }) => ({
        text: atob(stringOf(objectOf(message)['data'])).trim(),
        attributes: objectOf(objectOf(message)['attributes']) as Attributes,
      }));
    },
    log: () => lines.join('\n'),
  };
}
