/**
 * The guarantees that the deduplication simulation checks. They are checked at each step of the simulated handler, when
 * a message is settled, and at the end.
 */
import { type Clock, sleep } from '#shared/core/clock.ts';
import type { Context, Handler } from '#shared/core/handler.ts';
import type { Message } from '#shared/core/message.ts';
import { ack, deadLetter, type Outcome, retry } from '#shared/core/outcome.ts';
import { identify } from '#shared/dedup/identity.ts';
import { aContext, aMessage } from '#shared/fixtures/deliveries.ts';
import type { Recorded } from './recorded.ts';
import type { Run } from './schedule.ts';

export type Invariant =
  /** A message was acked, or dead-lettered as a conflict, before any handler run for its dedupId had completed. */
  | 'acked unworked'
  /**
   * Two handler runs for one key overlapped. Either both considered their lease valid, or one run still did after the
   * store gave the claim to another delivery.
   */
  | 'two live leases'
  /** A message was never acked, or its effect never happened, even after the faults stopped. */
  | 'effect lost'
  /** A run started although the store had recorded the key as done. */
  | 'run after done'
  /** A later claim on a key did not get a higher fencing token. */
  | 'token not greater';

export type Violation = Readonly<{ invariant: Invariant; text: string }>;

export type Watched = Readonly<{
  /** Returns the handler for a process that uses the given clock. */
  handler(own: () => Clock): Handler;
  /** Receives each message's final outcome, or undefined if the message was never settled. */
  settled(message: Message, outcome: Outcome | undefined): void;
  /** Returns all violations. Call it at the end of the simulation. */
  violations(): readonly Violation[];
}>;

const IDLE: Run = { steps: [], ends: 'ack', isDeaf: false };

/**
 * Creates the simulated handler and checks the invariants while it runs. `names` lists the messages' `dedupId`s. While
 * faults are active, the handler returns the outcome planned in `runs`. After that, it acks.
 */
export function watch(
  clock: Clock,
  store: Recorded,
  names: readonly string[],
  runs: readonly Run[],
  hasFaults: () => boolean,
): Watched {
  const violations: Violation[] = [];
  const broke = (invariant: Invariant, text: string): void =>
    void violations.push({ invariant, text: `${text}, at ${clock.monotonic()} ms` });
  /** For each `dedupId`: the data of completed runs, the highest token, and the running handlers. */
  const completed = new Map<string, Set<string>>();
  const tokens = new Map<string, bigint>();
  const running = new Map<string, Set<Context>>();
  let started = 0;

  const keys = new Map(
    names.map((name) => [name, identify(aMessage('', { dedupId: name }), aContext(clock)).key] as const),
  );
  const keyOf = (name: string): string => keys.get(name) ?? '';
  const look = (name: string): void => {
    const believing = [...(running.get(name) ?? [])].filter(({ signal }) => !signal.aborted);
    if (believing.length > 1) broke('two live leases', `${believing.length} runs of ${name} believe`);
    for (const { fencingToken } of believing) {
      const holder = store.holderOf(keyOf(name));
      const owner = fencingToken === undefined ? undefined : store.ownerOf(keyOf(name), fencingToken);
      if (owner === undefined || holder === undefined || holder === owner) continue;
      broke('two live leases', `${name}: ${owner} believes while ${holder} has the lease`);
    }
  };
  const handler =
    (own: () => Clock): Handler =>
    async (message, context) => {
      const name = nameOf(message);
      const { steps, ends, isDeaf } = runs[started % runs.length] ?? IDLE;
      started += 1;
      if (store.wasDone(keyOf(name))) broke('run after done', `${name} runs again`);
      const token = BigInt(context.fencingToken ?? '0');
      if (context.fencingToken !== undefined && token <= (tokens.get(name) ?? 0n))
        broke('token not greater', `${name}: token ${token}`);
      tokens.set(name, token);
      const others = running.get(name) ?? new Set();
      running.set(name, others.add(context));
      look(name);
      for (const step of steps) {
        await sleep(own(), step, isDeaf ? undefined : context.signal);
        look(name);
        if (!isDeaf && context.signal.aborted) break;
      }
      const isAborted = !isDeaf && context.signal.aborted;
      others.delete(context);
      if (isAborted) return retry(new Error('aborted'));
      if (hasFaults() && ends !== 'ack')
        return ends === 'retry' ? retry(new Error('failed')) : deadLetter('bad');
      completed.set(name, (completed.get(name) ?? new Set()).add(message.data.toString()));
      return ack();
    };

  return {
    handler,
    settled(message, outcome) {
      const name = nameOf(message);
      const what = `message ${message.id} of ${name}`;
      if (outcome === undefined) return broke('effect lost', `${what} was never acked`);
      const worked = [...(completed.get(name) ?? [])];
      const text = message.data.toString();
      const isWorked =
        outcome.kind === 'ack' ? worked.includes(text) : worked.some((other) => other !== text);
      if (!isWorked) broke('acked unworked', `${what} was settled`);
    },
    violations() {
      for (const name of names)
        if (!completed.has(name)) broke('effect lost', `no run of ${name} was complete`);
      return violations;
    },
  };
}

const nameOf = (message: Message): string => message.attributes['dedupId'] ?? '';
