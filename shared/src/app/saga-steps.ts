/** Turns the user's functions for one saga step into a participant's handler. */
import { describedOptionError } from '../core/errors.ts';
import type { Handler } from '../core/handler.ts';
import { callable, checkOptions } from '../core/options.ts';
import { propertyOf } from '../core/format-value.ts';
import { inbox } from '../dedup/inbox/inbox.ts';
import type { InboxHandler } from '../dedup/inbox/run.ts';
import { publishing } from '../publish/publishing.ts';
import type { StepFunctions } from '../sagas/definition.ts';
import { type OutsideContext, outsideParticipant, type Voided } from '../sagas/outside-participant.ts';
import { done, participant, type Refused, type StepContext, undone } from '../sagas/participant.ts';
import type { Firestore, Transaction } from './firestore-stores.ts';
import type { Runtime } from './runtime.ts';

/** The context of `do` and `undo`. Build document references with `firestore` and use them in `transaction`. */
type TransactionContext = StepContext<Transaction> & Readonly<{ firestore: Firestore }>;

/**
 * The work of one step: either `do` and `undo`, or `call` and `refund`. Returning completes the step and throwing
 * retries it. Return `refused(code)` to reject the step, or `done(reply)` to send a reply to the saga.
 */
export type AppStep = Readonly<{
  /** Runs in a Firestore transaction that commits once. The function itself may run several times. */
  do?(body: unknown, context: TransactionContext): unknown;
  /** Compensates `do`, also in a transaction. */
  undo?(body: unknown, context: TransactionContext): unknown;
  /** Calls another service, possibly several times. Pass `context.saga.key` as the idempotency key. */
  call?(body: unknown, context: OutsideContext): unknown;
  /** Compensates `call`. */
  refund?(body: unknown, context: OutsideContext): unknown;
}>;

/** Throws ConfigError unless the step can run every command that its definitions send. */
export function checkStep(name: string, step: AppStep, definitions: readonly StepFunctions[]): void {
  const path = `steps.${name}`;
  checkOptions<AppStep>(step, { do: callable, undo: callable, call: callable, refund: callable }, path);
  if (isExternalStep(step) && (step.do !== undefined || step.undo !== undefined)) {
    throw describedOptionError(path, 'both transactional and external', 'do and undo, or call and refund');
  }
  const functionNames = isExternalStep(step)
    ? ({ do: 'call', undo: 'refund' } as const)
    : ({ do: 'do', undo: 'undo' } as const);
  for (const action of ['do', 'undo'] as const) {
    if (
      step[functionNames[action]] !== undefined ||
      definitions.every((definition) => definition[action] === undefined)
    )
      continue;
    throw describedOptionError(
      `${path}.${functionNames[action]}`,
      'missing',
      `a function, because the saga defines "${action}" for it`,
    );
  }
}

const isExternalStep = (step: AppStep): boolean => step.call !== undefined || step.refund !== undefined;

/** Commits the handler's writes, the message's claim and the outgoing messages together. */
export function inTransaction(runtime: Runtime, handler: InboxHandler<Transaction>): Handler {
  const { stores, clock, transport: publisher, settings } = runtime;
  return inbox(stores.inbox(), { clock, publisher, projectId: settings.project })(handler);
}

export function stepHandler(runtime: Runtime, name: string, step: AppStep, replyTopic: string): Handler {
  const { stores, transport, settings } = runtime;
  const stepRecords = stores.stepRecords();
  const options = { replyTo: [replyTopic], projectId: settings.project };
  if (isExternalStep(step)) {
    const functions = {
      ...(step.call && {
        call: async (body: unknown, context: OutsideContext) => {
          const result = await step.call?.(body, context);
          return propertyOf(result, 'kind') === 'voided' ? (result as Voided) : toStepResult(done(), result);
        },
      }),
      ...(step.refund && {
        refund: async (body: unknown, context: OutsideContext) =>
          toStepResult(undone(), await step.refund?.(body, context)),
      }),
    };
    return publishing(transport)(
      outsideParticipant(stepRecords, { ...options, steps: { [name]: functions } }),
    );
  }
  const firestore = stores.client();
  const functions = {
    ...(step.do && {
      do: async (body: unknown, context: StepContext<Transaction>) =>
        toStepResult(done(), await step.do?.(body, { ...context, firestore })),
    }),
    ...(step.undo && {
      undo: async (body: unknown, context: StepContext<Transaction>) =>
        toStepResult(undone(), await step.undo?.(body, { ...context, firestore })),
    }),
  };
  return inTransaction(runtime, participant(stepRecords, { ...options, steps: { [name]: functions } }));
}

/** Ignores any value that is not a step result, such as the transaction that `transaction.set` returns. */
function toStepResult<Success extends Readonly<{ kind: string }>>(
  successResult: Success,
  value: unknown,
): Success | Refused {
  const kind = propertyOf(value, 'kind');
  if (kind === 'refused' && typeof propertyOf(value, 'code') === 'string') return value as Refused;
  return kind === successResult.kind && typeof propertyOf(value, 'reply') === 'string'
    ? (value as Success)
    : successResult;
}
