/**
 * Checks the planned Firestore indexes and TTL policies against the library. The store contract suites run on the local
 * Firestore with only the planned indexes, and a query without an index is rejected as in production.
 *
 * Every query in the library must run here. Every planned index must be used, because each index adds cost to every
 * write.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdir, readFile } from 'node:fs/promises';
import { after, beforeEach, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { indexesOf, text } from './facts/values.ts';
import type { JsonObject } from './module.ts';
import { readPlan } from './plans.ts';

type Made = (...given: unknown[]) => unknown;
type Write = Readonly<{ update?: { name: string; fields?: Record<string, { timestampValue?: unknown }> } }>;
type Call = (method: string, body: { writes?: readonly Write[] }, ...rest: unknown[]) => unknown;
type Query = { _queryOptions: { collectionId: string } } & Record<'where' | 'orderBy', Made>;
type NumberSnapshot = { get(field: string): unknown };
type NumberRef = { get(): Promise<NumberSnapshot>; set(value: object): Promise<unknown> };
type Numbers = { doc(name: string): NumberRef };
type NumberTransaction = {
  get(ref: NumberRef): Promise<NumberSnapshot>;
  set(ref: NumberRef, value: object): void;
};
type Listable = { listDocuments(): Promise<{ delete(): Promise<unknown> }[]> };
type Client = {
  request: Call;
  collection(name: string): object;
  runTransaction(work: unknown, options: object): Promise<unknown>;
  terminate(): Promise<void>;
};

/**
 * Imports a module by its path in the repository, because this workspace does not depend on the workspaces under test.
 */
async function imported<Name extends string>(path: string, ...names: Name[]): Promise<Record<Name, Made>> {
  const module = (await import(new URL(`../../../${path}`, import.meta.url).href)) as Record<Name, Made>;
  for (const name of names) assert.equal(typeof module[name], 'function', `${path} has no ${name}`);
  return module;
}

const { startFirestore } = await imported('emulator/src/index.ts', 'startFirestore');
const { clientOf } = await imported('tests/src/support/firestore-servers.ts', 'clientOf');
const { systemClock } = await imported('shared/src/core/clock.ts', 'systemClock');
const { request: claimRequest } = await imported('shared/src/contracts/dedup/store.ts', 'request');
const dedup = await imported('shared/src/dedup/firestore/index.ts', 'firestoreClaims');
const { ledgerContract } = await imported('shared/src/contracts/schedules/store.ts', 'ledgerContract');
const { firestoreLedger } = await imported('shared/src/schedules/firestore/index.ts', 'firestoreLedger');
const { streamStoreContract } = await imported('shared/src/contracts/order/store.ts', 'streamStoreContract');
const { firestoreStreams } = await imported('shared/src/order/firestore/index.ts', 'firestoreStreams');
const { outboxContract } = await imported('shared/src/contracts/outbox/store.ts', 'outboxContract');
const { firestoreOutbox } = await imported('shared/src/outbox/firestore/index.ts', 'firestoreOutbox');
const { firestorePayloads } = await imported('shared/src/payload/firestore/index.ts', 'firestorePayloads');
const { firestoreInbox } = await imported('shared/src/inbox/firestore/inbox.ts', 'firestoreInbox');
const { sagaStoreContract } = await imported('shared/src/contracts/sagas/store.ts', 'sagaStoreContract');
const { choreographyContract } = await imported(
  'shared/src/contracts/sagas/choreography.ts',
  'choreographyContract',
);
const sagas = await imported(
  'shared/src/sagas/firestore/index.ts',
  'firestoreSagas',
  'firestoreStepRecords',
  'firestoreTraces',
  'firestoreLocks',
);
const { findUnmigrated } = await imported('shared/src/core/unmigrated.ts', 'findUnmigrated');
const { upgrade } = await imported('shared/src/upgrade/upgrade.ts', 'upgrade');
const old = await imported('tests/src/upgrade/old-documents.ts', 'everyKind', 'store');
const { recordsContract } = await imported('shared/src/contracts/desk/store.ts', 'recordsContract');
const { firestoreRecords } = await imported('shared/src/desk/firestore-records.ts', 'firestoreRecords');

