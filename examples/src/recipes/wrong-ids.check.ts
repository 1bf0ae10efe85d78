/**
 * Runs the runbook for wrong IDs as it is printed, for each kind of consumer and mistake. All consumers share one
 * stack. The real command table parses each printed line, which then runs in this process.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { type Attributes, systemClock } from 'pubsub-guarantees';
import { type App, guarantees } from 'pubsub-guarantees/app';
import { parseDescription } from 'pubsub-guarantees/desk';
import { type OpenedDesk, openDesk } from 'pubsub-guarantees/desk/firestore';
import { until } from 'pubsub-guarantees-emulator';
import { type DevStack, startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../deploy/src/config/index.ts';
import { folder } from '../../../emulator/src/stack/cli-fixture.ts';
import { forEachWithConcurrency } from '../../../shared/src/async/pool.ts';
import { runDesk } from '../../../shared/src/cli/run-desk.ts';
import { readDeskLine } from '../../../shared/src/fixtures/command-line.ts';
import { silent } from '../../../shared/src/core/log.ts';
import { blocksRunBy } from '../code-blocks.ts';
import { publishMessages } from './subscriber-fixture.ts';

const PAGE = 'docs/incidents/wrong-ids.md';
const [
  groups,
  list,
  discard,
  rename,
  retry,
  review,
  discardCopies,
  draft,
  sendData,
  sendAttributes,
  check,
  correction,
  ...unused
] = blocksRunBy(PAGE, import.meta.url);
assert.deepEqual(unused, [], 'the test must run every block');

const DRAFT_EXIT_CODE = 3;
const MAX_RUNNING_PLANS = 4;
const ACTOR = { name: 'operator', how: 'command line', role: 'editor' } as const;

/** Two events have equal data if they differ only in the attribute `shop`. An event that appears again is a copy. */
type Event = `${number}${'a' | 'b'}`;
const HEALTHY_EVENT = '1a';
const FIRST_EVENTS: readonly Event[] = [HEALTHY_EVENT, '2a'];
const EVENTS_BEFORE_ACK: readonly Event[] = ['3a'];
const LATER_EVENTS: readonly Event[] = ['1a', '2a', '2b', '2b', '3a', '4a', '4a', '4b', '4b', '5a'];
const ALL_EVENTS = [...new Set([...FIRST_EVENTS, ...EVENTS_BEFORE_ACK, ...LATER_EVENTS])];
/** Every event but the healthy one belongs to this customer. */
const CUSTOMER = 17;

const KINDS = ['firestore', 'redis', 'postgres', 'pipeline', 'subscriber'] as const;
const MISTAKES = ['constant', 'empty', 'selector'] as const;
const CONSUMERS = KINDS.flatMap((kind) =>
  MISTAKES.flatMap((mistake) =>
    ['ack', 'deadLetter'].map((onConflict) => {
      // A function's name has at most 20 characters.
      const name = [kind, mistake, onConflict].map((word) => word.slice(0, 4)).join('-');
      return { name, kind, mistake, onConflict };
    }),
  ),
);
type Consumer = (typeof CONSUMERS)[number];
const hasSelector = ({ mistake }: Consumer): boolean => mistake === 'selector';

/** The settings that change during the incident. `select` is a line of YAML. */
type Release = Readonly<{ mayAck(consumer: Consumer): boolean; select: string }>;
const WRONG_SELECT = 'select: { dedupId: body:/customer }';

function configOf({ mayAck, select }: Release): string {
  const entryOf = (consumer: Consumer): string => {
    const { name, kind } = consumer;
    const onConflict = mayAck(consumer) ? consumer.onConflict : 'deadLetter';
    const settings =
      kind === 'subscriber'
        ? [`topic: ${name}-in`, `once: { onConflict: ${onConflict} }`]
        : [
            ...(kind === 'pipeline' ? ['kind: pipeline'] : ['kind: dedup', `store: ${kind}`]),
            `from: ${name}-in`,
            'to: forwarded',
            `env: { DEDUP_ON_CONFLICT: ${onConflict} }`,
          ];
    return [`  ${name}:`, ...settings, ...(hasSelector(consumer) ? [select] : [])].join('\n    ');
  };
  return [
    'stores: { postgres: {}, redis: {} }',
    'functions:',
    ...CONSUMERS.filter(({ kind }) => kind !== 'subscriber').map(entryOf),
    'subscriptions: { output: { topic: forwarded } }',
    'subscribers:',
    ...CONSUMERS.filter(({ kind }) => kind === 'subscriber').map(entryOf),
  ].join('\n');
}

