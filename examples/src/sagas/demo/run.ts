/**
 * Runs the saga demo on the local stack, with the `saga` function and four participant processes. It places orders and
 * kills the processes in rotation until every saga has ended or `signal` aborts.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { type Sagas, sagas } from 'pubsub-guarantees/sagas';
import { firestoreSagas } from 'pubsub-guarantees/sagas/firestore';
import { startToolkit, type Toolkit } from 'pubsub-guarantees-emulator';
import { type Counted, countEffects } from '../effects.ts';
import { foodOrder } from '../food-order.ts';
import { type Processes, startParticipants } from '../processes.ts';
import { createTopics, ORCHESTRATOR, PARTICIPANTS, sagaTopic } from '../topology.ts';
import type { Ended } from './check-effects.ts';
import { type Placed, placed } from './orders.ts';

const VICTIMS = [ORCHESTRATOR, ...PARTICIPANTS] as const;
type Victim = (typeof VICTIMS)[number];

export type RunOptions = Readonly<{
  orders: number;
  kills: number;
  signal: AbortSignal;
  show: (text: string) => void;
}>;

export type RunFacts = Readonly<{
  ends: readonly Ended[];
  counted: Counted;
  /** The number of SIGKILLs that each process received. */
  killed: Readonly<Record<Victim, number>>;
  /** How often the kitchen died on its first reply, between the commit and the publish. */
  kitchenDied: number;
  /** The number of messages left in subscriptions at the end, including dead letters. */
  backlog: number;
}>;

/** The maximum number of concurrent sagas. It is high enough that each process is busy when it is killed. */
const WINDOW = 24;
/** How many orders may be placed beyond the number that must finish before the next kill. */
const AHEAD = 16;
const LOOK_MS = 200;
/** How long to wait for copies that arrive after their saga has ended. They must have no effect. */
const DRAIN_MS = 10_000;

export async function runSagas({ orders, kills, signal, show }: RunOptions): Promise<RunFacts> {
  const folder = mkdtempSync(join(tmpdir(), 'demo-saga-'));
  const file = join(folder, 'effects.ndjson');
  const closers: (() => Promise<unknown>)[] = [async () => rmSync(folder, { recursive: true })];
  try {
    show('starting the local stack');
    const stack = await startToolkit({ swept: [ORCHESTRATOR] });
    closers.push(() => stack.close());
    const { project: projectId, pubsub: pubsubAddress, firestore: firestoreAddress } = stack.addresses;
    const [host = '', port] = firestoreAddress.split(':');
    const pubsub = new PubSub({ projectId, apiEndpoint: pubsubAddress });
    const firestore = new Firestore({ projectId, host, port: Number(port), ssl: false });
    const publisher = pubsubPublisher(pubsub);
    closers.push(async () => {
      await publisher.close();
      await pubsub.close();
      await firestore.terminate();
    });
    await createTopics(pubsub);
    const participants = await startParticipants({
      env: {
        PATH: process.env['PATH'],
        NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] ?? join(tmpdir(), 'node-compile-cache'),
        METADATA_SERVER_DETECTION: 'none',
        PUBSUB_EMULATOR_HOST: pubsubAddress,
        FIRESTORE_EMULATOR_HOST: firestoreAddress,
        GOOGLE_CLOUD_PROJECT: projectId,
        FOOD_EFFECTS: file,
      },
      first: { kitchen: { FOOD_KITCHEN_DIES: 'on' } },
    });
    closers.push(() => participants.close());
    const topic = sagaTopic(projectId);
    const operator = sagas(firestoreSagas(firestore), { consumer: ORCHESTRATOR, topic, publisher });
    const run = following(operator, (order) =>
      publisher.publish(foodOrder.start(order.id, order, { topic })),
    );
    const killing = killer({ stack, participants, kills, orders });
    const all = placed(orders);
    const ends = await run({ all, signal, onEnded: killing.onEnded, mayPlace: killing.mayPlace, show });
    await killing.done();
    const backlog = await drained(stack);
    return {
      ends,
      counted: await countEffects(file, firestore),
      killed: killing.killed,
      kitchenDied: participants.died.kitchen,
      backlog,
    };
  } finally {
    for (const close of closers.toReversed()) await close();
  }
}

