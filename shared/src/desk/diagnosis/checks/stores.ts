/** Checks that the stores respond, are configured correctly and have not lost data. */
import { toMilliseconds } from '../../../core/duration.ts';
import { hashOf } from '../../../core/hash.ts';
import { COLLECTIONS, TTL_FIELD } from '../../../firestore/indexes.ts';
import type { ListedStream } from '../../../order/stream-store.ts';
import { findUnmigrated } from '../../../core/unmigrated.ts';
import type { DescribedFunction } from '../../core/description.ts';
import { type Deployment, idOf, settingOf, usesLatest } from '../../core/deployment.ts';
import { link } from '../../core/view.ts';
import { type Checks, fail, INDEX_BUILDS, type Judgement, locationOf, ok, warn, withSteps } from './check.ts';

type Suffix = keyof typeof COLLECTIONS;

/** How many streams are checked per consumer. Their IDs are hashes, so the first ones are a fair sample. */
const SAMPLE = 20;
const APPLY_STORE = 'Apply the store-firestore module, and wait for its operations to finish.';

export function collectionsOf(described: DescribedFunction): readonly Suffix[] {
  const { kind, claims, streams, delays, hasOutbox, environment } = described;
  const when = (isUsed: unknown, ...suffixes: Suffix[]): Suffix[] => (isUsed ? suffixes : []);
  return [
    ...when(claims?.store === 'firestore' || usesLatest(described), 'claims'),
    ...when(streams, 'order-streams', 'order-held'),
    ...when(hasOutbox, 'outbox-rows', 'outbox-streams'),
    ...when(streams || (delays && environment['DELAY_PAYLOADS'] !== 'off'), 'payload', 'payload-chunks'),
    ...when(delays && delays.ledger !== 'off', 'schedules'),
    ...when(kind === 'saga', 'sagas'),
  ];
}

