/**
 * Runs Desk on a simulation's stores, and simulates an operator who retries every dead letter that Desk's dry run
 * selects. The operator adds `force` only for a dead letter that has left its ordering key.
 */
import type { Topology } from '../../../deploy/src/config/index.ts';
import { contextFor } from '#shared/core/context.ts';
import { silent } from '#shared/core/log.ts';
import { type Description, parseDescription } from '#shared/desk/core/description.ts';
import type { Desk, Stores } from '#shared/desk/core/desk.ts';
import type { Services } from '#shared/desk/core/services.ts';
import { parseInput } from '#shared/core/parameters.ts';
import { readEditedMessage, readDeadLetter } from '#shared/desk/dead-letters/dead-letter.ts';
import { keepDeadLetters } from '#shared/desk/dead-letters/store-dead-letters.ts';
import { OVERTAKEN_TEXT } from '#shared/desk/dead-letters/ordering-key.ts';
import { relaunch } from '#shared/desk/dead-letters/relaunch.ts';
import type { Item } from '#shared/desk/plans/plan.ts';
import { memoryRecords } from '#shared/fixtures/desk-records.ts';
import { settle } from '#shared/receive/settle.ts';
import type { Broker } from './broker.ts';
import { changeIdOf } from './traffic.ts';
import type { World } from './world.ts';

/** The options that Desk recommends for retrying late and delayed messages. */
const RETRY_ALL = { from: '2000-01-01 00:00:00 UTC', unordered: true, delay: 'original' };
const CLAIM_RETENTION_MS = 8 * 86_400_000;

export function describe({ project, functions, app }: Topology, services?: Services): Description {
  const entries = functions.map(({ kind, variables, from, returnTopic, orderingKeys }) => ({
    kind,
    environment: variables,
    sourceTopic: from,
    returnTopic,
    subscription: { orderingKeys },
  }));
  return parseDescription(JSON.stringify({ version: 1, project, functions: entries, app, services }));
}

/** Opens Desk on the world's stores, and starts storing dead letters. */
export function openDesk({ clock, stores }: World, broker: Broker, description: Description): Desk {
  const claim: Stores['claim'] = async (key) => {
    const found = await stores.claims.read(key);
    if (found.kind !== 'found') return undefined;
    const { state, sinceMs, leaseMs } = found.record;
    const leftMs = sinceMs + (state === 'done' ? CLAIM_RETENTION_MS : leaseMs) - clock.monotonic();
    return { ...found.record, leftMs };
  };
  const publisher: Desk['publisher'] = { publish: async (message) => broker.publish(message, 'Desk') };
  const records = memoryRecords(clock);
  // These are the only ports that Desk's retry uses.
  const ports = {
    description,
    clock,
    log: silent,
    publisher,
    records,
    storesOf: () => ({ ...stores, claim }),
  };
  const desk = ports as unknown as Desk;
  const keep = keepDeadLetters(desk);
  for (const { consumer, deadLetterTopic } of description.functions) {
    broker.subscribe(deadLetterTopic, (message) =>
      keep(message, contextFor(clock, { consumer })).then(settle, () => 'nack'),
    );
  }
  return desk;
}

/** Starts storing dead letters. The returned function retries them, and resolves with the number that it sent. */
export function startDesk(
  world: World,
  broker: Broker,
  description: Description,
  options: object = {},
): () => Promise<number> {
  const { record } = world;
  const desk = openDesk(world, broker, description);
  const { records } = desk;
  let plans = 0;
  return async () => {
    const plan = String((plans += 1));
    const runWith = (more: object) => ({
      desk,
      plan,
      input: parseInput(relaunch.parameters, { ...RETRY_ALL, ...options, ...more }),
    });
    let sent = 0;
    for await (const candidate of relaunch.candidates(runWith({}), () => {})) {
      const { value: letter } = await readDeadLetter(records, candidate.id);
      const about = {
        consumer: letter.consumer,
        change: changeIdOf((await readEditedMessage(records, letter)).data),
      };
      record({ kind: 'predicted', ...about, detail: candidate.class });
      const force = candidate.class === 'beyond-records' && candidate.note?.includes(OVERTAKEN_TEXT) === true;
      if (!candidate.isIncluded && !force) continue;
      const { status } = await relaunch.act(runWith(force ? { force } : {}), {
        ...candidate,
        status: 'started',
      } as Item);
      if (status !== 'sent') continue;
      record({ kind: 'resent', ...about, detail: candidate.class });
      sent += 1;
    }
    return sent;
  };
}
