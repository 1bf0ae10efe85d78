/** Lists a deployment's outboxes in Firestore and Postgres, and selects the one that an action uses. */
import type { RelayStore } from '../../outbox/outbox-store.ts';
import type { DescribedFunction } from '../core/description.ts';
import { type Desk, notFound, selectConsumer } from '../core/desk.ts';

/** A Firestore outbox is named by the first consumer that uses it. The Postgres outbox has no consumer. */
export type OutboxName = Readonly<{ consumer?: string }>;

const storageLocationOf = ({ firestore, settings }: DescribedFunction): string =>
  JSON.stringify([firestore, settings.outbox.counterScope]);

/** The description does not record whether a subscriber's program uses `app.transaction` or `app.saga`. */
const mayUseOutbox = ({ hasOutbox, kind }: DescribedFunction): boolean => hasOutbox || kind === 'subscriber';

/** Consumers with the same prefix share their outbox and counters in Firestore, which is the usual case. */
export function firestoreOwnerFor(
  { description }: Desk,
  consumerName: string | undefined,
): DescribedFunction {
  const candidates = description.functions.filter(
    (consumerConfig) => mayUseOutbox(consumerConfig) || consumerConfig.streams,
  );
  if (candidates.length === 0)
    throw notFound(
      'function or subscriber that uses an outbox or counters. Set "outbox: true" on a function’s topic, or set OUTBOX_SCHEMA for Desk if your outbox is in Postgres',
    );
  const locations = new Set(candidates.map(storageLocationOf));
  return selectConsumer(
    candidates,
    consumerName ?? (locations.size === 1 ? candidates[0]?.consumer : undefined),
  );
}

/**
 * The Postgres outbox takes precedence, unless the named consumer keeps its records in another store. A saga's
 * orchestrator writes to the Firestore outbox even if the app uses Postgres.
 */
export async function selectOutbox(
  desk: Desk,
  consumerName: string | undefined,
): Promise<Readonly<{ outbox: RelayStore; database: string; name: OutboxName }>> {
  const namedConsumer = desk.description.functions.find(({ consumer }) => consumer === consumerName);
  if (
    desk.postgresOutbox &&
    (consumerName === undefined || (namedConsumer && writesToPostgres(namedConsumer)))
  )
    return { outbox: await desk.postgresOutbox(), database: desk.postgres?.location ?? 'Postgres', name: {} };
  const owner = firestoreOwnerFor(desk, consumerName);
  const { database, collectionPrefix } = owner.firestore;
  const isSameOutbox = (other: DescribedFunction) => storageLocationOf(other) === storageLocationOf(owner);
  return {
    outbox: desk.storesOf(owner).outbox,
    database: `Firestore database ${database} of ${desk.description.project}, collection ${collectionPrefix}-outbox-rows`,
    name: { consumer: (firestoreOwners(desk).find(isSameOutbox) ?? owner).consumer },
  };
}

const writesToPostgres = ({ claims }: DescribedFunction): boolean =>
  claims?.isInbox === true && claims.store === 'postgres';

function firestoreOwners({ description }: Desk): readonly DescribedFunction[] {
  const consumers = description.functions.filter((each) => mayUseOutbox(each) && !writesToPostgres(each));
  return [...Map.groupBy(consumers, storageLocationOf).values()].flatMap((group) => group.slice(0, 1));
}

export function listOutboxes(desk: Desk): readonly OutboxName[] {
  const firestoreOutboxes = firestoreOwners(desk).map(({ consumer }) => ({ consumer }));
  return desk.postgresOutbox ? [...firestoreOutboxes, {}] : firestoreOutboxes;
}

/** Returns one function with streams for each Firestore outbox that no consumer relays. Its publishers may still use it. */
export function listUnrelayedOutboxes(desk: Desk): readonly DescribedFunction[] {
  const rowsOf = ({ firestore }: DescribedFunction): string => JSON.stringify(firestore);
  const relayed = new Set(firestoreOwners(desk).map(rowsOf));
  const functions = desk.description.functions.filter(
    (each) => each.streams && !mayUseOutbox(each) && !relayed.has(rowsOf(each)),
  );
  return [...Map.groupBy(functions, rowsOf).values()].flatMap((group) => group.slice(0, 1));
}