const planned: readonly JsonObject[] = (await readPlan('complete')).resources
  .filter(({ type }) => type === 'google_firestore_field')
  .map(({ values }) => values);
const nameOf = (values: JsonObject): string => `${text(values['collection'])}.${text(values['field'])}`;

/** Converts planned fields to the format of firestore.indexes.json. */
const definitionsOf = (fields: readonly JsonObject[]): { fieldOverrides: object[] } => ({
  fieldOverrides: fields.map((values) => ({
    collectionGroup: text(values['collection']),
    fieldPath: text(values['field']),
    ttl: 'ttl_config' in values,
    indexes: indexesOf(values).map(({ order, queryScope }) =>
      order === 'CONTAINS' ? { arrayConfig: order, queryScope } : { order, queryScope },
    ),
  })),
});

async function opened(fields: readonly JsonObject[]): Promise<{ client: Client; close(): Promise<void> }> {
  const indexes = { mode: 'enforce', definitions: definitionsOf(fields) };
  const server = (await startFirestore({ clock: systemClock(), indexes, log: () => {} })) as {
    address: string;
    close(): Promise<void>;
  };
  const client = clientOf(server.address) as Client;
  return {
    client,
    async close() {
      await client.terminate();
      await server.close();
    },
  };
}

const main = await opened(planned);
const { client } = main;
after(async () => main.close());

/** Collections whose documents were written with an expiry. */
const expiring = new Set<string>();
const { request } = client;
client.request = (method, body, ...rest) => {
  for (const { update } of method === 'commit' ? (body.writes ?? []) : []) {
    if (update?.fields?.['expiresAt']?.timestampValue === undefined) continue;
    expiring.add(update.name.split('/').at(-2) ?? '');
  }
  return request.call(client, method, body, ...rest);
};

/**
 * `places` records the `file:line` of each `where` and `orderBy` call that has run. `asked` records the fields that
 * those calls queried.
 */
const places = new Set<string>();
const asked = new Set<string>();
const query = Object.getPrototypeOf(Object.getPrototypeOf(client.collection('any'))) as Query;
for (const name of ['where', 'orderBy'] as const) {
  const own = query[name];
  query[name] = function recorded(this: Query, ...given) {
    asked.add(`${this._queryOptions.collectionId}.${nameAsked(given[0])}`);
    const stack = new Error(name).stack ?? '';
    for (const [, place = ''] of stack.matchAll(/shared\/src\/([\w/.-]+:\d+)/g)) places.add(place);
    return own.apply(this, given);
  };
}

/**
 * Returns the name of a queried field. A per-shard field inside the map `pendingAt` is reported as `pendingAt`, because
 * it inherits the map's index.
 */
function nameAsked(field: unknown): string {
  const path = field as { formattedName?: string };
  const name = path.formattedName ?? String(field);
  return name.replace(/^(pendingAt)\..*$/, '$1');
}

const valueOf = (snapshot: NumberSnapshot): number => Number(snapshot.get('value') ?? 0);
const suffixed = (suffix: string): string => `pubsub-guarantees-${suffix}`;
const outboxNames = { rows: suffixed('outbox-rows'), streams: suffixed('outbox-streams') };
const under = (store: object) => async (): Promise<object> => ({
  ...store,
  transact: async (work: unknown) => client.runTransaction(work, { maxAttempts: 20 }),
  close: async () => {},
});
const ledger = firestoreLedger(client, { collection: suffixed('schedules') });
ledgerContract('the planned indexes', under({ ledger }));
const streams = firestoreStreams(client, { collection: suffixed('order') });
streamStoreContract('the planned indexes', under({ store: streams }));
const outbox = firestoreOutbox(client, outboxNames);
outboxContract('the planned indexes', under({ store: outbox }));
const inbox = firestoreInbox(client, { collection: suffixed('claims'), outbox });
const instances = sagas.firestoreSagas(client, { collection: suffixed('sagas') });
sagaStoreContract('the planned indexes', under({ store: instances, inbox }));