export const STORES: Checks = {
  async *'claims.answer'(described, { storesOf }) {
    if (described.claims === undefined) return;
    await storesOf(described).claim(hashOf('doctor'));
    yield ok(`The deduplication store (${described.claims.store}) is responding.`);
  },

  async *'firestore.database'(described, deployment) {
    if (collectionsOf(described).length === 0) return;
    const found = await deployment.cloud.read('database', databaseOf(described, deployment));
    const it = `The database ${described.firestore.database}`;
    if (found?.type !== 'FIRESTORE_NATIVE')
      return yield fail(`${it} ${found ? 'is not in Native mode' : 'does not exist'}.`, APPLY_STORE);
    const { locationId = '', databaseEdition, concurrencyMode = '' } = found;
    const region = described.service === undefined ? locationId : locationOf(described.service);
    const problems: Judgement[] = [];
    if (databaseEdition === 'ENTERPRISE')
      problems.push(
        fail(
          `${it} uses the Enterprise edition, which creates no single-field indexes, so every query scans its collection.`,
          'Use a Standard edition database. The store-firestore module creates one.',
        ),
      );
    if (concurrencyMode.startsWith('OPTIMISTIC'))
      problems.push(
        warn(
          `${it} uses optimistic concurrency, so writes to a busy stream or counter can keep failing.`,
          'Set its concurrency mode to PESSIMISTIC, as the store-firestore module does.',
        ),
      );
    // The name of a multi-region, such as nam5, has no hyphen.
    if (locationId.includes('-') && locationId !== region)
      problems.push(
        warn(
          `${it} is in ${locationId} but the function is in ${region}, so each call crosses regions.`,
          `Deploy the function in ${locationId}.`,
        ),
      );
    yield* problems.length > 0 ? problems : [ok(`${it} is in Native mode, in ${locationId}.`)];
  },

  async *'firestore.indexes'(described, deployment) {
    for (const suffix of collectionsOf(described)) {
      const { collection, field } = await fieldsOf(described, deployment, suffix);
      // A field without a setting has that of its collection, and a collection without one indexes everything.
      const isIndexed = (name: string, order = 'ASCENDING', states = ['READY']): boolean => {
        const setting = field(name) ?? field('*');
        return (
          setting === undefined ||
          (setting.indexConfig?.indexes ?? []).some(
            ({ state = '', queryScope, fields }) =>
              states.includes(state) && queryScope === 'COLLECTION' && fields?.[0]?.order === order,
          )
        );
      };
      const fieldsWithout = (...states: string[]): readonly string[] =>
        Object.entries<readonly string[]>(COLLECTIONS[suffix].indexed)
          .filter(([name, orders]) => !orders.every((order) => isIndexed(name, order, states)))
          .map(([name]) => name);
      const missing = fieldsWithout('READY');
      if (missing.length > 0) {
        const text = `${collection} has no ready index on ${missing.join(', ')}, so its queries fail.`;
        const isBuilding = fieldsWithout('READY', 'CREATING').length === 0;
        yield { ...fail(text, APPLY_STORE), ...(isBuilding && { awaits: INDEX_BUILDS }) };
      } else if (isIndexed('*'))
        yield warn(
          `${collection} indexes every field, which limits it to 500 writes per second.`,
          APPLY_STORE,
        );
      else yield ok(`${collection} has the required indexes and index exemption.`);
    }
  },

  async *'firestore.ttl'(described, deployment) {
    for (const suffix of collectionsOf(described).filter((each) => COLLECTIONS[each].hasTtl)) {
      const { collection, field } = await fieldsOf(described, deployment, suffix);
      const state = field(TTL_FIELD)?.ttlConfig?.state;
      const text = `${collection} has no active TTL policy, so expired documents are never deleted.`;
      yield state === 'ACTIVE'
        ? ok(`${collection} has an active TTL policy.`)
        : { ...warn(text, APPLY_STORE), ...(state === 'CREATING' && { awaits: 'TTL policies to build' }) };
    }
  },

  async *'firestore.upgraded'(described, { storesOf }) {
    if (collectionsOf(described).length === 0) return;
    const { streams, ledger, outbox = {} } = storesOf(described);
    const results = await Promise.all(
      [streams, ledger, outbox].map((store) => findUnmigrated(store, described.consumer)),
    );
    const findings = results.filter((finding) => finding !== undefined);
    for (const { message } of findings) {
      yield fail(message, 'Stop every process of the earlier release before you run the command.');
    }
    if (findings.length === 0) yield ok(`${described.consumer} has no data that needs an upgrade.`);
  },

  async *'streams.readable'(described, deployment) {
    const sample = await sampleOf(described, deployment);
    if (sample.length === 0) return;
    const source = described.streams?.scope === 'source' ? described.source : '';
    const stray = sample.find(({ ref }) => ref.source !== source);
    if (sample.some((stream) => !('state' in stream))) {
      yield fail(
        `${described.consumer} has streams in a format that this version cannot read.`,
        'Deploy the version that wrote them. See docs/upgrades.md.',
      );
    } else if (stray !== undefined) {
      yield warn(
        `${described.consumer} has streams of ${idOf(stray.ref.source) || 'another ORDER_SCOPE'}, which it no longer processes.`,
        withSteps(
          'Find out whether its subscription or ORDER_SCOPE has changed.',
          'docs/incidents/subscription-recreated.md',
        ),
      );
    } else
      yield ok(`The sampled streams of ${described.consumer} are readable and belong to its subscription.`);
  },

  async *'streams.counters'(described, deployment) {
    const sample = await sampleOf(described, deployment);
    const compared = await Promise.all(sample.map((stream) => judgeCounter(described, deployment, stream)));
    yield* compared.filter((judgement) => judgement !== undefined);
  },

  async *'redis.memory'(described, { storesOf }) {
    if (described.claims?.store !== 'redis') return;
    const { info } = await storesOf(described).redis();
    const [used, most] = [Number(info['used_memory']), Number(info['maxmemory'])];
    yield most > 0 && used > 0.9 * most
      ? warn(
          'Redis is using more than 90% of its memory. When it is full, every delivery fails.',
          'Give it more memory.',
        )
      : ok('Redis has enough free memory.');
  },

  async *'redis.durable'(described, { storesOf }) {
    if (described.claims?.store !== 'redis') return;
    const { info } = await storesOf(described).redis();
    yield info['aof_enabled'] === '1' || Number(info['connected_slaves']) > 0
      ? ok('Redis has a replica or an append-only file.')
      : warn(
          'Redis has neither a replica nor an append-only file, so a restart loses records.',
          'Add a replica, or enable the append-only file.',
        );
  },

  async *'redis.flushed'(described, { storesOf, cloud, clock }) {
    if (described.claims?.store !== 'redis') return;
    const { markedAtMs } = await storesOf(described).redis();
    const remedy = withSteps('Do not seek or replay.', 'docs/incidents/redis-flushed.md');
    const effect = 'duplicates of earlier messages will run again';
    if (markedAtMs === undefined)
      return yield fail(`Redis was flushed, or no function has connected to it yet: ${effect}.`, remedy);
    // A function rewrites a missing marker when it connects, so a marker much newer than the function also indicates a
    // flush.
    const since = new Date(markedAtMs).toISOString();
    const { createTime = since } =
      (described.service && (await cloud.read('service', described.service))) || {};
    const isYoung = clock.now() - markedAtMs < toMilliseconds(settingOf(described, 'DEDUP_RETENTION'));
    yield isYoung && markedAtMs > Date.parse(createTime) + FIRST_START_MS
      ? warn(`Redis was flushed or replaced before ${since}: ${effect}.`, remedy)
      : ok(`Redis has kept its records since ${since}.`);
  },
};