type Follow = Readonly<{
  all: readonly Placed[];
  signal: AbortSignal;
  onEnded: (count: number) => void;
  mayPlace: (count: number) => boolean;
  show: RunOptions['show'];
}>;

/** Places new orders as earlier sagas finish, and polls each unfinished saga. */
function following(operator: Sagas, start: (order: Placed['order']) => Promise<unknown>) {
  return async ({ all, signal, onEnded, mayPlace, show }: Follow): Promise<readonly Ended[]> => {
    const open = new Map<string, Ended>();
    const ended: Ended[] = [];
    const rest = all.values();
    while (ended.length < all.length && !signal.aborted) {
      while (open.size < WINDOW && mayPlace(open.size + ended.length)) {
        const { value: next } = rest.next();
        if (next === undefined) break;
        await start(next.order);
        const { kind, order } = next;
        open.set(order.id, { id: order.id, kind, state: 'running', isParked: false, wasInDoubt: false });
      }
      await Promise.all(
        [...open.values()].map(async (before) => {
          const view = await operator.inspect(foodOrder.name, before.id);
          if (view === undefined) return;
          const kitchen = view.steps.find(({ name }) => name === 'kitchen');
          const isInDoubt = kitchen?.status === 'withdrawing' || (kitchen?.attempt ?? 0) > 1;
          const { state, isParked } = view;
          const now = { ...before, state, isParked, wasInDoubt: before.wasInDoubt || isInDoubt };
          if (view.isEnded) {
            open.delete(before.id);
            ended.push(now);
          } else open.set(before.id, now);
        }),
      );
      onEnded(ended.length);
      show(`${ended.length} of ${all.length} sagas have ended`);
      await wait(LOOK_MS);
    }
    return [...ended, ...open.values()];
  };
}

type Killing = Readonly<{ stack: Toolkit; participants: Processes; kills: number; orders: number }>;

/**
 * Kills the processes in rotation, one at a time and spread evenly over the run. Each kill happens shortly after new
 * orders are placed, while they are in progress.
 */
function killer({ stack, participants, kills, orders }: Killing) {
  const killed: Record<Victim, number> = { saga: 0, payments: 0, couriers: 0, kitchen: 0, notices: 0 };
  let begun = 0;
  let failure: unknown;
  let current = Promise.resolve();
  let isBusy = false;

  const kill = async (victim: Victim, afterMs: number): Promise<void> => {
    await wait(afterMs);
    if (victim === ORCHESTRATOR) {
      await stack.functions.kill(victim);
      await stack.functions.start(victim);
    } else await participants.crash(victim);
    killed[victim] += 1;
  };
  return {
    killed,
    onEnded: (ended: number): void => {
      if (failure !== undefined) throw failure;
      const victim = VICTIMS[begun % VICTIMS.length];
      if (isBusy || begun >= kills || victim === undefined || ended * (kills + 1) < begun * orders) return;
      isBusy = true;
      // Vary the delay for each kill.
      current = kill(victim, LOOK_MS + ((begun * 137) % 500))
        .catch((error: unknown) => (failure = error))
        .then(() => void (isBusy = false));
      begun += 1;
    },
    /**
     * Whether another order may be placed. Orders are held back so that some sagas are still running at the last kill.
     */
    mayPlace: (already: number): boolean =>
      begun >= kills || already < ((begun + 1) * orders) / (kills + 1) + AHEAD,
    async done(): Promise<void> {
      await current;
      if (failure !== undefined) throw failure;
    },
  };
}

async function drained(stack: Toolkit): Promise<number> {
  const backlog = (): number =>
    (stack.state() as unknown as Readonly<{ pubsub: Readonly<{ backlog: number }> }>).pubsub.backlog;
  for (let leftMs = DRAIN_MS; leftMs > 0 && backlog() > 0; leftMs -= LOOK_MS) await wait(LOOK_MS);
  return backlog();
}
