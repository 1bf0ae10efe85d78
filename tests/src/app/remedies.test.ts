/** A handler's rejected call ends in one dead letter. After its remedy, a retry from Desk succeeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineSaga } from 'pubsub-guarantees/app';
import { until } from 'pubsub-guarantees-emulator';
import { open, stackState, startSuite, takeDeadLetters } from './suite.ts';
import { bodiesOf, collect } from './transaction-ground.ts';

const { dev } = await startSuite(`subscribers:
  events: { topic: events }
  billing: { topic: orders, inbox: true, later: true }
  split: { topic: baskets, once: true, later: true }
  fulfil: { topic: fulfil, later: true }
  stock: { topic: stock, later: true }
`);

async function callDesk(path, input) {
  const post = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(input),
  };
  const response = await fetch(`${dev.environment.LOCAL_STACK_CONTROL}/desk/api/v1/${path}`, input && post);
  const text = await response.text();
  assert.ok(response.ok, text);
  return text;
}

/** Each case starts a handler that calls `publish` with its wrong and its corrected options, and sends it one message. */
const CASES = {
  billing: {
    title: 'an inbox handler that forgets its transaction',
    remedy: /Pass \{ transaction \}/,
    start: (app, publish) => {
      app.subscribe('billing', (_message, { transaction }) => publish({}, { transaction }));
      return app.publish('orders', 17);
    },
  },
  stock: {
    title: 'a saga step that forgets its transaction',
    remedy: /pass \{ transaction: false \}/,
    start: (app, publish) => {
      const definition = defineSaga('fulfil', { version: 1 }).pivot('reserve', {
        topic: 'stock',
        do: (id) => id,
      });
      return app
        .saga(definition, { reserve: { do: () => publish({}, { transaction: false }) } })
        .start('17', 17);
    },
  },
  split: {
    title: 'a handler that copies its attributes',
    remedy: /Pass message\.ownAttributes/,
    start: (app, publish) => {
      app.subscribe('split', ({ attributes, ownAttributes }) =>
        publish({ attributes }, { attributes: ownAttributes }),
      );
      return app.publish('baskets', 17);
    },
  },
};

for (const [consumer, { title, remedy, start }] of Object.entries(CASES)) {
  test(`${title} fails once, and runs after its remedy and a retry from Desk`, async (t) => {
    const app = open(t);
    const events = collect(app, 'events');
    let [runs, isFixed] = [0, false];
    await start(
      app,
      (wrong, corrected) => ((runs += 1), app.publish('events', consumer, isFixed ? corrected : wrong)),
    );
    await until(
      async () => remedy.test(await callDesk(`dead-letters/list?consumer=${consumer}`)),
      undefined,
      50,
    );
    assert.deepEqual([runs, events, (await takeDeadLetters(consumer, 1)).length], [1, [], 1]);

    isFixed = true;
    const { id } = JSON.parse(await callDesk('dead-letters/relaunch', { consumer }));
    await callDesk('plans/apply', { id, reason: 'The handler is corrected.' });
    await until(() => events.length > 0);
    await until(async () => (await stackState()).unacked === 0, undefined, 25);
    assert.deepEqual([runs, bodiesOf(events)], [2, [consumer]]);
  });
}
