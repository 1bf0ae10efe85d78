import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineSaga } from './definition.ts';
import { isParked, problemsOf } from './instance.ts';
import { driver, sent } from '../fixtures/saga-driver.ts';

type Order = Readonly<{ id: string; total: number }>;

const body = ({ id }: Order) => ({ id });
const own = (topic: string) => ({ topic, do: body, undo: body });

/**
 * A saga with four steps: order, credit, charge (the pivot) and ship. The transaction that starts the saga performs the
 * order step itself.
 */
const placeOrder = defineSaga<Order>('place-order', { version: 1, deadline: '10m' })
  .compensable('order', { topic: 'orders', undo: body })
  .compensable('credit', {
    topic: 'credit',
    do: ({ total }) => ({ reserve: total }),
    undo: (order, reply) => ({ id: order.id, reply }),
    replied: (order, { limit }: { limit: number }) => ({ ...order, limit }),
    replyTimeout: '10s',
  })
  .pivot('charge', {
    topic: 'payments',
    do: ({ id, limit }) => ({ id, limit }),
    replyTimeout: '30s',
    maxAttempts: 3,
  })
  .retriable('ship', { topic: 'shipping', do: body, replyTimeout: '5m' });

/** A saga without a pivot: one step, then three parallel steps, then a retriable step. */
const groups = defineSaga<Order>('groups', { version: 1 })
  .compensable('first', own('first'))
  .compensableGroup({ a: own('a'), b: own('b'), c: own('c') })
  .retriable('last', { topic: 'last', do: body });

const charging = () => {
  const play = driver(placeOrder);
  play.start();
  play.reply('credit', 'done', 'do', '{"limit":9}');
  return play;
};
const shipping = () => {
  const play = charging();
  play.reply('charge', 'done');
  return play;
};

test('a saga runs its steps in order and passes data from replies to later steps', () => {
  const play = driver(placeOrder);
  assert.deepEqual(sent(play.start()), ['do credit #1']);
  const moved = play.reply('credit', 'done', 'do', '{"limit":9}');
  assert.deepEqual(sent(moved), ['do charge #1']);
  assert.equal(moved.commands[0]?.body, '{"id":"i","limit":9}');
  assert.deepEqual(sent(play.reply('charge', 'done')), ['do ship #1']);
  assert.deepEqual(sent(play.reply('ship', 'done')), []);
  const { state, wakeAtMs, armedAtMs } = play.instance();
  assert.deepEqual([state, wakeAtMs, armedAtMs], ['completed', undefined, undefined]);
});

test('if the pivot step is rejected, the saga undoes the completed steps in reverse order', () => {
  const play = charging();
  const refused = play.reply('charge', 'refused');
  assert.deepEqual(sent(refused), ['undo credit #1 known']);
  assert.equal(refused.commands[0]?.body, '{"id":"i","reply":{"limit":9}}');
  assert.deepEqual(sent(play.reply('credit', 'undone', 'undo')), ['undo order #1 known']);
  play.reply('order', 'undone', 'undo');
  assert.deepEqual([play.instance().state, play.instance().reason], ['compensated', 'charge: refused']);
});

test('a step done by the starting transaction is undone even if an earlier step is rejected', () => {
  const saga = defineSaga<Order>('s', { version: 1 })
    .compensable('a', own('a'))
    .compensable('begun', { topic: 'b', undo: body });
  const play = driver(saga);
  assert.deepEqual(sent(play.start()), ['do a #1']);
  assert.deepEqual(sent(play.reply('a', 'refused')), ['undo begun #1 known']);
});

test('a step whose `when` returns false is skipped and never undone', () => {
  const saga = defineSaga<Order>('s', { version: 1 })
    .compensable('a', { ...own('a'), when: ({ total }) => total > 100 })
    .compensable('b', own('b'))
    .pivot('p', { topic: 'p', do: body });
  const play = driver(saga);
  assert.deepEqual(sent(play.start()), ['do b #1']);
  play.reply('b', 'done');
  assert.deepEqual(sent(play.reply('p', 'refused')), ['undo b #1 known']);
  assert.deepEqual(sent(play.reply('b', 'undone', 'undo')), []);
  assert.equal(play.instance().state, 'compensated');
});

test('a saga completes immediately if all of its steps are skipped', () => {
  const saga = defineSaga<Order>('s', { version: 1 }).retriable('a', {
    topic: 'a',
    do: body,
    when: () => false,
  });
  const play = driver(saga);
  play.start();
  assert.equal(play.instance().state, 'completed');
  assert.deepEqual(play.ticks(), []);
});

