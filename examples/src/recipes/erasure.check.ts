/**
 * Runs the page on erasing a customer's messages as it is printed, with the real command line. It then searches all of
 * Firestore and the queue, and compares the copies that it finds with the page's table.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { inflateRawSync } from 'node:zlib';
import { type DocumentReference, FieldValue, Firestore, type Timestamp } from '@google-cloud/firestore';
import { systemClock } from 'pubsub-guarantees';
import { parseDescription, perform } from 'pubsub-guarantees/desk';
import { type OpenedDesk, openDesk } from 'pubsub-guarantees/desk/firestore';
import { until } from 'pubsub-guarantees-emulator';
import { blocksRunBy } from '../code-blocks.ts';
import { ROOT } from '../quotes.ts';
import { type Shop, startShop } from './shop-fixture.ts';
import { MINUTE_MS, publishMessages } from './subscriber-fixture.ts';

const PAGE = 'docs/operate/data.md';
const BIN = fileURLToPath(new URL('../../../shared/bin/pubsub-guarantees.js', import.meta.url));
const PREFIX = 'pubsub-guarantees-';
const DAY_MS = 24 * 60 * MINUTE_MS;
const DRAFT_EXIT_CODE = 3;
/** The second customer's number starts with the first one's. */
const [ERASED, OTHER] = [17, 170];

/** It is in the data of each of the customer's messages, and in the attributes that an operator edits. */
const markerOf = (customer: number): string => `private-${customer}-marker`;

/** A large body has the marker in each of its stored parts. */
const bodyOf = (customer: number, name: string, { isLarge = false } = {}): string =>
  JSON.stringify({ customer, name, text: markerOf(customer).repeat(isLarge ? 70_000 : 1) });

/** `location` is the first cell of a row in the page's table. */
type Copy = Readonly<{ location: string; name: string; expiresAtMs: number }>;

const contains = (value: unknown, text: string): boolean =>
  typeof value === 'string' || Buffer.isBuffer(value)
    ? value.includes(text)
    : typeof value === 'object' &&
      value !== null &&
      Object.values(value).some((each) => contains(each, text));

class Operator {
  readonly shop: Shop;
  readonly firestore: Firestore;
  readonly #desk: OpenedDesk;