/** A collection for a saga participant's application data. No Terraform module manages it. */
const numbers = client.collection('numbers') as Numbers;
const numberAt = (name: string): NumberRef => numbers.doc(name.replaceAll('/', '~'));
choreographyContract(
  'the planned indexes',
  under({
    inbox,
    records: sagas.firestoreStepRecords(client, { collection: suffixed('saga-steps') }),
    traces: sagas.firestoreTraces(client, { collection: suffixed('saga-traces') }),
    clock: systemClock(),
    now: () => Date.now(),
    until: async (done: unknown) => done,
    get: async (transaction: NumberTransaction, name: string) =>
      valueOf(await transaction.get(numberAt(name))),
    set: (transaction: NumberTransaction, name: string, value: number) =>
      transaction.set(numberAt(name), { value }),
    read: async (name: string) => valueOf(await numberAt(name).get()),
  }),
);

describe("Desk's record store works with the planned Firestore indexes", () => {
  const records = firestoreRecords(client, 'pubsub-guarantees', systemClock()) as { commit: Made };
  beforeEach(async () => {
    for (const name of ['dead-letters', 'plans', 'audit']) {
      const documents = await (client.collection(suffixed(name)) as Listable).listDocuments();
      await Promise.all(documents.map(async (document) => document.delete()));
    }
  });
  recordsContract('the planned indexes', () => records);

  test('dead letters, plans and audit records can be stored with an expiry time', async () => {
    const ended = { id: 'ended', over: 'absent', value: {}, expiresAtMs: Date.now() };
    assert.ok(
      await records.commit(
        ['dead-letters', 'plans', 'audit'].map((collection) => ({ ...ended, collection })),
      ),
    );
  });
});

test('the claim and payload stores work with the planned indexes', async () => {
  type Store = Record<string, (...given: unknown[]) => Promise<unknown>>;
  const claims = dedup.firestoreClaims(client, { collection: suffixed('claims') }) as Store;
  await claims['claim']?.(claimRequest());
  const collection = suffixed('payload');
  const payloads = firestorePayloads(client, { collection, clock: systemClock() }) as Store;
  await payloads['put']?.('owner', Buffer.alloc(1_000_000), Date.now());
  await payloads['list']?.(undefined);
  await payloads['sweep']?.({ signal: new AbortController().signal });
});

test("the lock query works on a user's collection with Firestore's automatic single-field index", async () => {
  const accounts = client.collection('accounts') as Numbers;
  await accounts.doc('a').set({ lockedBy: 'order/17' });
  const locks = sagas.firestoreLocks(accounts) as { heldBy(saga: string, id: string): Promise<object[]> };
  assert.equal((await locks.heldBy('order', '17')).length, 1);
});

test('the checks for unmigrated data work with the planned indexes', async () => {
  for (const store of [streams, ledger, outbox]) assert.equal(await findUnmigrated(store, 'c'), undefined);
  await (client.collection('old-inbox') as Numbers).doc('key.owner.000000').set({ v: 1, key: 'key' });
  const store = firestoreOutbox(client, { rows: 'old-inbox-rows' }) as Record<string, Made>;
  await assert.rejects(async () => store['first']?.('key.'), { code: 'STORE_NOT_MIGRATED' });
});

test('the search for unpublished plain rows works with the planned indexes', async () => {
  const result = await (outbox as Record<string, Made>)['listUnpublishedPlainRows']?.(10_000);
  assert.deepEqual(result, { rows: [], isComplete: true });
});

test('a relay finds and publishes a plain row with the planned indexes', async () => {
  const { relay } = await imported('shared/src/outbox/relay.ts', 'relay');
  const other = await opened(planned);
  try {
    const row = { topic: 'projects/p/topics/t', data: 'x', attributes: {}, pendingAt: { s000: new Date() } };
    await (other.client.collection(outboxNames.rows) as Numbers).doc('plain').set(row);
    const relayed = relay(firestoreOutbox(other.client, outboxNames), { publish: async () => 'id' });
    assert.equal((await relayed.sweep({ signal: new AbortController().signal })).due, 1);
    assert.equal(await relayed.tailRow('plain'), 'sent');
  } finally {
    await other.close();
  }
});

