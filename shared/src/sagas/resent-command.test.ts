import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { compose } from '../core/compose.ts';
import { codeOf, PermanentError, storeUnavailable, TransientError } from '../core/errors.ts';
import type { Handler } from '../core/handler.ts';
import { silent } from '../core/log.ts';
import type { OutgoingMessage } from '../core/message.ts';
import { TransientError as UserError } from '../core/user-errors.ts';
import { memoryGround } from '../fixtures/saga-stores.ts';
import { inbox } from '../inbox/inbox.ts';
import type { MemoryTransaction } from '../inbox/memory.ts';
import type { Publisher } from '../publish/publisher.ts';
import { publishing } from '../publish/publishing.ts';
import { deliver } from '../receive/deliver.ts';
import { commandMessage, type OutgoingCommand } from './messages.ts';
import { outsideParticipant } from './outside-participant.ts';
import { done, participant, undone } from './participant.ts';
import type { StepRecords } from './step-records.ts';

const REF = { consumer: 'sagas', saga: 'order', id: 'i' };
const COMMAND: OutgoingCommand = {
  step: 'pay',
  topic: 'pay',
  action: 'do',
  attempt: 2,
  kind: 'compensable',
  isKnown: false,
  body: '1',
};

type Work = () => Promise<unknown>;
const succeed: Work = async () => {};
const hang: Work = () => new Promise(() => {});
function failWith(error: unknown): Work {
  return () => Promise.reject(error);
}

/** Each entry of `faults` runs before the call of that name. */
function setUp(kind: 'participant' | 'outsideParticipant') {
  const ground = memoryGround();
  const { clock } = ground;
  const faults = { step: succeed, records: succeed, commit: succeed, publish: succeed };
  const replies: OutgoingMessage[] = [];
  const warnings: unknown[] = [];
  let runs = 0;
  const publisher: Publisher = {
    publish: (reply) => faults.publish().then(() => String(replies.push(reply))),
  };
  const records: StepRecords<MemoryTransaction> = {
    ...ground.records,
    readIn: (transaction, ref) => faults.records().then(() => ground.records.readIn(transaction, ref)),
    change: (ref, rule) => faults.records().then(() => ground.records.change(ref, rule)),
  };
  const transact: typeof ground.inbox.transact = (work) =>
    ground.inbox.transact(async (transaction) => {
      const completion = await work(transaction);
      await faults.commit();
      return completion;
    });
  const run = <Result>(result: Result) => {
    runs += 1;
    return faults.step().then(() => result);
  };
  const [forward, backward] = [() => run(done()), () => run(undone())];
  const replyTo = ['saga'];
  const inner = participant(records, { replyTo, steps: { pay: { do: forward, undo: backward } } });
  const handler: Handler =
    kind === 'participant'
      ? // A program may wrap its participant, for example to wait for an approval.
        inbox({ ...ground.inbox, transact }, { publisher, clock })((...args) => inner(...args))
      : compose(
          outsideParticipant(records, { replyTo, steps: { pay: { call: forward, refund: backward } } }),
          [publishing(publisher)],
        );
  const log = {
    ...silent,
    warn: (_text: string, fields?: Record<string, unknown>) => warnings.push(fields?.['error']),
  };
  async function send(change: Partial<OutgoingCommand> = {}): Promise<string> {
    const { data, attributes } = commandMessage(REF, { ...COMMAND, ...change }, 'saga', undefined);
    const message = { id: '1', data: Buffer.from(data), attributes, publishTime: new Date(clock.now()) };
    const options = { consumer: 'pay', source: 'pay', clock, log, handlerTimeout: '60s' } as const;
    const outcome = await clock.until(deliver(handler, message, options));
    return outcome.kind === 'ack' ? 'ack' : `${outcome.kind} ${codeOf(outcome.error)}`;
  }
  const outcomes = () => replies.map(({ attributes }) => attributes['sagaCode'] ?? attributes['sagaOutcome']);
  return { clock, faults, warnings, send, outcomes, runs: () => runs };
}