  constructor(t: TestContext, shop: Shop, description: string) {
    const { project: projectId, firestore: host } = shop.stack.addresses;
    const clientOptions = { universeDomain: 'googleapis.com' };
    this.shop = shop;
    this.firestore = new Firestore({
      projectId,
      databaseId: 'pubsub-guarantees',
      host,
      ssl: false,
      clientOptions,
    });
    const clock = { ...systemClock(), now: shop.stack.clock.now };
    this.#desk = openDesk(parseDescription(description), { environment: shop.stack.environment, clock });
    t.after(() => Promise.all([this.firestore.terminate(), this.#desk.close()]));
  }

  /** Runs an action that the page does not print, without the cost of a process. */
  async ask<Result>(action: string, input: object = {}): Promise<Result> {
    const actor = { name: 'colleague', how: 'test', role: 'editor' } as const;
    return (await perform(this.#desk, actor, action, input)).result as Result;
  }

  /** Returns the script's standard output. */
  async run(script: string, exitCode = 0): Promise<string> {
    const { start, stack, errors } = this.shop;
    const variables = Object.entries(stack.environment).map((entry) => entry.join('='));
    const alias = `desk() { "${process.execPath}" "${BIN}" desk "$@"; }`;
    const { lines, ended } = start(['env', ...variables, 'sh', '-ec', `${alias}\n${script}`]);
    assert.equal(await ended, exitCode, [script, ...lines, ...errors.slice(-10)].join('\n'));
    return lines.join('\n');
  }

  async findCopies(text: string): Promise<readonly Copy[]> {
    type Task = { name: string; scheduleTime: string; appEngineHttpRequest?: Request; httpRequest?: Request };
    type Request = { body: string };
    const { addresses, topology } = this.shop.stack;
    const response = await fetch(`${addresses.control}/v2/${topology.queues.delay}/tasks?responseView=FULL`);
    const { tasks = [] } = (await response.json()) as { tasks?: Task[] };
    const copies: Copy[] = tasks
      .filter((task) => atob((task.httpRequest ?? task.appEngineHttpRequest)?.body ?? '').includes(text))
      .map(({ name, scheduleTime }) => ({
        location: 'Cloud Tasks',
        name,
        expiresAtMs: Date.parse(scheduleTime),
      }));
    for await (const copy of searchDocuments(this.firestore, text)) copies.push(copy);
    return copies;
  }

  /** Counts the copies in each location. */
  async countCopies(customer: number): Promise<Record<string, number>> {
    const copies = Map.groupBy(await this.findCopies(markerOf(customer)), ({ location }) => location);
    return Object.fromEntries([...copies].map(([location, { length }]) => [location, length]));
  }
}

async function* searchDocuments(parent: Firestore | DocumentReference, text: string): AsyncGenerator<Copy> {
  for (const collection of await parent.listCollections())
    for (const reference of await collection.listDocuments()) {
      const document = await reference.get();
      const expiresAtMs = (document.get('expiresAt') as Timestamp | null)?.toMillis() ?? Infinity;
      // A stream's inline messages are compressed.
      const inline = document.get('inline') as unknown;
      if (contains([document.data(), Buffer.isBuffer(inline) && inflateRawSync(inline)], text))
        yield { location: `\`${collection.id.replace(PREFIX, '')}\``, name: reference.path, expiresAtMs };
      yield* searchDocuments(reference, text);
    }
}

/** Returns each location of the table "Copies that remain", with the first period of its column "Stays". */
function readListedCopies(): ReadonlyMap<string, number> {
  const [, section = ''] = readFileSync(new URL(PAGE, ROOT), 'utf8').split('### Copies that remain');
  const rows = section.matchAll(/^\| (.+?) \| .+? \| (?:(\d+) days?|Forever).*? \| .+ \|$/gm);
  return new Map([...rows].map(([, location = '', days]) => [location, Number(days ?? Infinity) * DAY_MS]));
}

async function publishFor({ shop, firestore }: Operator, customer: number): Promise<void> {
  const publish = (topic: string, name: string, attributes: object, data = bodyOf(customer, name)) =>
    publishMessages(shop, topic, [
      { data: btoa(data), attributes: { dedupId: `${name}-${customer}`, ...attributes } },
    ]);
  const large = bodyOf(customer, 'large', { isLarge: true });
  const sequenceKey = `parcel-${customer}`;
  await publish('reminders', 'delayed', { delay: '5d' });
  await publish('reminders', 'delayed-large', { delay: '5d' }, large);
  await publish('reminders', 'schedule', { delay: '90d', scheduleKey: `digest-${customer}` });
  await publish('reminders', 'schedule-large', { delay: '5d', scheduleKey: `report-${customer}` }, large);
  await publish('reminders', 'failed-large', { delay: 'soon' }, large);
  await publish('reminders', 'edited', { delay: 'soon' });
  await publish('reminders', 'replaced', { delay: 'soon' });
  await publish(
    'reminders',
    'broken',
    { delay: 'soon' },
    bodyOf(customer, 'broken').replace('}', ',"score":NaN}'),
  );
  // Number 1 is the failed outbox row, and number 3 is lost.
  await publish('parcels', 'held', { sequenceKey, sequence: '2' });
  await publish('parcels', 'held-large', { sequenceKey, sequence: '4' }, large);
  // A lone small message is held in the stream's document. Another customer's would move out during the test.
  if (customer === ERASED)
    await publish('parcels', 'held-inline', { sequenceKey: `letter-${customer}`, sequence: '2' });
  await firestore.collection(`${PREFIX}outbox-rows`).add({
    topic: 'invalid',
    data: bodyOf(customer, 'row'),
    attributes: { sequenceKey, sequence: '1' },
    pendingAt: { s000: FieldValue.serverTimestamp() },
  });
}

/** Gives both customers every kind of stored message. Returns the ID of each open dead letter by its key. */
async function storeMessages(operator: Operator): Promise<ReadonlyMap<string, string>> {
  type List = { deadLetters: { id: string; key: string }[] };
  const listOpen = async () => (await operator.ask<List>('dead-letters list')).deadLetters;
  const countFailedRows = async () => (await operator.ask<{ rows: object[] }>('outbox status')).rows.length;
  for (const customer of [ERASED, OTHER]) await publishFor(operator, customer);
  await until(async () => (await listOpen()).length === 8, 'the dead letters are stored', 500);
  await operator.shop.stack.clock.advance(2 * MINUTE_MS);
  await until(async () => (await countFailedRows()) === 2, 'the rows have failed', 500);
  const ids = new Map((await listOpen()).map(({ key, id }) => [key, id]));
  for (const customer of [ERASED, OTHER]) {
    const attributes = `note=${markerOf(customer)}`;
    const edit = { ids: ids.get(`edited-${customer}`), set: attributes, unset: 'delay' };
    const { id } = await operator.ask<{ id: string }>('dead-letters edit', edit);
    await operator.ask('plans apply', { id, reason: 'typo' });
    const data = btoa(bodyOf(customer, 'corrected'));
    await operator.ask('dead-letters fix', { id: ids.get(`replaced-${customer}`), data, attributes });
  }
  return ids;
}

async function followPage(operator: Operator, ids: ReadonlyMap<string, string>): Promise<void> {
  const blocks = [...blocksRunBy(PAGE, import.meta.url)];
  const next = (): string => blocks.shift() ?? assert.fail('the page has too few blocks');
  const values: Record<string, string> = { SEQUENCE_KEY: `parcel-${ERASED}`, NUMBER: '1' };
  const run = (block: string, exitCode?: number): Promise<string> =>
    operator.run(
      block.replaceAll(/\b[A-Z_]{2,}\b/g, (name) => values[name] ?? assert.fail(name)),
      exitCode,
    );

  assert.match(await run(next()), /Items +2 done/);
  const scheduleKeys = (await run(next())).match(/\b(digest|report)-\d+/g)?.toSorted() ?? [];
  assert.deepEqual(scheduleKeys, ['digest-17', 'report-17']);
  values['SCHEDULE_KEY'] = scheduleKeys.join(' ');
  assert.match(await run(next()), /Items +2 done/);

  assert.match(await run(next()), /parcel-17 +1 /);
  await run(next());
  const [skip, show] = [next(), next()];
  for (const [key, heldCount] of [
    ['letter', 0],
    ['parcel', 1],
    ['parcel', 0],
  ] as const) {
    values['SEQUENCE_KEY'] = `${key}-${ERASED}`;
    assert.match(await run(skip), /Items +1 done/);
    await operator.shop.stack.clock.advance(MINUTE_MS);
    const stream = { key: values['SEQUENCE_KEY'], consumer: 'parcels' };
    const countHeld = async () => (await operator.ask<{ held: number }>('streams show', stream)).held;
    await until(async () => (await countHeld()) === heldCount, 'the sweep has released a message', 500);
    assert.match(await run(show), heldCount === 0 ? /Held +none/ : /Held +message 4/);
  }

  const draft = next();
  values['PLAN'] = /^Plan (\w+):/m.exec(await run(draft, DRAFT_EXIT_CODE))?.[1] ?? '';
  // Two were canceled, two have failed, and one has an original and a corrected copy.
  assert.match(await run(next()), /Items +6 done/);
  const brokenIds = [ERASED, OTHER].map((customer) => ids.get(`broken-${customer}`));
  assert.deepEqual(new Set((await run(next())).match(/^\w+(?= +uncertain +excluded)/gm)), new Set(brokenIds));
  values['ID'] = brokenIds[0] ?? '';
  assert.ok((await run(next())).includes(markerOf(ERASED)));
  assert.match(await run(next()), /Items +1 done/);
  assert.match(await run(draft, DRAFT_EXIT_CODE), /nothing to apply/);
  assert.deepEqual(blocks, [], 'the test must run every block');
}

void test("the page's steps leave only the copies that it lists, and every message of another customer", async (t) => {
  const shop = await startShop(t, 'topics: { parcels: { outbox: true } }');
  const response = await fetch(`${shop.stack.addresses.control}/guarantees.json`);
  const operator = new Operator(t, shop, await response.text());
  const ids = await storeMessages(operator);
  const findOthersCopies = async () => (await operator.findCopies(markerOf(OTHER))).map(({ name }) => name);
  const othersCopies = await findOthersCopies();
  const storedCopies = await operator.countCopies(ERASED);
  t.diagnostic(`before: ${JSON.stringify(storedCopies)}`);
  for (const location of ['`dead-letters`', '`order-held`', '`order-streams`', '`schedules`'])
    assert.ok(location in storedCopies, `the search must find the copies in ${location}`);

  await followPage(operator, ids);

  t.diagnostic(`after: ${JSON.stringify(await operator.countCopies(ERASED))}`);
  const listedCopies = readListedCopies();
  const nowMs = shop.stack.clock.now();
  const remainingCopies = await operator.findCopies(markerOf(ERASED));
  for (const { location, name, expiresAtMs } of remainingCopies) {
    const staysMs = listedCopies.get(location) ?? assert.fail(`the page omits ${name}`);
    assert.ok(expiresAtMs - nowMs <= staysMs, `${name} stays for ${(expiresAtMs - nowMs) / DAY_MS} days`);
  }
  // The page lists `dead-letters` only for the parts that a crash leaves.
  assert.deepEqual(
    new Set(remainingCopies.map(({ location }) => location)),
    new Set(['Cloud Tasks', '`payload-chunks`', '`outbox-rows`', '`plans`', '`audit`']),
  );
  assert.deepEqual(await findOthersCopies(), othersCopies);
});
