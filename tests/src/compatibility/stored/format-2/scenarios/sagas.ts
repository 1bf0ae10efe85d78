import assert from 'node:assert/strict';
import { ack, type Handler, type OutgoingMessage } from 'pubsub-guarantees';
import { inbox } from 'pubsub-guarantees/dedup';
import {
  correlated,
  defineSaga,
  done,
  orchestrator,
  outsideParticipant,
  participant,
  refused,
  type SagaDefinition,
  sagas,
  sagaTraces,
  sweepSagas,
  undone,
} from 'pubsub-guarantees/sagas';
import { event, message, type Run, type Scenario, type TransactionalStores, topic } from '../scenario.ts';

const SAGAS = topic('sagas');

const defineOrder = (charge: Readonly<{ replied?: () => never }> = {}) =>
  defineSaga<{ total: number }>('order', { version: 1, deadline: '1d' })
    .compensable('reserve', { topic: topic('stock'), do: (data) => data, undo: (_data, reply) => reply })
    .pivot('charge', { topic: topic('payments'), do: (data) => data, ...charge });

/** Returns a function that delivers a message to the orchestrator or to a participant. */
function connect<Tx>(
  stores: TransactionalStores<Tx>,
  run: Run,
  effects: string[],
  { hang, order = defineOrder() }: Readonly<{ hang?: () => Promise<never>; order?: SagaDefinition }> = {},
) {
  const { clock, publisher } = run;
  const transactional = inbox(stores.inbox, { clock, publisher });
  const stock = participant(stores.steps, {
    replyTo: [SAGAS],
    steps: {
      reserve: {
        async do(_body, { saga }) {
          effects.push(`reserve ${saga.id}`);
          return done({ shelf: 7 });
        },
        async undo(body, { saga, reply }) {
          effects.push(`release ${saga.id} ${JSON.stringify(body)} after ${JSON.stringify(reply)}`);
          return undone();
        },
      },
    },
  });
  const payments = outsideParticipant(stores.steps, {
    replyTo: [SAGAS],
    steps: {
      charge: {
        async call(body, { saga }) {
          await hang?.();
          effects.push(`charge ${saga.id} ${JSON.stringify(body)}`);
          return saga.id === 'declined' ? refused('DECLINED') : done();
        },
      },
    },
  });
  const handlers: Readonly<Record<string, Handler>> = {
    sagas: transactional(orchestrator(stores.sagas, [order], { topic: SAGAS })),
    stock: transactional(stock),
    payments,
  };
  return async (sent: OutgoingMessage): Promise<void> => {
    const consumer = sent.topic.split('/').at(-1) ?? '';
    const delivered = { ...message(run, '1', sent.attributes), data: Buffer.from(sent.data) };
    const outcome = await handlers[consumer]?.(delivered, run.context(consumer));
    assert(outcome?.kind === 'ack', `${consumer} returned ${JSON.stringify(outcome)}`);
    if (consumer === 'payments') for (const reply of outcome.publish ?? []) await publisher.publish(reply);
  };
}

const isTimer = ({ attributes }: OutgoingMessage): boolean => attributes['deliverAt'] !== undefined;

export function sagasScenario<Tx>(): Scenario<TransactionalStores<Tx>> {
  return {
    name: 'sagas',
    outcome: 'open sagas complete or compensate, and no recorded step runs again',

    async write(stores, run) {
      const deliver = connect(stores, run, []);
      /** Delivers the first `count` messages of a new saga, and returns the next message. */
      async function start(id: string, count: number): Promise<OutgoingMessage> {
        let next = defineOrder().start(id, { total: 5 }, { topic: SAGAS });
        await run.publisher.publish(next);
        for (let delivered = 0; delivered < count; delivered += 1) {
          await deliver(next);
          next = run.publisher.published.findLast((sent) => !isTimer(sent)) ?? next;
        }
        return next;
      }
      await start('completed', 5);
      await start('reply-lost', 2);
      await start('declined', 3);
      const charge = await start('charging', 3);
      await run.interrupt((hang) => connect(stores, run, [], { hang })(charge));
    },

    async resume(stores, run, { messages }) {
      const { clock, publisher } = run;
      const effects: string[] = [];
      const deliver = connect(stores, run, effects);
      let position = 0;
      async function drain(): Promise<void> {
        for (; position < Math.min(publisher.published.length, 100); position += 1) {
          const sent = publisher.published[position];
          if (sent !== undefined && !isTimer(sent)) await deliver(sent);
        }
      }
      // Pub/Sub redelivers the messages of every saga except `reply-lost`, which only the sweep can recover.
      for (const sent of messages) {
        if (!isTimer(sent) && sent.attributes['sagaId'] !== 'reply-lost') await deliver(sent);
      }
      await drain();
      const swept = await sweepSagas(stores.sagas, publisher, { topic: SAGAS, clock })(run.context('sagas'));
      assert.equal(swept.done, 1);
      await drain();

      assert.deepEqual(effects, [
        'charge declined {"total":5}',
        'charge charging {"total":5}',
        'release declined {"shelf":7} after {"shelf":7}',
        'charge reply-lost {"total":5}',
      ]);
      const listed = await sagas(stores.sagas, { consumer: 'sagas', topic: SAGAS, publisher, clock }).list();
      assert.deepEqual(Object.fromEntries(listed.sagas.map(({ id, state }) => [id, state])), {
        completed: 'completed',
        'reply-lost': 'completed',
        declined: 'compensated',
        charging: 'completed',
      });
    },
  };
}

