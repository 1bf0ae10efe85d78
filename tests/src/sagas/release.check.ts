/** Sagas compensate while the previous release and this tree share their events and stores. It needs the Git history. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { byDepth } from '#shared/fixtures/depth.ts';
import * as Harness from '#shared/fixtures/saga-harness.ts';
import type { Ground } from '#shared/fixtures/saga-stores.ts';
import { defineSaga, type SagaDefinition } from '#shared/sagas/definition.ts';
import type * as Definition from '#shared/sagas/definition.ts';
import { isEnded, problemsOf } from '#shared/sagas/instance.ts';
import type * as FirestoreInbox from '#shared/inbox/firestore/index.ts';
import type * as FirestoreSagas from '#shared/sagas/firestore/index.ts';
import type * as PostgresInbox from '#shared/inbox/postgres/index.ts';
import type * as PostgresOutbox from '#shared/outbox/postgres/index.ts';
import type * as PostgresSagas from '#shared/sagas/postgres/index.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { PREVIOUS } from '../support/release-table.ts';
import { checkOutRelease } from '../support/releases.ts';
import { firestoreGround } from './firestore-ground.ts';
import { postgresGround } from './postgres-ground.ts';

const root = checkOutRelease(PREVIOUS.commit, ['shared/src', 'shared/package.json']);
const importReleased = <Module>(path: string): Promise<Module> => import(join(root, 'shared/src', path));
const released = await importReleased<typeof Harness>('fixtures/saga-harness.ts');
const releasedDefinition = await importReleased<typeof Definition>('sagas/definition.ts');

const BITS = byDepth(3, 5);

type Trip = Readonly<{ id: string; booking?: string }>;

const step = (topic: string) => ({ topic, do: ({ id }: Trip) => id, undo: ({ id }: Trip) => id });
const tripWith = (undo: (trip: Trip, reply: { by: string }) => unknown): SagaDefinition =>
  defineSaga<Trip>('trip', { version: 1 })
    .compensable('flight', step('flight'))
    .compensableGroup({
      hotel: {
        ...step('hotel'),
        replied: (trip: Trip, { by }: { by: string }) => ({ ...trip, booking: by }),
        undo,
      },
      train: step('train'),
      car: step('car'),
    });
const trip = tripWith(({ booking }) => ({ booking }));
const tripThatNeedsReply = tripWith((_trip, { by }) => ({ booking: by }));

/** One store, with this tree's adapters and with the previous release's. */
type Grounds<Tx> = Readonly<{ current: Ground<Tx>; previous: Ground<Tx> }>;

/**
 * The previous release starts a trip and books its flight and train. The car is rejected before the hotel replies.
 * `isPrevious` selects the release for each further event of the orchestrator, and the participants alternate. Returns
 * the bodies of the hotel's undo commands.
 */
async function compensate<Tx>(
  { current, previous }: Grounds<Tx>,
  saga: SagaDefinition,
  hotelReply: 'late' | 'lost',
  isPrevious: (event: number) => boolean,
): Promise<readonly unknown[]> {
  const id = randomUUID();
  const play = Harness.stage(current, [saga]);
  const old = released.stage(previous, [saga], play.consumer);
  old.refusing.add('car');
  old.start(saga as never, id);
  for (const name of [
    'start',
    'do flight #1',
    'flight done',
    'do train #1',
    'train done',
    'do car #1',
    'do hotel #1',
  ])
    await old.deliver(name);
  if (hotelReply === 'lost') old.lose('hotel done');

  const undos: unknown[] = [];
  let events = 0;
  for (let turn = 0; !isEnded(await play.instance('trip', id)); turn += 1) {
    assert.ok(turn < 60, `the saga must end: ${problemsOf(await play.instance('trip', id)).join()}`);
    play.posted.push(...old.posted.splice(0));
    const message = play.lose(
      play.waiting()[0] ?? play.nameOf(play.posted.at(-1) ?? assert.fail('no timer is set')),
    );
    await play.passUntil(message);
    if (play.nameOf(message).startsWith('undo hotel'))
      undos.push(JSON.parse(Buffer.from(message.data).toString()));
    const usesPrevious = play.topicOf(message) === 'saga' ? isPrevious(events++) : turn % 2 === 0;
    assert.match(await (usesPrevious ? old : play).copy(message), /^(handled|stale|duplicate)$/);
  }
  const effects = await Promise.all(['flight', 'hotel', 'train', 'car'].map((name) => play.effect(name, id)));
  assert.deepEqual([(await play.instance('trip', id)).state, effects], ['compensated', [0, 0, 0, 0]]);
  return undos;
}