test('S3: a saga that is compensating withdraws a step that has not replied yet', () => {
  const play = driver(groups);
  play.start();
  play.reply('first', 'done');
  play.reply('b', 'done');
  assert.deepEqual(sent(play.reply('a', 'refused')), ['undo b #1 known', 'withdraw c #1']);
});

test('S5b: a saga timer that fires before any timeout is due only schedules the next timer', () => {
  const play = driver(placeOrder);
  play.start();
  assert.deepEqual(play.ticks(), [10_000]);
  play.advance(1_000);
  play.reply('credit', 'done', 'do', '{"limit":9}');
  assert.deepEqual(play.ticks(), [10_000], 'the timer stays where it is');
  const early = play.tick();
  assert.deepEqual([early.answer, sent(early)], ['moved', []]);
  assert.deepEqual(play.ticks(), [10_000, 31_000]);
  assert.deepEqual(sent(play.tick()), ['do charge #2']);
  assert.equal(play.now(), 31_000);
});

test('S5b: the timer messages of a saga instance are at least one second apart', () => {
  const saga = defineSaga<Order>('s', { version: 1 }).retriable('a', {
    topic: 'a',
    do: body,
    replyTimeout: '5ms',
  });
  const play = driver(saga);
  play.start();
  play.tick();
  play.tick();
  assert.deepEqual(play.ticks(), [5, 1_005, 2_005]);
});

test('S6: a saga ignores a timer message that has the wrong timer number or was already applied', () => {
  const play = driver(placeOrder);
  play.start();
  play.advance(60_000);
  assert.equal(play.on({ kind: 'tick', arm: 2 }).answer, 'stale');
  assert.equal(play.on({ kind: 'tick', arm: 0 }).answer, 'stale');
  assert.deepEqual(sent(play.on({ kind: 'tick', arm: 1 })), ['do credit #2']);
  assert.equal(play.on({ kind: 'tick', arm: 1 }).answer, 'stale', 'it was used up');
});

test("S6: a step's reply timeout counts from the commit time, not from the transaction's read time", () => {
  const play = driver(placeOrder);
  play.on(
    { kind: 'start', ref: { consumer: 'c', saga: 'place-order', id: 'i' }, body: '{"id":"i"}' },
    15_000,
  );
  const tick = play.tick();
  assert.deepEqual([play.now(), tick.answer, sent(tick)], [15_000, 'moved', []]);
  assert.deepEqual(sent(play.tick()), ['do credit #2']);
  assert.equal(play.now(), 25_000);
});

test('S8: a saga ignores a reply unless its step is waiting for a reply to that command', () => {
  const play = driver(placeOrder);
  play.start();
  play.tick();
  assert.equal(play.instance().steps['credit']?.attempt, 2);
  for (const stray of [
    play.reply('ship', 'done'),
    play.reply('charge', 'refused'),
    play.reply('credit', 'undone', 'undo'),
    play.reply('credit', 'withdrawn', 'withdraw'),
    play.reply('no such step', 'done'),
  ])
    assert.deepEqual([stray.answer, stray.instance], ['stale', undefined]);
  assert.deepEqual(sent(play.reply('credit', 'done', 'do', '{"limit":1}')), ['do charge #1']);
  assert.equal(play.reply('credit', 'done', 'do', '{"limit":1}').answer, 'stale');
  play.reply('charge', 'refused');
  assert.equal(play.reply('credit', 'done', 'do', '{"limit":1}').answer, 'stale', 'it is being compensated');
});

test("a reply that overtakes the deadline's timer compensates the saga instead of starting the pivot", () => {
  const play = driver(placeOrder);
  play.start();
  play.advance(600_000);
  assert.deepEqual(sent(play.reply('credit', 'done', 'do', '{"limit":9}')), ['undo credit #1 known']);
  assert.deepEqual([play.instance().state, play.instance().reason], ['compensating', 'DEADLINE']);
});

test("the pivot's success starts the next step even after the deadline", () => {
  const play = charging();
  play.advance(600_000);
  assert.deepEqual(sent(play.reply('charge', 'done')), ['do ship #1']);
});

test('after the deadline, a reply completes the saga only if every remaining step is skipped', () => {
  for (const isNeeded of [false, true]) {
    const play = driver(
      defineSaga<Order>('s', { version: 1, deadline: '10m' })
        .compensable('a', own('a'))
        .compensableGroup({
          b: { ...own('b'), when: () => isNeeded },
          c: { ...own('c'), when: () => isNeeded },
        }),
    );
    play.start();
    play.advance(600_000);
    assert.deepEqual(sent(play.reply('a', 'done')), isNeeded ? ['undo a #1 known'] : []);
    assert.equal(play.instance().state, isNeeded ? 'compensating' : 'completed');
  }
});