/** The stack, the team's program and Desk. */
class Deployment {
  readonly #effects: Readonly<{ consumer: string; event: string; dedupId: string | undefined }>[] = [];
  readonly #configFile: string;
  #running: Readonly<{ stack: DevStack; app: App; desk: OpenedDesk }> | undefined;

  constructor(t: TestContext) {
    t.after(async () => {
      await this.#stopClients();
      await this.#running?.stack.close();
    });
    this.#configFile = folder(t)('shop.yaml');
  }

  get running() {
    return this.#running ?? assert.fail('nothing is deployed');
  }

  async deploy(release: Release): Promise<void> {
    writeFileSync(this.#configFile, configOf(release));
    const config = loadConfig(this.#configFile);
    await this.#stopClients();
    const stack = this.#running
      ? await (await this.#running.stack.prepareReload(config))()
      : await startDevStack(config, { portBase: 0, log: () => {}, services: {} });
    Object.assign(process.env, stack.environment, { METADATA_SERVER_DETECTION: 'none' });
    const app = guarantees({ log: silent });
    for (const { name, kind } of CONSUMERS)
      if (kind === 'subscriber')
        app.subscribe(name, (message) => this.#record(message.text(), message.attributes));
    const description = await (await fetch(`${stack.addresses.control}/guarantees.json`)).text();
    const clock = { ...systemClock(), now: stack.clock.now };
    const desk = openDesk(parseDescription(description), { environment: stack.environment, clock });
    this.#running = { stack, app, desk };
  }

  async #stopClients(): Promise<void> {
    await Promise.all([this.#running?.app.close(), this.#running?.desk.close()]);
  }

  #record(data: string, { shop, dedupId }: Attributes): void {
    const { consumer, order } = JSON.parse(data) as { consumer: string; order: number };
    this.#effects.push({ consumer, event: `${order}${shop}`, dedupId });
  }

  async #callPubSub(method: string, path: string, body: object): Promise<unknown> {
    const { control, project } = this.running.stack.addresses;
    const request = { method, body: JSON.stringify(body) };
    const response = await fetch(`${control}/v1/projects/${project}/${path}`, request);
    assert.equal(response.status, 200, path);
    return response.json();
  }

  /** Reads the functions' output without the library, whose deduplication would hide a repeat. */
  async #readOutput(): Promise<void> {
    type Pulled = {
      receivedMessages?: { ackId: string; message: { data: string; attributes: Attributes } }[];
    };
    const request = { maxMessages: 1_000, returnImmediately: true };
    const { receivedMessages = [] } = (await this.#callPubSub(
      'POST',
      'subscriptions/output:pull',
      request,
    )) as Pulled;
    for (const { message } of receivedMessages) this.#record(atob(message.data), message.attributes);
    const ackIds = receivedMessages.map(({ ackId }) => ackId);
    if (ackIds.length > 0) await this.#callPubSub('POST', 'subscriptions/output:acknowledge', { ackIds });
  }

  effectsOf({ name }: Consumer) {
    return this.#effects.filter(({ consumer }) => consumer === name);
  }

  now(): string {
    return new Date(this.running.stack.clock.now()).toISOString();
  }

  async retainTopics(): Promise<void> {
    const update = { topic: { messageRetentionDuration: '604800s' }, updateMask: 'messageRetentionDuration' };
    for (const { name } of CONSUMERS) await this.#callPubSub('PATCH', `topics/${name}-in`, update);
  }

  async publish(events: readonly Event[], consumers = CONSUMERS): Promise<void> {
    for (const { name, mistake } of consumers) {
      const messages = events.map((event) => {
        const isHealthy = event === HEALTHY_EVENT;
        const wrongId = mistake === 'empty' ? '' : 'undefined';
        const body = { consumer: name, customer: isHealthy ? 1 : CUSTOMER, order: Number.parseInt(event) };
        const id = mistake !== 'selector' && { dedupId: isHealthy ? 'order-1' : wrongId };
        return { data: btoa(JSON.stringify(body)), attributes: { shop: event.at(-1), ...id } };
      });
      await publishMessages(this.running, `${name}-in`, messages);
    }
    await this.drain();
  }

  async drain(): Promise<void> {
    const findBusy = () =>
      (this.running.stack.looks.pubsub?.subscriptions() ?? assert.fail('the stack has no Pub/Sub'))
        .filter(({ waiting, inFlight }) => waiting + inFlight > 0)
        .map(({ config }) => config.name);
    await until(
      async () => {
        await this.#readOutput();
        return findBusy().length === 0;
      },
      () => `no backlog in ${findBusy().join()}`,
      50,
    );
  }
}

/** Follows the page for one consumer. */
class Operator {
  readonly consumer: Consumer;
  readonly #deployment: Deployment;