/** Starts a saga with default options whose participant is down. `tick` fires its timer in one of the releases. */
async function startInOutage<Tx>({ current, previous }: Grounds<Tx>, starter: 'current' | 'previous') {
  const id = randomUUID();
  const [order, oldOrder] = [defineSaga, releasedDefinition.defineSaga].map((define) =>
    define<Trip>('order', { version: 1 }).compensable('stock', step('stock')),
  );
  const play = Harness.stage(current, [order!]);
  const releases = { current: play, previous: released.stage(previous, [oldOrder!], play.consumer) };
  const runIn = async (release: typeof starter, work: (stage: typeof play) => Promise<unknown>) => {
    const stage = releases[release];
    if (stage !== play) stage.posted.push(...play.posted.splice(0));
    await work(stage);
    if (stage !== play) play.posted.push(...stage.posted.splice(0));
    return play.instance('order', id);
  };
  play.start(order!, id);
  await runIn(starter, (stage) => stage.deliver('start'));
  return {
    waiting: play.waiting,
    tick: (release: typeof starter) =>
      runIn(release, async (stage) => {
        // A timer can fire just before the step is due, and then only sets the next timer.
        const sentCount = stage.waiting().length;
        while (stage.waiting().length === sentCount) await stage.tick();
      }),
    recover: (release: typeof starter) => runIn(release, (stage) => stage.flow()),
    effect: () => play.effect('stock', id),
  };
}

function mixedReleases<Tx>(open: () => Promise<Grounds<Tx>>): void {
  let grounds: Grounds<Tx>;
  before(async () => void (grounds = await open()));
  after(() => grounds.current.close());

  test('a saga of the previous release keeps its three attempts, and is then compensated', async () => {
    const order = await startInOutage(grounds, 'previous');
    for (const release of ['current', 'previous', 'current'] as const) await order.tick(release);
    assert.deepEqual(order.waiting(), ['do stock #1', 'do stock #2', 'do stock #3', 'withdraw stock #1']);
    assert.deepEqual([(await order.recover('current')).state, await order.effect()], ['compensated', 0]);
  });

  for (const [starter, ticks] of [
    ['previous', 2],
    ['current', 12],
  ] as const) {
    for (const finisher of ['current', 'previous'] as const) {
      test(`the ${finisher} release completes a saga of the ${starter} release after ${ticks} resends`, async () => {
        const order = await startInOutage(grounds, starter);
        for (let tick = 1; tick < ticks; tick += 1) await order.tick(tick % 2 ? 'current' : 'previous');
        const problems = problemsOf(await order.tick('previous'));
        assert.deepEqual(problems, starter === 'current' ? ['stock: UNANSWERED'] : []);
        assert.deepEqual([(await order.recover(finisher)).state, await order.effect()], ['completed', 1]);
      });
    }
  }

  for (const reply of ['late', 'lost'] as const) {
    test(`this tree undoes a step of the previous release with its ${reply} reply`, async () => {
      assert.deepEqual(await compensate(grounds, trip, reply, () => false), [{ booking: 'hotel' }]);
    });

    test(`a step with a ${reply} reply is undone, whichever release handles each event`, async () => {
      // Each bit selects the release for one event, and the highest bit also for all later events.
      for (let bits = 1; bits < 2 ** BITS; bits += 1)
        await compensate(grounds, trip, reply, (event) => ((bits >> Math.min(event, BITS - 1)) & 1) === 1);
    });
  }

  test("a withdrawal still returns the step's reply after the previous release has rewritten the instance", async () => {
    // The second event is the reply to the train's undo.
    assert.deepEqual(await compensate(grounds, trip, 'lost', (event) => event === 1), [{ booking: 'hotel' }]);
  });

  test('this tree withdraws a step whose undo the previous release could not build without the reply', async () => {
    // The previous release ignores the withdrawal's reply, and then handles the timeouts.
    const undos = await compensate(grounds, tripThatNeedsReply, 'lost', (event) => event >= 1 && event < 6);
    assert.deepEqual(undos, [{ booking: 'hotel' }]);
  });
}

describe('in Firestore', () => {
  mixedReleases(async () => {
    const current = await firestoreGround();
    const { firestoreInbox } = await importReleased<typeof FirestoreInbox>('inbox/firestore/index.ts');
    const { firestoreSagas, firestoreStepRecords } =
      await importReleased<typeof FirestoreSagas>('sagas/firestore/index.ts');
    const { firestore } = current;
    const stores = {
      inbox: firestoreInbox(firestore),
      store: firestoreSagas(firestore),
      records: firestoreStepRecords(firestore),
    };
    return { current, previous: { ...current, ...stores } };
  });
});

describe('in Postgres', needsPostgres, () => {
  mixedReleases(async () => {
    const server = await startPostgres(postgresBinaries()[0] ?? assert.fail());
    const current = await postgresGround(server.config, () => server.close());
    const { postgresInbox } = await importReleased<typeof PostgresInbox>('inbox/postgres/index.ts');
    const { postgresOutbox } = await importReleased<typeof PostgresOutbox>('outbox/postgres/index.ts');
    const { postgresSagas, postgresStepRecords } =
      await importReleased<typeof PostgresSagas>('sagas/postgres/index.ts');
    const { pool } = current.own;
    const options = { projectId: 'shop', callTimeout: '60s' } as const;
    const stores = {
      inbox: postgresInbox(pool, { callTimeout: options.callTimeout, outbox: postgresOutbox(pool, options) }),
      store: postgresSagas(pool, options),
      records: postgresStepRecords(pool, options),
    };
    return { current, previous: { ...current, ...stores } };
  });
});