test('S9: after the saga deadline, a pivot step that has not replied is sent withdraw until it replies', () => {
  const play = charging();
  play.advance(600_000);
  assert.deepEqual(sent(play.tick()), ['withdraw charge #1']);
  assert.equal(play.instance().state, 'running');
  for (const attempt of [2, 3, 4]) assert.deepEqual(sent(play.tick()), [`withdraw charge #${attempt}`]);
  assert.deepEqual(sent(play.reply('charge', 'withdrawn', 'withdraw')), ['undo credit #1 known']);
});

test('S9: a pivot step is withdrawn after its last attempt, but the saga continues if it replies done', () => {
  const play = charging();
  for (const attempt of [2, 3]) {
    let tick = play.tick();
    while (sent(tick).length === 0) tick = play.tick();
    assert.deepEqual(sent(tick), [`do charge #${attempt}`]);
  }
  assert.deepEqual(sent(play.tick()), ['withdraw charge #1']);
  assert.deepEqual(sent(play.reply('charge', 'done', 'withdraw')), ['do ship #1']);
  assert.equal(play.instance().reason, undefined);
});

test('S9: a late reply to a pivot step that is being withdrawn still decides how the saga continues', () => {
  for (const [outcome, next] of [
    ['done', 'do ship #1'],
    ['refused', 'undo credit #1 known'],
    ['cancelled', 'undo credit #1 known'],
  ] as const) {
    const play = charging();
    play.on({ kind: 'cancel', id: 'c' });
    assert.deepEqual(sent(play.reply('charge', outcome)), [next]);
  }
});

test('S10: after the pivot succeeds, cancel returns tooLate and the deadline only marks the saga as late', () => {
  const play = shipping();
  assert.equal(play.on({ kind: 'cancel', id: 'c' }).answer, 'tooLate');
  play.advance(700_000);
  assert.deepEqual(sent(play.tick()), ['do ship #2']);
  assert.deepEqual([play.instance().late, play.instance().state], [true, 'running']);
  for (let attempt = 3; attempt < 20; attempt += 1)
    assert.deepEqual(sent(play.tick()), [`do ship #${attempt}`]);
  play.reply('ship', 'done');
  assert.equal(play.instance().state, 'completed');
});

test('S10: without a pivot, cancel returns tooLate once the first retriable step is sent', () => {
  const play = driver(groups);
  play.start();
  for (const step of ['first', 'a', 'b', 'c']) play.reply(step, 'done');
  assert.equal(play.on({ kind: 'cancel', id: 'c' }).answer, 'tooLate');
  assert.equal(play.instance().state, 'running');
});

test('S11: a saga undoes an earlier step only after every step of a later parallel group is undone', () => {
  const play = driver(groups);
  play.start();
  play.reply('first', 'done');
  play.reply('b', 'done');
  play.reply('a', 'refused');
  assert.deepEqual(sent(play.reply('b', 'undone', 'undo')), []);
  assert.deepEqual(sent(play.reply('c', 'withdrawn', 'withdraw')), ['undo first #1 known']);
  play.reply('first', 'undone', 'undo');
  assert.equal(play.instance().state, 'compensated');
});

test('S12: an unanswered undo is resent with exponential backoff of up to ten minutes', () => {
  const play = charging();
  play.reply('charge', 'refused');
  const times: number[] = [];
  while (times.length < 12) if (sent(play.tick()).length > 0) times.push(play.now() / 1_000);
  const waits = times.map((time, index) => time - (times[index - 1] ?? 0));
  assert.deepEqual(waits.slice(0, 8), [10, 20, 40, 80, 160, 320, 600, 600]);
  assert.deepEqual(problemsOf(play.instance()), ['credit: UNANSWERED'], 'visible after ten attempts');
  play.reply('credit', 'undone', 'undo');
  assert.equal(isParked(play.instance()), false);
});

test('S13: a rejected undo or retriable step parks the saga, and its command is still resent', () => {
  const compensating = charging();
  compensating.reply('charge', 'refused');
  const refusal = {
    kind: 'reply',
    step: 'credit',
    action: 'undo',
    outcome: 'refused',
    reply: '',
    code: 'NO',
  } as const;
  assert.deepEqual(sent(compensating.on(refusal)), []);
  assert.deepEqual(problemsOf(compensating.instance()), ['credit: UNDO_REFUSED NO']);
  assert.deepEqual(sent(compensating.tick()), ['undo credit #2 known']);
  assert.equal(isParked(compensating.instance()), true, 'until it is answered otherwise');

  const running = shipping();
  running.reply('ship', 'refused');
  assert.deepEqual([running.instance().state, isParked(running.instance())], ['running', true]);
  running.tick();
  assert.deepEqual(sent(running.tick()), ['do ship #2']);
  running.reply('ship', 'done');
  assert.deepEqual([running.instance().state, isParked(running.instance())], ['completed', false]);
});

