/**
 * The entry point of a process that `exploreOnStack` starts. It loads the user's module and runs deliveries and sweeps
 * on request. Effects live in the test process, so they survive a crash of this one.
 */
import { flushCompileCache } from 'node:module';
import { type Clock, systemClock } from '../../core/clock.ts';
import { contextFor } from '../../core/context.ts';
import { codeOf, PermanentError, textOf, TransientError } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import { callable } from '../../core/options.ts';
import { settle } from '../../receive/settle.ts';
import { doubleOf } from '../explore/effect.ts';
import { CONSUMER, deliverTo } from '../explore/stage.ts';
import type { StackService } from './index.ts';
import type { Answer, FromService, ToService } from './protocol.ts';

type Made = ReturnType<StackService>;

const loading = import(process.argv[2] ?? '') as Promise<{ service: StackService }>;

let aheadMs = 0;
const machine = systemClock();
const clock: Clock = {
  now: () => machine.now() + aheadMs,
  monotonic: () => machine.monotonic() + aheadMs,
  after: machine.after,
};

let made: Made;
let calls = 0;
const waiting = new Map<number, PromiseWithResolvers<unknown>>();
const send = (message: FromService): void => void process.send?.(message);

async function callEffect(effect: string, method: string, args: unknown[]): Promise<unknown> {
  const call = (calls += 1);
  send({ kind: 'effect', call, effect, method, args });
  const answered = Promise.withResolvers();
  waiting.set(call, answered);
  return answered.promise.finally(() => waiting.delete(call));
}

async function begin(effects: readonly string[]): Promise<void> {
  const { service } = await loading;
  callable('The export "service" of the module', service);
  const doubles = effects.map(
    (name) => [name, doubleOf((method, args) => callEffect(name, method, args))] as const,
  );
  made = service(Object.fromEntries(doubles), { clock });
  callable('service().handler', made.handler);
  answer({ isDone: true, text: '' });
}

async function deliver(message: Message): Promise<void> {
  const outcome = await deliverTo(made.handler, { clock })(message);
  if (outcome.kind === 'ack') return answer({ isDone: true, text: `ack ${outcome.reason}` });
  const isDone = settle(outcome) === 'ack';
  const code = codeOf(outcome.error);
  answer({ isDone, text: isDone ? `dead letter ${code}` : `nack: ${code}: ${textOf(outcome.error)}` });
}

async function sweep(): Promise<void> {
  try {
    const { due = 0, done = 0 } = (await made.sweep?.(contextFor(clock, { consumer: CONSUMER }))) ?? {};
    answer({ isDone: done >= due, text: due === 0 ? '' : `finished ${done} of ${due} due items` });
  } catch (error) {
    answer({ isDone: false, text: `the sweep failed: ${textOf(error)}` });
  }
}

function answer(what: Omit<Answer, 'kind'>): void {
  // A process that is killed writes no cache by itself.
  flushCompileCache();
  send({ kind: 'answer', ...what });
}

process.on('disconnect', () => process.exit());
process.on('message', (asked: ToService) => {
  switch (asked.kind) {
    case 'begin':
      return void begin(asked.effects);
    case 'clock':
      return void (aheadMs = Math.max(aheadMs, asked.aheadMs));
    case 'deliver':
      return void deliver(asked.message);
    case 'sweep':
      return void sweep();
    case 'returned':
      return waiting.get(asked.call)?.resolve(asked.value);
    case 'threw': {
      const Failure = asked.isPermanent ? PermanentError : TransientError;
      return waiting.get(asked.call)?.reject(new Failure(asked.code, asked.text));
    }
  }
});
