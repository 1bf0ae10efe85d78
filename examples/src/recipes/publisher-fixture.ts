/** Runs numbered publishers with faults, and reads their effects at the manual's ordered subscriber. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import type { TestContext } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { until } from 'pubsub-guarantees-emulator';
import type { Action, IncomingCall } from '../../../emulator/src/faults/index.ts';
import { blocksRunBy } from '../code-blocks.ts';
import type { Command } from './language-tests.ts';
import { type Program, type Shop, startShop } from './shop-fixture.ts';

export type Fault = Readonly<{ method: 'BatchGetDocuments' | 'Commit' | 'Publish'; action: Action }>;
/** Injects its fault into one call that contains `text`, after `skipCount` such calls. A kill ends `program`. */
export type Trap = Fault & Readonly<{ text: string; program?: Program }> & { skipCount?: number };

type Forwarded = Readonly<{ data: string; attributes: Readonly<Record<string, string>> }>;

export const NODE_PUBLISHER: Command = [
  process.execPath,
  '--conditions=source',
  join(import.meta.dirname, 'publish-numbered.ts'),
];
export const NODE_DRIVER: Command = [
  process.execPath,
  '--conditions=source',
  join(import.meta.dirname, 'drivers/driver.ts'),
];
const SUBSCRIBER: Command = [process.execPath, join(import.meta.dirname, 'subscribe-in-order.ts')];
const [OUTBOX_KEY = ''] = blocksRunBy('docs/recipes/numbered-publisher.md', import.meta.url);
const MINUTE_MS = 60_000;

/** Gives a driver the attributes of each event. See drivers/README.md. */
export const withAttributes = (driver: Command, attributes: Readonly<Record<string, object>>): Command => [
  'env',
  `ATTRIBUTES=${JSON.stringify(attributes)}`,
  ...driver,
];

export const kill = (when: 'before' | 'after', method: Fault['method']): Fault => ({
  method,
  action: { type: 'kill-caller', when },
});

/** Returns a request as JSON in which bytes are readable. */
const textOf = ({ request }: IncomingCall): string =>
  JSON.stringify(request, (_key, value: { type?: string; data: number[] } | null) =>
    value?.type === 'Buffer' ? Buffer.from(value.data).toString('latin1') : value,
  );

export class PublisherShop {
  readonly shop: Shop;
  readonly firestore: Firestore;
  /** The requests that reached Pub/Sub for the topic `parcels`, including those that a fault hit. */
  readonly publishes: string[] = [];
  /** The faults that have not fired yet. */
  readonly traps: Set<Trap> = new Set();

  /** `additions` extends the README's file and the page's key `outbox`. */
  static async start(t: TestContext, additions = ''): Promise<PublisherShop> {
    const publishers = new PublisherShop(await startShop(t, OUTBOX_KEY + additions));
    t.after(() => publishers.firestore.terminate());
    await publishers.#request('PUT', 'subscriptions/audit', {
      topic: publishers.#subscription('tracking')?.config.topic,
    });
    return publishers;
  }

  private constructor(shop: Shop) {
    this.shop = shop;
    const { addresses, config, faults } = shop.stack;
    process.env['METADATA_SERVER_DETECTION'] ??= 'none';
    this.firestore = new Firestore({
      projectId: addresses.project,
      databaseId: config.database.name,
      host: addresses.firestore,
      ssl: false,
    });
    // Several publishers run at once, so each trap kills its own.
    faults.attachCaller({
      kill: async () => {},
      onCall: async (call) => {
        const isPublish = call.method === 'Publish' && call.resource.endsWith('/topics/parcels');
        if (!isPublish && call.method !== 'Commit' && call.method !== 'BatchGetDocuments') return {};
        const request = textOf(call);
        if (isPublish) this.publishes.push(request);
        const trap = [...this.traps].find(
          ({ method, text }) => method === call.method && request.includes(text),
        );
        if (trap === undefined) return {};
        if (trap.skipCount) {
          trap.skipCount -= 1;
          return {};
        }
        this.traps.delete(trap);
        const { action, program } = trap;
        if (action.type !== 'kill-caller') return { action };
        const killProgram = (): void => void program?.child.kill('SIGKILL');
        if (action.when === 'after') return { action: { type: 'lose-reply' }, applied: killProgram };
        killProgram();
        return { action: { type: 'fail' } };
      },
    });
  }

  /** Runs a program that must succeed. */
  async run(command: Command): Promise<void> {
    assert.equal(await this.shop.start(command).ended, 0, this.shop.errors.slice(-30).join('\n'));
  }

  /** Resolves to the program's exit code. */
  async runWithFault(command: Command, fault: Trap): Promise<number | null> {
    const program = this.shop.start(command);
    const trap = { ...fault, program };
    this.traps.add(trap);
    const code = await program.ended;
    assert.ok(!this.traps.has(trap), `The fault must fire.\n${this.shop.errors.slice(-30).join('\n')}`);
    return code;
  }

  /**
   * Lets half an hour pass, with a sweep after each step, and then drains the subscriptions. Returns the rows that the
   * subscriber has committed, with one character for each byte.
   */
  async effects(subscriptions: readonly string[] = ['tracking']): Promise<string[]> {
    const { stack, start, path, errors } = this.shop;
    for (const minutes of [2, 2, 6, 10, 10]) await stack.clock.advance(minutes * MINUTE_MS);
    const isDrained = (name: string): boolean => {
      const found = this.#subscription(name);
      return found?.waiting === 0 && found.inFlight === 0;
    };
    for (const name of subscriptions) {
      assert.ok(!isDrained(name), `No message has reached ${name}.`);
      start([...SUBSCRIBER, name]);
      await until(
        () => isDrained(name),
        () => `${name} is drained: ${errors.slice(-30).join('\n')}`,
        50,
      );
    }
    using database = new DatabaseSync(path('subscriber.db'), { timeout: MINUTE_MS });
    const rows = database.prepare('SELECT data FROM events ORDER BY rowid').all();
    return rows.map(({ data }) => Buffer.from(data as Uint8Array).toString('latin1'));
  }

  /** Returns the messages that `tracking` has received, in any order. Call it once, after `effects`. */
  async forwarded(): Promise<Forwarded[]> {
    const request = { maxMessages: 1_000, returnImmediately: true };
    const reply = await this.#request('POST', 'subscriptions/audit:pull', request);
    const { receivedMessages } = reply as { receivedMessages: { message: Forwarded }[] };
    return receivedMessages.map(({ message }) => ({
      data: atob(message.data),
      attributes: message.attributes,
    }));
  }

  /** Returns how many numbers all counters have given out. The subscriber would hide a second number with the same ID. */
  async numbersTaken(): Promise<number> {
    const { docs } = await this.firestore
      .collection(`${this.shop.stack.config.database.prefix}-counters`)
      .get();
    return docs.reduce((sum, counter) => sum + Number(counter.get('next')) - 1, 0);
  }

  #subscription(name: string) {
    return this.shop.stack.looks.pubsub
      ?.subscriptions()
      .find(({ config }) => config.name.endsWith(`/${name}`));
  }

  async #request(method: string, path: string, body: object): Promise<unknown> {
    const { control, project } = this.shop.stack.addresses;
    const response = await fetch(`${control}/v1/projects/${project}/${path}`, {
      method,
      body: JSON.stringify(body),
    });
    assert.equal(response.status, 200, path);
    return response.json();
  }
}