test('S16: cancel returns "cancelling" before the pivot step, "asked" during it and "tooLate" after it', () => {
  const early = driver(placeOrder);
  early.start();
  const cancelled = early.on({ kind: 'cancel', id: 'c1' });
  assert.deepEqual([cancelled.answer, sent(cancelled)], ['cancelling', ['withdraw credit #1']]);
  assert.equal(early.on({ kind: 'cancel', id: 'c2' }).answer, 'cancelling');

  const doubtful = charging();
  assert.equal(doubtful.on({ kind: 'cancel', id: 'c1' }).answer, 'asked');
  const again = doubtful.on({ kind: 'cancel', id: 'c2' });
  assert.deepEqual([again.answer, sent(again)], ['asked', []]);
  assert.equal(shipping().on({ kind: 'cancel', id: 'c' }).answer, 'tooLate');
});

test('S16: a cancel that is repeated with the same ID is applied once and returns the same result', () => {
  const play = charging();
  assert.equal(play.on({ kind: 'cancel', id: 'c' }).answer, 'asked');
  play.reply('charge', 'done', 'withdraw');
  const repeat = play.on({ kind: 'cancel', id: 'c' });
  assert.deepEqual([repeat.answer, repeat.instance], ['asked', undefined]);
  assert.equal(play.on({ kind: 'cancel', id: 'd' }).answer, 'tooLate');
});

test('S17: a second start with the same saga ID is ignored, or is a conflict if its data differs', () => {
  const play = driver(placeOrder);
  assert.equal(play.start().answer, 'started');
  assert.deepEqual([play.start().answer, play.start().instance], ['stale', undefined]);
  const ref = { consumer: 'sagas', saga: 'place-order', id: 'i' };
  assert.equal(play.on({ kind: 'start', ref, body: '{}' }).answer, 'conflict');
});

test('S18: if a participant has no record of the step to undo, the saga is parked and the undo is resent', () => {
  const play = charging();
  play.reply('charge', 'refused');
  play.reply('credit', 'missing', 'undo');
  assert.deepEqual(problemsOf(play.instance()), ['credit: RECORD_MISSING']);
  assert.deepEqual(sent(play.tick()), ['undo credit #2 known']);
});

test('S19: a timer message for a saga that has ended is ignored and schedules no timer', () => {
  const play = shipping();
  const { arm } = play.instance();
  play.reply('ship', 'done');
  const late = play.on({ kind: 'tick', arm });
  assert.deepEqual([late.answer, late.instance, late.tick], ['stale', undefined, undefined]);
  assert.equal(play.on({ kind: 'sweep' }).answer, 'stale');
});

test('S20: the sweep replaces a saga timer that is two minutes overdue, and the old timer is ignored', () => {
  const play = driver(placeOrder);
  play.start();
  play.advance(129_999);
  assert.equal(play.on({ kind: 'sweep' }).answer, 'stale', 'a task is late before it is lost');
  play.advance(1);
  const swept = play.on({ kind: 'sweep' });
  assert.deepEqual([sent(swept), swept.tick?.arm], [['do credit #2'], 2]);
  assert.equal(play.on({ kind: 'tick', arm: 1 }).answer, 'stale');
});

test('a step function that throws parks the saga and is retried with backoff', () => {
  let isBroken = true;
  const saga = defineSaga<Order>('s', { version: 1 }).retriable('a', {
    topic: 'a',
    do: ({ id }) => {
      if (isBroken) throw new Error('a bug');
      return { id };
    },
  });
  const play = driver(saga);
  assert.deepEqual([play.start().answer, play.instance().state], ['failed', 'running']);
  assert.deepEqual(problemsOf(play.instance()), ['a bug']);
  for (let round = 0; round < 12; round += 1) assert.equal(play.tick().answer, 'failed');
  assert.deepEqual(play.ticks().slice(0, 4), [2_000, 6_000, 14_000, 30_000]);
  const last = play.ticks().slice(-2);
  assert.equal((last[1] ?? 0) - (last[0] ?? 0), 600_000);
  isBroken = false;
  assert.deepEqual(sent(play.tick()), ['do a #1']);
  assert.equal(isParked(play.instance()), false);
});