for (const kind of ['participant', 'outsideParticipant'] as const) {
  describe(kind, () => {
    test('S22: a first command whose step fails is redelivered', async () => {
      const { faults, send } = setUp(kind);
      faults.step = failWith(new Error('down'));
      assert.equal(await send({ attempt: 1 }), 'retry Error');
    });

    for (const [failure, work] of Object.entries({
      throws: failWith(new Error('down')),
      "throws its own error with one of the library's codes": failWith(
        new UserError('STORE_UNAVAILABLE', 'down'),
      ),
      hangs: hang,
    })) {
      test(`S22: a resent command whose step ${failure} is logged and acknowledged without a reply`, async () => {
        const { clock, faults, warnings, send, outcomes } = setUp(kind);
        faults.step = work;
        assert.equal(await send(), 'ack');
        assert.match(warnings.join(), /down|longer than|timed out|time/);
        assert.deepEqual(outcomes(), []);
        faults.step = succeed;
        await clock.advance(120_000);
        assert.equal(await send({ attempt: 3 }), 'ack');
        assert.deepEqual(outcomes(), ['done']);
      });
    }

    test('S22: a resent undo that fails leaves the step to the next undo', async () => {
      const { faults, send, outcomes } = setUp(kind);
      await send();
      for (const [attempt, error] of [
        [2, new Error('down')],
        [3, new PermanentError('BUG', 'bug')],
      ] as const) {
        faults.step = failWith(error);
        assert.equal(await send({ action: 'undo', attempt }), 'ack');
      }
      faults.step = succeed;
      await send({ action: 'undo', attempt: 4 });
      assert.deepEqual(outcomes(), ['done', 'undone']);
    });

    for (const [fault, call, work] of [
      ['an outage of the store', 'records', failWith(storeUnavailable('down'))],
      ['a store that hangs', 'records', hang],
      [
        'a write conflict in the step',
        'step',
        failWith(new TransientError('TRANSACTION_CONTENTION', 'busy')),
      ],
      ['a failed publish of its reply', 'publish', failWith(new TransientError('PUBLISH_FAILED', 'down'))],
    ] as const) {
      test(`S22: a resent command is redelivered after ${fault}, and then replies`, async () => {
        const { clock, faults, send, outcomes } = setUp(kind);
        faults[call] = work;
        assert.match(await send(), /^retry /);
        faults[call] = succeed;
        await clock.advance(600_000);
        assert.equal(await send(), 'ack');
        assert.deepEqual(outcomes(), ['done']);
      });
    }

    test('a PermanentError makes the first command a dead letter', async () => {
      const { faults, send } = setUp(kind);
      faults.step = failWith(new PermanentError('DECLINED', 'declined'));
      assert.equal(await send({ attempt: 1 }), 'deadLetter DECLINED');
    });
  });
}

test('S22: a resent command is acknowledged if the store rejects the writes of its step', async () => {
  const { faults, send, outcomes } = setUp('participant');
  faults.commit = failWith(new TransientError('TRANSACTION_REFUSED', 'no such document'));
  assert.deepEqual([await send(), outcomes()], ['ack', []]);
});

test('S22: a resent command is redelivered if the store fails at the commit', async () => {
  const { faults, send } = setUp('participant');
  faults.commit = failWith(storeUnavailable('down'));
  assert.equal(await send(), 'retry STORE_UNAVAILABLE');
});

test('S22: a resent command is redelivered if the result of its call could not be recorded', async () => {
  const { faults, send } = setUp('outsideParticipant');
  faults.step = async () => (faults.records = hang);
  assert.equal(await send(), 'retry HANDLER_TIMEOUT');
});

test('S23: a PermanentError rejects a resent transactional step for good', async () => {
  const { faults, send, outcomes, runs } = setUp('participant');
  faults.step = failWith(new PermanentError('DECLINED', 'declined'));
  await send();
  await send({ attempt: 1 });
  assert.deepEqual([outcomes(), runs()], [['PERMANENT_ERROR', 'PERMANENT_ERROR'], 1]);
});

test('S23: a PermanentError does not reject a retriable step', async () => {
  const { faults, send, outcomes } = setUp('participant');
  faults.step = failWith(new PermanentError('BUG', 'bug'));
  assert.deepEqual([await send({ kind: 'retriable' }), outcomes()], ['ack', []]);
});

test('S23: a PermanentError does not reject a call, which may have had its effect', async () => {
  const { faults, send, outcomes } = setUp('outsideParticipant');
  faults.step = async () => done(new Map());
  assert.deepEqual([await send(), await send({ action: 'withdraw' }), outcomes()], ['ack', 'ack', []]);
  faults.step = succeed;
  await send({ action: 'withdraw', attempt: 3 });
  assert.deepEqual(outcomes(), ['done']);
});