test('the upgrade works with the planned indexes', async () => {
  const other = await opened(planned);
  try {
    await old.store(other.client, old.everyKind('pubsub-guarantees'));
    const options = { project: 'p', sources: new Map([['billing', '']]) };
    assert.deepEqual(((await upgrade(other.client, options)) as { problems: unknown }).problems, []);
  } finally {
    await other.close();
  }
});

test('every `where` and `orderBy` call in the library ran against the planned indexes', async () => {
  const library = fileURLToPath(new URL('../../../shared/src/', import.meta.url));
  const files = (await readdir(library, { recursive: true })).filter(
    (file) => file.endsWith('.ts') && !/\.test\.ts$|(?:testing|contracts|fixtures)\//.test(file),
  );
  const made: string[] = [];
  for (const file of files) {
    for (const [index, line] of (await readFile(`${library}${file}`, 'utf8')).split('\n').entries())
      if (/\.(where|orderBy)\(/.test(line)) made.push(`${file}:${index + 1}`);
  }
  assert.ok(made.length > 10, 'the library is not where it is looked for');
  assert.deepEqual(
    made.filter((place) => !places.has(place)),
    [],
  );
});

test('every planned index is used by a query', () => {
  const indexed = planned.filter((values) => indexesOf(values).length > 0).map(nameOf);
  assert.deepEqual(
    indexed.filter((name) => !asked.has(name)),
    [],
  );
});

test('exactly the collections that are written with expiresAt have a TTL policy', () => {
  const policies = planned.filter((values) => 'ttl_config' in values).map(nameOf);
  assert.deepEqual(policies.toSorted(), [...expiring].map((name) => `${name}.expiresAt`).toSorted());
});

test('every queried library collection exempts its other fields from indexing', () => {
  const queried = new Set([...asked].map((name) => name.slice(0, name.indexOf('.'))));
  const collections = [...queried].filter((name) => name.startsWith(suffixed('')));
  // Lists the non-library collections explicitly, so that a store with an unexpected collection name is noticed.
  assert.deepEqual(
    [...queried].filter((name) => !collections.includes(name)),
    ['accounts', 'old-inbox-rows', 'old-inbox'],
  );
  const named = planned.filter(({ field }) => field === '*').map(({ collection }) => collection);
  assert.deepEqual(
    collections.filter((name) => !named.includes(name)),
    // These two collections of the first release need no exemption. The upgrade only reads them by ID, and adds no
    // document to them.
    [suffixed('outbox'), suffixed('order-keys')],
  );
});

test('the command "indexes" prints the planned indexes and TTL policies', () => {
  const bin = fileURLToPath(new URL('../../../shared/bin/pubsub-guarantees.js', import.meta.url));
  const output = execFileSync(process.execPath, [bin, 'indexes', '--prefix', 'shop'], { encoding: 'utf8' });
  const printed = JSON.parse(output) as { indexes: object[]; fieldOverrides: object[] };
  const renamed = planned.map((values) => ({
    ...values,
    collection: text(values['collection']).replace('pubsub-guarantees', 'shop'),
  }));
  assert.deepEqual(printed.indexes, []);
  assert.deepEqual(
    new Set(printed.fieldOverrides.map((field) => ({ ttl: false, ...field }))),
    new Set(definitionsOf(renamed).fieldOverrides),
  );
});

const ROWS = outboxNames.rows;
const LOST: Readonly<Record<string, readonly [field: string, change: JsonObject, find: string]>> = {
  'is gone': [`${ROWS}.place`, { index_config: [{}] }, 'after'],
  'runs the other way': [
    `${ROWS}.failedAt`,
    { index_config: [{ indexes: [{ order: 'ASCENDING', query_scope: 'COLLECTION' }] }] },
    'listFailures',
  ],
};
for (const [title, [field, change, find]] of Object.entries(LOST)) {
  test(`a query fails if its planned index ${title}`, async () => {
    const other = await opened(
      planned.map((values) => (nameOf(values) === field ? { ...values, ...change } : values)),
    );
    try {
      const store = firestoreOutbox(other.client, outboxNames) as Record<string, Made>;
      const given = find === 'after' ? [{ key: 'key', epoch: 'epoch' }, 1, 10] : [10];
      await assert.rejects(async () => store[find]?.(...given), /requires an index/);
    } finally {
      await other.close();
    }
  });
}
