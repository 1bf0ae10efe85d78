/**
 * Runs the runbook for a message that crashes a function, with the real gcloud and a process that really dies. The local
 * stack has no Cloud Run, so `startFront` stands in for it, and takes its limit from the two `gcloud run` commands.
 */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { until } from 'pubsub-guarantees-emulator';
import { startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { isPortListening } from '../../../emulator/src/stack/child.ts';
import { folder } from '../../../emulator/src/stack/cli-fixture.ts';
import { blocksRunBy } from '../code-blocks.ts';
import { MINUTE_MS, publishMessages } from './subscriber-fixture.ts';

const skip = spawnSync('which', ['gcloud']).status !== 0 && 'gcloud is not installed';
const BIN = fileURLToPath(new URL('../../../shared/bin/pubsub-guarantees.js', import.meta.url));
const NAME = 'entries';
const HEALTHY_KEYS = ['a', 'b', 'c'];
const STEP_MS = 2 * MINUTE_MS;

const [
  listBlocked,
  skipNumber,
  setNames,
  isolate,
  restore,
  addPolicy,
  listLetters,
  removePolicy,
  discard,
  ...unused
] = blocksRunBy('docs/incidents/crashing-message.md', import.meta.url);
assert.deepEqual(unused, [], 'the test must run every block');

const untilListening = (url: string): Promise<unknown> =>
  until(() => isPortListening(Number(new URL(url).port)), 'the function runs', 25);

/** Like Cloud Run with one instance: a request waits while that instance starts, or has reached its concurrency. */
async function startFront(t: TestContext, functionUrl: string) {
  const limits = { concurrency: 80, openRequests: 0 };
  const forward = async (body: Buffer): Promise<number> => {
    await until(() => limits.openRequests < limits.concurrency && (limits.openRequests += 1));
    try {
      await untilListening(functionUrl);
      const headers = { 'content-type': 'application/json' };
      return (await fetch(functionUrl, { method: 'POST', headers, body: body.toString() })).status;
    } finally {
      limits.openRequests -= 1;
    }
  };
  const server = createServer((request, response) => {
    const respond = (status: number): void => void response.writeHead(status).end();
    buffer(request)
      .then(forward)
      .then(respond, () => respond(503));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return {
    pushEndpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    update: (command = ''): void => {
      limits.concurrency = Number(
        /^gcloud run services update \$name --concurrency=(\d+) /.exec(command)?.[1],
      );
    },
  };
}

const messageOf = (key: string, number: number, text = `${key}:${number}`): object => ({
  data: btoa(text),
  orderingKey: key,
  attributes: { dedupId: `${key}-${number}`, sequenceKey: key, sequence: String(number) },
});

async function startFunction(t: TestContext, settings: string) {
  const path = folder(t);
  writeFileSync(
    path('pubsub-guarantees.yaml'),
    `functions: { ${NAME}: { ${settings}, from: changes, to: output } }\nsubscriptions: { reader: { topic: output } }`,
  );
  const config = loadConfig(path('pubsub-guarantees.yaml'));
  const NODE_OPTIONS = `--import=${import.meta.resolve('./crash-preload.ts')}`;
  Object.assign(config.functions[NAME]?.env ?? {}, { NODE_OPTIONS });
  const state = { crashes: 0, round: 0 };
  const log = (line: string): void => void (line.includes('exited unexpectedly') && (state.crashes += 1));
  const options = { portBase: 0, isolate: true, log };
  const stack = await startDevStack(config, options);
  t.after(() => stack.close());
  const { control, project, functions } = stack.addresses;

  async function call<Body>(resource: string, body?: object): Promise<Body> {
    const request = body && { method: 'POST', body: JSON.stringify(body) };
    const response = await fetch(`${control}/v1/projects/${project}/${resource}`, request);
    assert.equal(response.status, 200, resource);
    return (await response.json()) as Body;
  }
  const functionUrl = functions[NAME] ?? '';
  const { pushEndpoint, update } = await startFront(t, functionUrl);
  for (const suffix of ['push', 'return'])
    await call(`subscriptions/${NAME}-${suffix}:modifyPushConfig`, { pushConfig: { pushEndpoint } });
  const publish = (key: string, number: number, text?: string): Promise<void> =>
    publishMessages({ stack }, 'changes', [messageOf(key, number, text)]);
  const received: string[] = [];
  async function step(): Promise<void> {
    await untilListening(functionUrl);
    await stack.clock.advance(STEP_MS);
    type Pulled = { receivedMessages?: { ackId: string; message: { data: string } }[] };
    const request = { maxMessages: 1_000, returnImmediately: true };
    const { receivedMessages = [] } = await call<Pulled>('subscriptions/reader:pull', request);
    received.push(...receivedMessages.map(({ message }) => atob(message.data)));
    const ackIds = receivedMessages.map(({ ackId }) => ackId);
    if (ackIds.length > 0) await call('subscriptions/reader:acknowledge', { ackIds });
  }
  /** A crash can repeat a message. */
  const numbersOf = (key: string): number[] =>
    [...new Set(received)]
      .filter((text) => text.startsWith(`${key}:`))
      .map((text) => Number(text.split(':')[1]));

  return {
    state,
    publish,
    numbersOf,
    updateService: update,
    publishReturns: (messages: readonly object[]) => publishMessages({ stack }, `${NAME}-return`, messages),
    async runTraffic(minutes: number): Promise<void> {
      for (let elapsedMs = 0; elapsedMs < minutes * MINUTE_MS; elapsedMs += STEP_MS) {
        await step();
        state.round += 1;
        for (const key of HEALTHY_KEYS) await publish(key, state.round);
      }
    },
    async assertHealthyKeysAreComplete(): Promise<void> {
      const expected = Array.from({ length: state.round }, (_, index) => index + 1);
      const isComplete = (): boolean => HEALTHY_KEYS.every((key) => numbersOf(key).length === state.round);
      for (let elapsedMs = 0; elapsedMs < 5 * MINUTE_MS && !isComplete(); elapsedMs += STEP_MS) await step();
      for (const key of HEALTHY_KEYS) assert.deepEqual(numbersOf(key), expected, key);
    },
    readDeployment: (): Promise<unknown[]> =>
      Promise.all([
        ...['push', 'return'].flatMap((suffix) => [
          call(`subscriptions/${NAME}-${suffix}`),
          call<{ bindings?: object }>(`subscriptions/${NAME}-${suffix}:getIamPolicy`).then(
            ({ bindings }) => bindings,
          ),
        ]),
        call<{ bindings?: object }>(`topics/${NAME}-dead-letters:getIamPolicy`).then(
          ({ bindings }) => bindings,
        ),
      ]),
    /** Returns the block's standard output. */
    run: async (block = '', values: Record<string, string> = {}): Promise<string> => {
      const placeholders = { NAME, PROJECT_ID: project, PROJECT_NUMBER: '123456789', ...values };
      const script = `${setNames}${block}`.replaceAll(
        /\b[A-Z_]{2,}\b/g,
        (word) => Reflect.get(placeholders, word) ?? word,
      );
      const env = {
        ...process.env,
        ...stack.environment,
        CLOUDSDK_COMPONENT_MANAGER_DISABLE_UPDATE_CHECK: 'true',
        CLOUDSDK_CONFIG: path('gcloud'),
        CLOUDSDK_CORE_CHECK_GCE_METADATA: 'false',
      };
      const alias = `desk() { "${process.execPath}" "${BIN}" desk "$@"; }`;
      return (await promisify(execFile)('sh', ['-ec', `${alias}\n${script}`], { env, cwd: path('.') }))
        .stdout;
    },
  };
}

const idsIn = (list: string): string[] => [...new Set(list.match(/\b[0-9a-f]{24}\b/g))];

for (const settings of ['kind: dedup, orderingKeys: true', 'kind: fifo']) {
  void test(`the runbook removes only the messages that crash a function on arrival (${settings})`, {
    skip,
  }, async (t) => {
    const { state, publish, numbersOf, run, ...rest } = await startFunction(t, settings);
    const deployed = await rest.readDeployment();
    await publish('bad', 1);
    await rest.runTraffic(1);
    await rest.assertHealthyKeysAreComplete();
    await publish('bad', 2, 'crash on arrival');
    await until(() => state.crashes > 0, 'the function has crashed');
    await rest.runTraffic(1);
    await publish('bad', 3);
    await rest.runTraffic(16);
    await rest.assertHealthyKeysAreComplete();
    // The healthy message is in flight at the first crash, so both have the same backoff.
    const together = [messageOf('retried', 1, 'crash on arrival'), messageOf('beside', 1)];
    await rest.publishReturns(together.map((message) => ({ ...message, orderingKey: '' })));
    await rest.runTraffic(16);
    await rest.assertHealthyKeysAreComplete();
    assert.deepEqual([numbersOf('bad'), idsIn(await run(listLetters))], [[1], []]);
    assert.ok(state.crashes >= 10, `${state.crashes} crashes`);

    rest.updateService(isolate);
    await rest.runTraffic(15);
    rest.updateService(restore);
    await run(addPolicy);
    await rest.runTraffic(60);
    const list = await run(listLetters);
    assert.equal(list.match(/MAX_DELIVERY_ATTEMPTS/g)?.length, 2, list);
    assert.deepEqual(numbersOf('beside'), [1]);
    await run(removePolicy);
    assert.deepEqual(await rest.readDeployment(), deployed);
    const crashes = state.crashes;
    for (const ID of idsIn(list)) await run(discard, { ID });
    if (settings.includes('fifo')) {
      assert.deepEqual(numbersOf('bad'), [1]);
      await run(skipNumber, { KEY: 'bad' });
    }
    await rest.runTraffic(11);
    await rest.assertHealthyKeysAreComplete();
    assert.deepEqual([numbersOf('bad'), state.crashes, idsIn(await run(listLetters))], [[1, 3], crashes, []]);
  });
}

void test('a message that crashes fifo while it is forwarded blocks only its stream, until it is skipped', async (t) => {
  const { state, publish, numbersOf, run, ...rest } = await startFunction(t, 'kind: fifo');
  await publish('bad', 1);
  await rest.runTraffic(1);
  await publish('bad', 2, 'crash on publish');
  await publish('bad', 3);
  await rest.runTraffic(30);
  await rest.assertHealthyKeysAreComplete();
  const blocked = await run(listBlocked);
  assert.equal(blocked.match(/ATTEMPTS_EXHAUSTED/g)?.length, 1, blocked);
  assert.match(blocked, /\bbad\b/);
  assert.deepEqual([numbersOf('bad'), idsIn(await run(listLetters))], [[1], []]);

  const crashes = state.crashes;
  await run(skipNumber, { KEY: 'bad' });
  await rest.runTraffic(11);
  await rest.assertHealthyKeysAreComplete();
  assert.deepEqual([numbersOf('bad'), state.crashes], [[1, 3], crashes]);
  assert.equal(idsIn(await run(listLetters)).length, 1);
});
