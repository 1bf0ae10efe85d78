/** The tests that every language's examples must pass, through the `pipeline` function and on a frozen clock. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type Toolkit, until } from 'pubsub-guarantees-emulator';

export type Command = readonly [program: string, ...args: string[]];
type Attributes = Readonly<Record<string, string>>;
type Received = Readonly<{ data: string; attributes: Attributes; publishTime: string }>;
type Pulled = Readonly<{ receivedMessages?: { ackId: string; message: Received }[] }>;

const HOUR_MS = 3_600_000;

/** Runs commands in the folder of one language, and reaches the same stack over REST. */
export class Examples {
  readonly toolkit: Toolkit;
  readonly language: string;
  readonly #options: Readonly<{ cwd: string; env: NodeJS.ProcessEnv }>;

  constructor(toolkit: Toolkit, language: string) {
    this.toolkit = toolkit;
    this.language = language;
    const { pubsub, project } = toolkit.addresses;
    this.#options = {
      cwd: fileURLToPath(new URL(`../../${language}`, import.meta.url)),
      env: {
        ...process.env,
        PUBSUB_EMULATOR_HOST: pubsub,
        GOOGLE_CLOUD_PROJECT: project,
        TZ: 'Europe/Warsaw',
      },
    };
  }

  /** Empties the stack, freezes its clock at a whole hour and returns that time. */
  async reset(): Promise<number> {
    const { clock } = this.toolkit;
    await this.toolkit.reset();
    clock.freeze();
    await clock.advance(HOUR_MS - (clock.now() % HOUR_MS));
    return clock.now();
  }

  /** Returns the lines of the output. */
  async run([program, ...args]: Command): Promise<string[]> {
    const { stdout } = await promisify(execFile)(program, args, { ...this.#options, timeout: 600_000 });
    return stdout.trimEnd().split('\n');
  }

  /** Returns a function that waits for a number of different lines. A redelivery prints the same line again. */
  start(t: TestContext, [program, ...args]: Command): (count: number) => Promise<string[]> {
    const child = spawn(program, args, { ...this.#options, stdio: ['ignore', 'pipe', 'inherit'] });
    const ended = once(child, 'close');
    t.after(() => child.kill('SIGKILL') && ended);
    const lines = new Set<string>();
    createInterface(child.stdout).on('line', (line) => lines.add(line));
    return async (count) => {
      await until(
        () => lines.size >= count || child.exitCode !== null,
        () => `${count} lines: ${[...lines].join()}`,
      );
      return [...lines];
    };
  }

  async publish(text: string, attributes: Attributes): Promise<void> {
    await this.#post('topics/pipeline-in:publish', { messages: [{ data: btoa(text), attributes }] });
  }

  /** Returns and acknowledges the messages that have reached a topic. */
  async pull(topic: string): Promise<Received[]> {
    const path = `subscriptions/${topic}-sub`;
    const request = { maxMessages: 1_000, returnImmediately: true };
    const { receivedMessages = [] } = (await this.#post(`${path}:pull`, request)) as Pulled;
    if (receivedMessages.length === 0) return [];
    await this.#post(`${path}:acknowledge`, { ackIds: receivedMessages.map(({ ackId }) => ackId) });
    const messages = receivedMessages.map(({ message }) => ({
      ...message,
      data: Buffer.from(message.data, 'base64').toString(),
    }));
    return [...messages, ...(await this.pull(topic))];
  }

  async #post(path: string, body: object): Promise<unknown> {
    const { control, project } = this.toolkit.addresses;
    const response = await fetch(`${control}/v1/projects/${project}/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
    });
    assert.equal(response.status, 200, path);
    return response.json();
  }
}

export function testExamples(
  examples: Examples,
  commandOf: (example: 'Publish' | 'Subscribe' | 'Forms') => Command,
  options: Readonly<{ skip: string | false }>,
): void {
  const {
    language,
    toolkit: { clock },
  } = examples;

  void test(
    `${language}: the subscriber receives the published messages with their IDs and in order`,
    options,
    async (t) => {
      await examples.reset();
      await examples.run(commandOf('Publish'));
      await clock.advance(2_000);
      clock.resume();
      const lines = await examples.start(t, commandOf('Subscribe'))(4);
      const texts = lines.map((line) => line.split(' ')[0] ?? '');
      assert.deepEqual(texts.toSorted(), ['packed', 'paid', 'reminder', 'shipped']);
      assert.ok(
        lines.includes('paid payment-42') && texts.indexOf('packed') < texts.indexOf('shipped'),
        lines.join(),
      );
    },
  );

  void test(
    `${language}: a message in each printed form arrives once, on time and in order`,
    options,
    async (t) => {
      const startMs = await examples.reset();
      const published = await examples.run([...commandOf('Forms'), String(startMs / 1_000)]);
      const expected = published.filter((text) => !text.startsWith('never'));
      await clock.advance(HOUR_MS + 1_000);
      for (const scheduleKey of ['macro', 'prefix'])
        await examples.publish('', { scheduleKey, cancel: 'true' });
      await clock.advance(24 * HOUR_MS);
      const deadLetters = await examples.pull('dead-letters');
      const received = await examples.pull('pipeline-out');
      await clock.advance(120 * 24 * HOUR_MS);
      received.push(...(await examples.pull('pipeline-out')));

      const ambiguous = published.filter((text) => text.startsWith('never') && !text.includes('canceled'));
      assert.deepEqual(deadLetters.map(({ data }) => data).toSorted(), ambiguous.toSorted());
      const arrivals = received.map(({ data, publishTime }) =>
        data.replace(/^\w+/, String(Date.parse(publishTime) - startMs)),
      );
      assert.deepEqual(arrivals.toSorted(), expected.toSorted());
      const isOrdered = (text: string): boolean => text.includes('sequenceKey');
      assert.deepEqual(arrivals.filter(isOrdered), published.filter(isOrdered).toReversed());
      assert.deepEqual(
        received.flatMap(({ attributes }) => attributes['sequence'] ?? []),
        ['1', '2', '3', '4'],
      );
      t.diagnostic(
        `${arrivals.length} messages arrived, and ${ambiguous.length} ambiguous values were dead-lettered`,
      );
    },
  );
}
