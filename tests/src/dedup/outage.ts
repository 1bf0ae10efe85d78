/**
 * Runs deliveries under load while the store goes down and recovers. A few concurrent workers deliver each message
 * until it is acked. At the end, every message is delivered again.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { systemClock } from '#shared/core/clock.ts';
import { compose } from '#shared/core/compose.ts';
import type { Handler } from '#shared/core/handler.ts';
import { ack } from '#shared/core/outcome.ts';
import type { ClaimStore } from '#shared/dedup/claim-store.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { aContext, aMessage } from '#shared/fixtures/deliveries.ts';

export type Outage = Readonly<{
  /** A store with a short call timeout, so that deliveries continue during the outage. */
  store: ClaimStore;
  /** The same store with a long call timeout, because a busy machine can delay a healthy store's response. */
  patient: ClaimStore;
  /** Resolves when the store no longer responds. */
  takeDown(): Promise<void>;
  /** Resolves when the store responds again. */
  bringUp(): Promise<void>;
}>;

export type LoadResult = Readonly<{
  messages: number;
  acked: number;
  /** The number of messages acked without a successful handler run. */
  ackedUnworked: number;
  /** The number of runs that started during the outage, with and without `possibleDuplicate`. */
  whileDown: Readonly<{ marked: number; unmarked: number }>;
  /**
   * `markedBefore` counts the runs with `possibleDuplicate` before the outage. `unansweredBefore` counts the claims
   * that timed out before the outage.
   */
  markedBefore: number;
  unansweredBefore: number;
  /** The number of messages acked during the outage. */
  ackedWhileDown: number;
  /**
   * The results of redelivering every message after all were acked. `andAgain` has the results of a second redelivery.
   */
  again: readonly string[];
  andAgain: readonly string[];
}>;

const LEAST = 120;
/** The number of messages acked before the outage starts. */
const BEFORE = 40;
const AT_ONCE = 8;
const LEASE_MS = 2_000;
const DOWN_MS = 1_500;
const TRIES = 600;
/** The number of event loop turns to wait for pending responses. */
const TURNS = 20;

export async function loadThroughOutage(
  { store, patient, takeDown, bringUp }: Outage,
  onStoreUnavailable: 'retry' | 'process',
): Promise<LoadResult> {
  let state: 'before' | 'going' | 'down' | 'after' = 'before';
  const whileDown = { marked: 0, unmarked: 0 };
  const worked = new Set<string>();
  const acked = new Set<string>();
  let [markedBefore, unansweredBefore, ackedUnworked, ackedWhileDown, answeredWhileDown] = [0, 0, 0, 0, 0];

  const handler: Handler = async ({ id }, { possibleDuplicate = false }) => {
    if (state === 'down') whileDown[possibleDuplicate ? 'marked' : 'unmarked'] += 1;
    if (state === 'before' && possibleDuplicate) markedBefore += 1;
    await pause(10 + Math.random() * 20);
    worked.add(id);
    return ack();
  };
  const counted: ClaimStore = {
    ...store,
    async claim(request) {
      try {
        return await store.claim(request);
      } catch (error) {
        if (state === 'before') unansweredBefore += 1;
        throw error;
      }
    },
  };
  const through = (claims: ClaimStore): ((id: string) => ReturnType<Handler>) => {
    const deliver = compose(handler, [
      dedup(claims, { lease: `${LEASE_MS}ms`, waitBudget: '1s', onStoreUnavailable }),
    ]);
    return (id) => deliver(aMessage(id), aContext(systemClock()));
  };
  const [deliverSoon, deliverOnce] = [through(counted), through(patient)];
  const deliverAll = async (id: string): Promise<void> => {
    for (let attempt = 0; attempt < TRIES; attempt += 1) {
      const beganDown = state === 'down';
      const outcome = await deliverSoon(id);
      if (beganDown) answeredWhileDown += 1;
      if (outcome.kind === 'ack') {
        if (!worked.has(id)) ackedUnworked += 1;
        if (state === 'down') ackedWhileDown += 1;
        acked.add(id);
        return;
      }
      await pause(20 + Math.random() * 50);
    }
  };

  const ids: string[] = [];
  /** Returns the ID of a new message. Returns undefined after the outage has ended and enough messages were sent. */
  const publish = (): string | undefined => {
    if (state === 'after' && ids.length >= LEAST) return undefined;
    ids.push(`message-${ids.length}`);
    return ids.at(-1);
  };
  const work = async (): Promise<void> => {
    for (let id = publish(); id !== undefined; id = publish()) await deliverAll(id);
  };
  const interrupt = async (): Promise<void> => {
    for (let turn = 0; turn < 2_000 && acked.size < BEFORE; turn += 1) await pause(5);
    state = 'going';
    await takeDown();
    // Before the outage counts as started, lets deliveries that already have a claim start their handlers, and lets the
    // client read pending responses.
    await pause(100);
    for (let turn = 0; turn < TURNS; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    state = 'down';
    // Adds workers, because the existing workers may all be stuck trying to mark their messages as done.
    const more = Array.from({ length: AT_ONCE }, work);
    await pause(DOWN_MS);
    // Waits until at least one delivery has finished during the outage. On a busy machine, none may have finished yet.
    for (let turn = 0; turn < 2_000 && answeredWhileDown === 0; turn += 1) await pause(5);
    state = 'after';
    await bringUp();
    await Promise.all(more);
  };
  // The client's first call opens its connection.
  await deliverOnce('warm-up');
  await Promise.all([interrupt(), ...Array.from({ length: AT_ONCE }, work)]);

  const kindOf = async (id: string): Promise<string> => {
    let outcome = await deliverOnce(id);
    // Retries while the key is claimed, because on a busy machine a claim request from the outage can arrive very late.
    for (let attempt = 0; attempt < TRIES && outcome.kind === 'retry'; attempt += 1) {
      await pause(LEASE_MS / 20);
      outcome = await deliverOnce(id);
    }
    return outcome.kind === 'ack' ? outcome.reason : outcome.kind;
  };
  const redeliver = async (): Promise<string[]> => {
    const kinds: string[] = [];
    for (let first = 0; first < ids.length; first += AT_ONCE)
      kinds.push(...(await Promise.all(ids.slice(first, first + AT_ONCE).map(kindOf))));
    return kinds;
  };
  // Waits for orphaned claims to expire. A claim request sent during the outage may have reached the store afterwards,
  // and no delivery holds that claim.
  await pause(LEASE_MS + 200);
  const again = await redeliver();
  return {
    messages: ids.length,
    acked: acked.size,
    ackedUnworked,
    whileDown,
    markedBefore,
    unansweredBefore,
    ackedWhileDown,
    again,
    andAgain: await redeliver(),
  };
}