test("if a step's `replied` function throws, the saga drops the reply and resends the command", () => {
  let isBroken = true;
  const saga = defineSaga<Order>('s', { version: 1 }).compensable('a', {
    ...own('a'),
    replyTimeout: '1s',
    replied: (order) => {
      if (isBroken) throw new Error('a bug');
      return order;
    },
  });
  const play = driver(saga);
  play.start();
  assert.equal(play.reply('a', 'done').answer, 'failed');
  assert.equal(play.instance().steps['a']?.status, 'doing');
  isBroken = false;
  assert.deepEqual(sent(play.tick()), ['do a #2']);
  play.reply('a', 'done');
  assert.equal(play.instance().state, 'completed');
});

test('a reply that would make the instance too large to store parks the saga', () => {
  const saga = defineSaga<Order>('s', { version: 1 })
    .compensable('a', {
      ...own('a'),
      replied: (order, reply: { notes: string }) => ({ ...order, notes: reply.notes }),
    })
    .compensable('b', own('b'));
  const play = driver(saga);
  play.start();
  const large = play.reply('a', 'done', 'do', JSON.stringify({ notes: 'x'.repeat(500_000) }));
  assert.equal(large.answer, 'failed');
  assert.match(problemsOf(play.instance()).join(), /would take \d+ bytes/);
});

test("an operator can set a step's outcome only if the saga is parked and the step awaits a reply", () => {
  const settle = { kind: 'settle', step: 'ship', outcome: 'done', reason: 'shipped by hand' } as const;
  const play = shipping();
  assert.equal(play.on({ ...settle, id: 'c1' }).answer, 'notParked');
  play.reply('ship', 'refused');
  assert.equal(play.on({ ...settle, outcome: 'refused', id: 'c2' }).answer, 'notOpen');
  assert.equal(play.on({ ...settle, step: 'credit', id: 'c3' }).answer, 'notOpen');
  assert.equal(play.on({ ...settle, id: 'c4' }).answer, 'settled');
  assert.equal(play.instance().state, 'completed');
  assert.equal(play.instance().history.at(-1)?.event, 'settle ship done: shipped by hand');
});

test('compensation continues after an operator marks a parked undo step as undone', () => {
  const play = charging();
  play.reply('charge', 'refused');
  play.reply('credit', 'missing', 'undo');
  const settle = { kind: 'settle', step: 'credit', outcome: 'undone', reason: 'looked' } as const;
  assert.equal(play.on({ ...settle, outcome: 'done', id: 'c1' }).answer, 'notOpen');
  assert.deepEqual(sent(play.on({ ...settle, id: 'c2' })), ['undo order #1 known']);
});

test("an operator's retry resends every unanswered command immediately", () => {
  const play = driver(groups);
  play.start();
  play.reply('first', 'done');
  play.reply('b', 'done');
  const retried = play.on({ kind: 'retry', id: 'c' });
  assert.deepEqual([retried.answer, sent(retried)], ['retried', ['do a #2', 'do c #2']]);
});

test("an instance's history keeps only the last 100 events", () => {
  const play = shipping();
  for (let round = 0; round < 120; round += 1) play.tick();
  const { history } = play.instance();
  assert.equal(history.length, 100);
  assert.match(history.at(-1)?.event ?? '', /^tick \d+$/);
});

test('a step whose `replied` function always throws stays parked and does not time out', () => {
  const replied = (): never => {
    throw new Error('a bug');
  };
  const play = driver(defineSaga<Order>('s', { version: 1 }).compensable('a', { ...own('a'), replied }));
  play.start();
  for (let attempt = 2; attempt < 8; attempt += 1) {
    play.reply('a', 'done');
    assert.deepEqual(sent(play.tick()), [`do a #${attempt}`]);
    assert.deepEqual([play.instance().state, problemsOf(play.instance())], ['running', ['a: a bug']]);
  }
});

test('an async step function parks the saga and sends no command', () => {
  const step = { topic: 'a', do: () => Promise.reject(new Error('late')) };
  const play = driver(defineSaga<Order>('s', { version: 1 }).retriable('a', step));
  assert.deepEqual(sent(play.start()), []);
  assert.match(problemsOf(play.instance()).join(), /"do" function of step a returned a promise/);
});

test('a step runs if `when` returns a truthy value, even if the step is named "constructor"', () => {
  const step = { topic: 'a', do: body, when: () => 5 as unknown as boolean };
  const play = driver(defineSaga<Order>('s', { version: 1 }).retriable('constructor', step));
  assert.deepEqual(sent(play.start()), ['do constructor #1']);
});