/** Allows for the time between a service's creation and its first connection, including its build. */
const FIRST_START_MS = 900_000;

export const databaseOf = ({ firestore }: DescribedFunction, { description }: Deployment): string =>
  `projects/${description.project}/databases/${firestore.database}`;

async function fieldsOf(described: DescribedFunction, deployment: Deployment, suffix: Suffix) {
  const collection = `${described.firestore.collectionPrefix}-${suffix}`;
  const { fields = [] } = (await deployment.cloud.read('fields', databaseOf(described, deployment))) ?? {};
  return {
    collection,
    field: (path: string) => fields.find(({ name }) => name.endsWith(`/${collection}/fields/${path}`)),
  };
}

async function sampleOf(described: DescribedFunction, { storesOf }: Deployment) {
  if (described.streams === undefined) return [];
  return (await storesOf(described).streams.list(described.consumer, { state: 'any', limit: SAMPLE }))
    .streams;
}

/** Reads the counter after the stream, so that an active publisher cannot make the counter appear to be behind. */
async function judgeCounter(
  described: DescribedFunction,
  { storesOf }: Deployment,
  stream: ListedStream,
): Promise<Judgement | undefined> {
  if (!('state' in stream) || stream.state.epoch === null) return undefined;
  const { consumer, environment } = described;
  const { counters, streams } = storesOf(described);
  const { ref, state } = stream;
  const it = `The counter of ${ref.key}`;
  const remedy = withSteps('Stop its publishers.', 'docs/incidents/firestore-restored.md');
  const counter = await counters.read(ref.key);
  if (counter === undefined)
    return environment['ORDER_START'] === 'counter'
      ? fail(`${it} is missing, and ${consumer} will reject numbers from a new counter.`, remedy)
      : warn(
          `${consumer} has streams with an epoch whose counter is not in its database.`,
          withSteps(
            'Stop the publishers, unless they keep their counters in another database.',
            'docs/incidents/firestore-restored.md',
          ),
        );
  if (state.epoch !== counter.epoch)
    return fail(`${it} was replaced, and its epoch no longer matches the stream of ${consumer}.`, remedy);
  const advance = link('Then advance the counter', 'counters advance', { key: ref.key, consumer });
  const behind = `${it} will issue ${counter.next} next, but ${consumer}`;
  if (counter.next <= state.last)
    return fail(`${behind} has already processed number ${state.last}.`, remedy, advance);
  const [held] = await streams.held(ref, counter.next, 1);
  return held !== undefined && held.number >= ((await counters.read(ref.key)) ?? counter).next
    ? fail(`${behind} already holds number ${held.number}.`, remedy, advance)
    : ok(`The sampled counters are ahead of ${consumer}.`);
}
