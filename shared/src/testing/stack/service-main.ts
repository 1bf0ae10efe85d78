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
import { createDouble } from '../explore/effect.ts';
import { CONSUMER, deliverTo } from '../explore/stage.ts';
import type { StackService } from './index.ts';
import type { ServiceResponse, FromService, ToService } from './protocol.ts';

type ServiceInstance = ReturnType<StackService>;

const moduleImport = import(process.argv[2] ?? '') as Promise<{ service: StackService }>;

let clockOffsetMs = 0;
const realClock = systemClock();
const clock: Clock = {
  now: () => realClock.now() + clockOffsetMs,
  monotonic: () => realClock.monotonic() + clockOffsetMs,
  after: realClock.after,
};

let serviceInstance: ServiceInstance;
let callCount = 0;
const pendingCalls = new Map<number, PromiseWithResolvers<unknown>>();
const sendToParent = (message: FromService): void => void process.send?.(message);

async function callEffect(effect: string, method: string, args: unknown[]): Promise<unknown> {
  const callId = (callCount += 1);
  sendToParent({ kind: 'effect', call: callId, effect, method, args });
  const pendingCall = Promise.withResolvers();
  pendingCalls.set(callId, pendingCall);
  return pendingCall.promise.finally(() => pendingCalls.delete(callId));
}

async function beginRun(effects: readonly string[]): Promise<void> {
  const { service } = await moduleImport;
  callable('The export "service" of the module', service);
  const doubles = effects.map(
    (name) => [name, createDouble((method, args) => callEffect(name, method, args))] as const,
  );
  serviceInstance = service(Object.fromEntries(doubles), { clock });
  callable('service().handler', serviceInstance.handler);
  respond({ isDone: true, text: '' });
}

async function deliver(message: Message): Promise<void> {
  const outcome = await deliverTo(serviceInstance.handler, { clock })(message);
  if (outcome.kind === 'ack') return respond({ isDone: true, text: `ack ${outcome.reason}` });
  const isDone = settle(outcome) === 'ack';
  const code = codeOf(outcome.error);
  respond({ isDone, text: isDone ? `dead letter ${code}` : `nack: ${code}: ${textOf(outcome.error)}` });
}

async function runSweep(): Promise<void> {
  try {
    const { due = 0, done = 0 } =
      (await serviceInstance.sweep?.(contextFor(clock, { consumer: CONSUMER }))) ?? {};
    respond({ isDone: done >= due, text: due === 0 ? '' : `finished ${done} of ${due} due items` });
  } catch (error) {
    respond({ isDone: false, text: `the sweep failed: ${textOf(error)}` });
  }
}

function respond(response: Omit<ServiceResponse, 'kind'>): void {
  // Writes the compile cache now, because a killed process cannot write it on exit.
  flushCompileCache();
  sendToParent({ kind: 'answer', ...response });
}

process.on('disconnect', () => process.exit());
process.on('message', (request: ToService) => {
  switch (request.kind) {
    case 'begin':
      return void beginRun(request.effects);
    case 'clock':
      return void (clockOffsetMs = Math.max(clockOffsetMs, request.aheadMs));
    case 'deliver':
      return void deliver(request.message);
    case 'sweep':
      return void runSweep();
    case 'returned':
      return pendingCalls.get(request.call)?.resolve(request.value);
    case 'threw': {
      const ErrorClass = request.isPermanent ? PermanentError : TransientError;
      return pendingCalls.get(request.call)?.reject(new ErrorClass(request.code, request.text));
    }
  }
});