export function tracesScenario<Tx>(): Scenario<TransactionalStores<Tx>> {
  const traced = (stores: TransactionalStores<Tx>, { clock, publisher }: Run, states: string[]): Handler =>
    inbox(stores.inbox, { clock, publisher })(
      correlated({ traces: stores.traces, records: stores.steps })(async ({ id }, { correlation }) => {
        const step = await correlation.step('reserve');
        states.push(step.state);
        step.done();
        if (id === 'last') correlation.end('completed');
        return ack('handled', id === 'first' ? [event('reserved')] : []);
      }),
    );

  return {
    name: 'traces',
    outcome: 'an open choreography is listed, remembers its step and ends',

    async write(stores, run) {
      const handle = traced(stores, run, []);
      await handle(message(run, 'first', { correlationId: 'open' }), run.context());
      await handle(message(run, 'last', { correlationId: 'ended' }), run.context());
    },

    async resume(stores, run, { messages: [reserved] }) {
      const traces = sagaTraces(stores.traces);
      const listOpen = async () =>
        (await traces.open({ olderThan: '1m' })).open.map((one) => one.correlationId);
      assert.deepEqual(await listOpen(), ['open']);
      assert.equal((await traces.of('ended'))?.end, 'completed');

      const states: string[] = [];
      const last = message(run, 'last', reserved?.attributes);
      assert.deepEqual((await traced(stores, run, states)(last, run.context())).kind, 'ack');
      assert.deepEqual(states, ['done']);
      assert.deepEqual(await listOpen(), []);
      assert.partialDeepStrictEqual(await traces.of('open'), {
        end: 'completed',
        messages: [{ sent: [topic('events')], caused: [{ outcome: 'handled' }] }],
      });
    },
  };
}

const lastOf = (messages: readonly OutgoingMessage[]): OutgoingMessage =>
  messages.findLast((sent) => !isTimer(sent)) ?? assert.fail('No message was published.');

export function withdrawalsScenario<Tx>(): Scenario<TransactionalStores<Tx>> {
  return {
    name: 'withdrawals',
    outcome: 'a step that is being withdrawn is undone with its reply',
    sinceFormat: 18,

    // The saga is canceled after its step has run, and the step's reply is lost.
    async write(stores, run) {
      const { clock, publisher } = run;
      const deliver = connect(stores, run, []);
      await deliver(defineOrder().start('canceled', { total: 5 }, { topic: SAGAS }));
      await deliver(lastOf(publisher.published));
      const direct = { publish: (sent: OutgoingMessage) => deliver(sent).then(() => '1') };
      const operator = sagas(stores.sagas, { consumer: 'sagas', topic: SAGAS, publisher: direct, clock });
      await operator.cancel('order', 'canceled');
    },

    async resume(stores, run, { messages }) {
      const { clock, publisher } = run;
      const effects: string[] = [];
      const deliver = connect(stores, run, effects);
      // The withdrawal, its reply, the undo and its reply.
      for (let count = 0; count < 4; count += 1) await deliver(lastOf([...messages, ...publisher.published]));
      assert.deepEqual(effects, ['release canceled {"shelf":7} after {"shelf":7}']);
      const listed = await sagas(stores.sagas, { consumer: 'sagas', topic: SAGAS, publisher, clock }).list();
      assert.partialDeepStrictEqual(listed.sagas, [{ id: 'canceled', state: 'compensated' }]);
    },
  };
}

export function lateSuccessScenario<Tx>(): Scenario<TransactionalStores<Tx>> {
  function operatorOf(stores: TransactionalStores<Tx>, run: Run) {
    const deliver = connect(stores, run, []);
    const publisher = { publish: (sent: OutgoingMessage) => deliver(sent).then(() => '1') };
    return sagas(stores.sagas, { consumer: 'sagas', topic: SAGAS, publisher, clock: run.clock });
  }

  return {
    name: 'late-success',
    outcome:
      'a pivot that succeeded after it was settled as refused keeps its saga parked until it is settled again',
    sinceFormat: 19,

    // A bug in `replied` parks the saga. The participant replies again after an operator has settled the step.
    async write(stores, run) {
      const { published } = run.publisher;
      const order = defineOrder({ replied: () => assert.fail('The reply has no receipt.') });
      const deliver = connect(stores, run, [], { order });
      const operator = operatorOf(stores, run);
      await deliver(order.start('late', { total: 5 }, { topic: SAGAS }));
      for (let count = 0; count < 3; count += 1) await deliver(lastOf(published));
      const success = lastOf(published);
      await deliver(success);
      await operator.settle('order', 'late', 'charge', {
        outcome: 'refused',
        reason: 'No charge was found.',
      });
      // The undo of the first step, and its reply.
      for (let count = 0; count < 2; count += 1) await deliver(lastOf(published));
      await deliver({ ...success, attributes: { ...success.attributes, dedupId: 'second reply' } });
    },

    async resume(stores, run) {
      const operator = operatorOf(stores, run);
      const parked = (await operator.list({ parked: true })).sagas;
      assert.partialDeepStrictEqual(parked, [{ id: 'late', state: 'compensating' }]);
      assert.match(String(parked[0]?.problems), /^charge: LATE_SUCCESS/);
      await operator.settle('order', 'late', 'charge', { outcome: 'undone', reason: 'Refunded by hand.' });
      assert.partialDeepStrictEqual((await operator.list()).sagas, [{ id: 'late', state: 'compensated' }]);
    },
  };
}