  constructor(deployment: Deployment, consumer: Consumer) {
    this.#deployment = deployment;
    this.consumer = consumer;
  }

  /** Returns the output of the block's lines. `values` replaces the page's placeholders. */
  async run(block: string | undefined, values: Readonly<Record<string, string>> = {}): Promise<string> {
    let output = '';
    const write = (text: string | Uint8Array): void => void (output += String(text));
    const replacements: Readonly<Record<string, string>> = { billing: this.consumer.name, ...values };
    for (const line of (block ?? assert.fail('the page has too few blocks')).trim().split('\n')) {
      const command = line.replaceAll(
        /\b(?:[A-Z_]{2,}|billing)\b/g,
        (name) => replacements[name] ?? assert.fail(name),
      );
      const [program, ...args] = [...command.matchAll(/"(.*?)"|\S+/g)].map(([word, text]) => text ?? word);
      const request = readDeskLine(args, () => assert.fail('no command reads a file'));
      assert.ok(program === 'desk' && typeof request !== 'string', command);
      const terminal = { isTerminal: false, write, progress: () => {} };
      const exitCode = await runDesk(this.#deployment.running.desk, ACTOR, request, terminal);
      const isDraft = request.action.isDraft && request.applyFor === undefined;
      assert.equal(exitCode, isDraft ? DRAFT_EXIT_CODE : 0, `${this.consumer.name}: ${command}\n${output}`);
    }
    return output;
  }

  async retryDeadLetters(): Promise<void> {
    const found = JSON.parse(await this.run(`${groups?.trim()} --json`)) as { groups: { group: string }[] };
    for (const { group: GROUP } of found.groups) {
      await this.#sortOut(await this.run(list, { GROUP }));
      await this.run(retry, { GROUP });
      const cases = (await this.run(review, { GROUP })).match(/^[a-z-]+(?= +\d+ +(?:yes|no) )/gm);
      if (cases === null) continue;
      assert.deepEqual([...cases], ['duplicate'], this.consumer.name);
      await this.run(discardCopies, { GROUP });
    }
  }

  /** Steps 3 and 4 need a person, who recognizes an event by its order and shop. */
  async #sortOut(printedList: string): Promise<void> {
    const letters: Readonly<{ ID: string; event: string }>[] = [];
    for (const [ID] of printedList.matchAll(/^[0-9a-f]{24}\b/gm)) {
      const text = await this.run('desk dead-letters show ID', { ID });
      letters.push({ ID, event: `${/"order": ?(\d+)/.exec(text)?.[1]}${/\bshop +(\w)$/m.exec(text)?.[1]}` });
    }
    assert.notDeepEqual(letters, [], printedList);
    for (const [index, { ID, event }] of letters.entries()) {
      assert.match(event, /^\d+[ab]$/);
      if (this.consumer.mistake !== 'empty') {
        if (event.endsWith('b')) await this.run(rename, { ID, NEW_ID: `order-${event}` });
      } else if (letters.findIndex((letter) => letter.event === event) < index)
        await this.run(discard, { ID });
    }
  }
}

void test('the runbook for wrong IDs runs every event once', async (t) => {
  const deployment = new Deployment(t);
  const operators = CONSUMERS.map((consumer) => new Operator(deployment, consumer));
  const forEach = async (step: (operator: Operator) => Promise<unknown>): Promise<void> => {
    await forEachWithConcurrency(
      MAX_RUNNING_PLANS,
      operators,
      async (operator) => void (await step(operator)),
    );
    await deployment.drain();
  };
  const expectEffects = (title: string, eventsOf: (consumer: Consumer) => readonly string[]) =>
    t.test(title, () => {
      const tableOf = (read: typeof eventsOf) =>
        CONSUMERS.map((consumer) => `${consumer.name}: ${read(consumer).toSorted().join(' ')}`);
      assert.deepEqual(
        tableOf((consumer) => deployment.effectsOf(consumer).map(({ event }) => event)),
        tableOf(eventsOf),
      );
    });

  await deployment.deploy({ mayAck: () => false, select: WRONG_SELECT });
  await deployment.retainTopics();
  const START = deployment.now();
  await deployment.publish(FIRST_EVENTS);
  await deployment.publish(EVENTS_BEFORE_ACK);
  await deployment.deploy({ mayAck: () => true, select: WRONG_SELECT });
  await deployment.publish(LATER_EVENTS);
  await expectEffects('the mistakes lose events', ({ mistake }) =>
    mistake === 'empty' ? [HEALTHY_EVENT] : FIRST_EVENTS,
  );

  await deployment.deploy({ mayAck: (consumer) => !hasSelector(consumer), select: WRONG_SELECT });
  const period = { START, END: deployment.now() };
  await forEach((operator) => operator.retryDeadLetters());
  await forEach((operator) => operator.run(draft, period));
  await forEach((operator) => operator.run(sendData, period));
  await expectEffects('without --unverified, only dropped events with equal data are missing', (consumer) => {
    const missing = consumer.mistake === 'empty' ? [] : consumer.onConflict === 'ack' ? ['2b', '4b'] : ['2b'];
    return ALL_EVENTS.filter((event) => !missing.includes(event));
  });
  await forEach((operator) => operator.run(sendAttributes, period));
  await expectEffects('every different event has run once, and no copy has', () => ALL_EVENTS);

  await t.test("the page's last check finds nothing", () =>
    forEach(async (operator) => {
      const output = await operator.run(check, period);
      assert.match(output, /no open dead letters[^]*nothing to apply/);
      assert.doesNotMatch(output, /^other-/m);
    }),
  );
  await forEach((operator) => operator.run(sendAttributes, period));
  await expectEffects('a repeated replay runs nothing', () => ALL_EVENTS);

  const withSelector = CONSUMERS.filter(hasSelector);
  await deployment.publish(['5a', '6a'], withSelector);
  const select = /select: .*/.exec(correction ?? '')?.[0] ?? assert.fail('the page corrects no selector');
  await deployment.deploy({ mayAck: (consumer) => !hasSelector(consumer), select });
  await deployment.publish([`${CUSTOMER}a`, `${CUSTOMER}a`], withSelector);
  await expectEffects("after the correction, an order with its customer's number runs", (consumer) =>
    hasSelector(consumer) ? [...ALL_EVENTS, `${CUSTOMER}a`] : ALL_EVENTS,
  );
  await forEach((operator) => operator.retryDeadLetters());
  await expectEffects('a conflict from just before the correction runs once', (consumer) =>
    hasSelector(consumer) ? [...ALL_EVENTS, '6a', `${CUSTOMER}a`] : ALL_EVENTS,
  );

  await t.test('each event has its own ID, so a later subscriber drops none', () => {
    for (const consumer of CONSUMERS) {
      const ids = deployment.effectsOf(consumer).map(({ dedupId }) => dedupId);
      assert.deepEqual([...new Set(ids)], ids, consumer.name);
    }
  });
});
