import assert from 'node:assert/strict';
import { test } from 'node:test';
import { driver, sent } from '../fixtures/saga-driver.ts';
import { decideWithoutDefinition, type SagaEvent } from './decide.ts';
import { defineSaga, type SagaDefinition } from './definition.ts';
import { isParked, problemsOf } from './instance.ts';
import type { SettledOutcome } from './operations.ts';
import { stepNote, viewOf } from './view.ts';

const charge = { topic: 'payments', do: () => ({}), maxAttempts: 3 };
const saga = defineSaga('order', { version: 1 });
const withPivot = saga.pivot('charge', charge);
const withUndo = saga.compensable('charge', { ...charge, undo: (_data, reply) => reply });

const settle = (outcome: SettledOutcome): SagaEvent => ({
  kind: 'settle',
  step: 'charge',
  outcome,
  reason: 'checked',
});
const SUCCESS: SagaEvent = {
  kind: 'reply',
  step: 'charge',
  action: 'do',
  outcome: 'done',
  reply: '{"id":7}',
};

function settledAs(outcome: SettledOutcome, definition: SagaDefinition) {
  const play = driver(definition);
  play.start();
  while (!isParked(play.instance())) play.tick();
  assert.equal(play.on(settle(outcome)).answer, 'settled');
  assert.equal(play.instance().state, 'compensated');
  return play;
}

test('settling a pivot as refused keeps the cause of the compensation', () => {
  const view = viewOf(settledAs('refused', withPivot).instance());
  assert.deepEqual(
    [view.reason, stepNote(view, view.steps[0]!)],
    ['charge: TIMED_OUT', 'settled as refused'],
  );
});

test('a step that succeeds after it was settled as refused is undone once, with its reply', () => {
  const play = settledAs('refused', withUndo);
  const decision = play.on(SUCCESS);
  assert.deepEqual([sent(decision), decision.commands[0]?.body], [['undo charge #1 known'], '{"id":7}']);
  assert.equal(play.on(SUCCESS).answer, 'stale');
  assert.deepEqual(sent(play.tick()), ['undo charge #2 known']);
  play.reply('charge', 'undone', 'undo');
  assert.equal(play.on(SUCCESS).answer, 'stale');
  assert.partialDeepStrictEqual(viewOf(play.instance()), {
    state: 'compensated',
    steps: [{ status: 'undone' }],
  });
});

test('a late success parks the instance if its undo cannot be built', () => {
  const play = settledAs(
    'refused',
    saga.compensable('charge', { ...charge, undo: () => assert.fail('broken') }),
  );
  play.on(SUCCESS);
  assert.match(problemsOf(play.instance()).join(), /^charge: NOT_SENT .*broken/);
});

for (const [subject, outcome, definition] of [
  ['a pivot', 'refused', withPivot],
  ['a step that was settled as undone', 'undone', withUndo],
] as const) {
  test(`the late success of ${subject} parks the instance until it is settled as undone`, () => {
    const play = settledAs(outcome, definition);
    const decisions = [
      play.on(SUCCESS),
      play.tick(),
      play.on({ kind: 'retry' }),
      play.on({ kind: 'cancel' }),
    ];
    assert.deepEqual(decisions.flatMap(sent), []);
    assert.partialDeepStrictEqual(viewOf(play.instance()), {
      problems: ['charge: LATE_SUCCESS'],
      steps: [{ status: 'done', reply: { id: 7 } }],
    });
    assert.equal(play.on(settle('done')).answer, 'notOpen');
    play.on(settle('undone'));
    assert.deepEqual([play.on(SUCCESS).answer, play.instance().state], ['stale', 'compensated']);
  });
}

test('a late success can be stored and settled after its version was removed', () => {
  const ended = settledAs('refused', withUndo).instance();
  const unknown = new Error('unknown version');
  const parked = decideWithoutDefinition(ended, SUCCESS, ended.atMs, unknown)?.instance;
  assert.ok(parked);
  assert.deepEqual(problemsOf(parked), ['charge: LATE_SUCCESS']);
  const settled = decideWithoutDefinition(parked, settle('undone'), ended.atMs, unknown);
  assert.equal(settled?.instance?.state, 'compensated');
});
