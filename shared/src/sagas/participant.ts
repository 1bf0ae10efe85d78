/**
 * A participant whose steps write to its own database. It is an inbox handler, so a step's writes, its record and its
 * reply commit together. A step takes effect at most once, even if its commands are duplicated or reordered.
 */
import type { InboxContext, InboxHandler } from '../dedup/inbox/run.ts';
import { ATTRIBUTE } from '../core/attributes.ts';
import { PermanentError, refused as wrong, refusedAs, TransientError } from '../core/errors.ts';
import type { Context } from '../core/handler.ts';
import type { Message } from '../core/message.ts';
import { callable, checkOptions, isObject, listOf, port, required, text } from '../core/options.ts';
import { ack, type Outcome, retry } from '../core/outcome.ts';
import { checkCode, type Command, parseCommand } from './attributes.ts';
import { NAME } from './definition.ts';
import { sagaJsonOf, jsonText, valueOf } from './json.ts';
import { replyMessage } from './messages.ts';
import { fullIn, ownTopic } from './own-topics.ts';
import { observe } from './report.ts';
import { checkBytes, MAX_STATE_BYTES } from './size.ts';
import type { StepRecord, StepRecords, StepRef } from './step-records.ts';
import { type Answer, judge } from './step-rules.ts';

/** Identifies the step that a participant is running. */
export type SagaStep = Readonly<{
  saga: string;
  id: string;
  step: string;
  /** The idempotency key, `<saga>/<sagaId>/<step>`. It is the same for every attempt. */
  key: string;
  attempt: number;
}>;

/** A step's result: it succeeded. */
export type Done = Readonly<{ kind: 'done'; reply: string }>;
/** A step's result: the participant rejected the command. */
export type Refused = Readonly<{ kind: 'refused'; code: string }>;
/** A step's result: it was undone. */
export type Undone = Readonly<{ kind: 'undone'; reply: string }>;

/**
 * Reports that the step succeeded. `reply` is sent as JSON to the definition's `replied` function. Throws
 * PermanentError `INVALID_DATA` for a value without JSON text, such as a cycle, and `LIMIT_EXCEEDED` above 900,000 bytes.
 *
 * @example
 * const result = done({ charge: 'ch-17' });
 */
export function done(reply?: unknown): Done {
  const json = textOf(reply);
  checkBytes('The reply', json, MAX_STATE_BYTES);
  return { kind: 'done', reply: json };
}

/**
 * Rejects the command and discards the step's writes. `code` has 1 to 100 bytes and explains why.
 *
 * Rejecting a compensable step or a pivot compensates the saga. Rejecting an undo or a retriable step parks the saga,
 * and the command is retried.
 *
 * @example
 * const result = refused('LIMIT');
 */
export function refused(code: string): Refused {
  checkCode(code);
  return { kind: 'refused', code };
}

/**
 * Reports that the step was undone.
 *
 * @example
 * const result = undone();
 */
export const undone = (reply?: unknown): Undone => ({ kind: 'undone', reply: textOf(reply) });

const textOf = (reply: unknown): string => (reply === undefined ? '' : sagaJsonOf('the reply', reply));

/** The context of a participant's handler: its transaction, and the step that it runs. */
export type StepContext<Tx> = InboxContext<Tx> & Readonly<{ saga: SagaStep }>;

/** A step that writes to the participant's own database, and its compensation. */
export type ParticipantStep<Tx> = Readonly<{
  /**
   * Runs the step. Use `transaction` for every read and write. If it throws, the command is redelivered, or becomes a
   * dead letter for a PermanentError.
   */
  do?(body: unknown, context: StepContext<Tx>): Promise<Done | Refused>;
  /** Undoes the step. Omit it for a pivot or a retriable step. */
  undo?(body: unknown, context: StepContext<Tx>): Promise<Undone | Refused>;
}>;

export type ParticipantOptions<Tx> = Readonly<{
  /**
   * The orchestrator topics that this participant may reply to. Use `projects/…/topics/…`, or a short ID within the
   * same project. A command with any other reply topic becomes a dead letter.
   */
  replyTo: readonly string[];
  /** The project of short topic IDs. Default: the project that the store or its client was created with. */
  projectId?: string;
  /** The steps that this participant runs, keyed by their names in the saga definitions. */
  steps: Readonly<Record<string, ParticipantStep<Tx>>>;
}>;

/**
 * Creates the inbox handler that runs saga steps in your database. Throws ConfigError `INVALID_OPTION` for an invalid
 * option.
 *
 * A command for an unknown step is retried with `SAGA_STEP_UNKNOWN`, because another deployment may have the step. An
 * invalid command becomes a dead letter with `INVALID_ATTRIBUTE`, `INVALID_DATA` or `SAGA_REPLY_TOPIC_REFUSED`.
 *
 * Besides the inbox's cost, each command reads and writes the step record and adds one outbox row for the reply.
 *
 * @example
 * const credit = participant<Transaction>(firestoreStepRecords(firestore), {
 *   replyTo: ['projects/shop/topics/saga'],
 *   steps: {
 *     credit: {
 *       async do({ id, reserve }: { id: string; reserve: number }, { transaction }) {
 *         const account = await transaction.get(accounts.doc(id));
 *         if (account.get('free') < reserve) return refused('LIMIT');
 *         transaction.update(account.ref, { free: account.get('free') - reserve });
 *         return done();
 *       },
 *       async undo({ id, reserve }: { id: string; reserve: number }, { transaction }) {
 *         const account = await transaction.get(accounts.doc(id));
 *         transaction.update(account.ref, { free: account.get('free') + reserve });
 *         return undone();
 *       },
 *     },
 *   },
 * });
 * const handler = compose(inbox(firestoreInbox(firestore), { publisher })(credit), [deadLetters]);
 * receive(pubsub.subscription('credit-sub'), handler, { consumer: 'credit' });
 */
export function participant<Tx>(records: StepRecords<Tx>, options: ParticipantOptions<Tx>): InboxHandler<Tx> {
  checkRecords(records, ['readIn', 'writeIn', 'buffered']);
  const accepts = checkParticipant(options, ['do', 'undo'], records);

  const run = async (
    received: Received<Tx>,
    what: 'do' | 'undo',
  ): Promise<Readonly<{ answer: Answer; record?: StepRecord }> | undefined> => {
    const { ref, command, body, context } = received;
    const step = options.steps[ref.step]?.[what];
    if (step === undefined) return undefined;
    const wanted: (() => void)[] = [];
    const { answer, state } = await records.buffered(context.transaction, async (transaction) => {
      const said = await step(body, {
        ...context,
        transaction,
        afterCommit: (call) => void wanted.push(call),
        saga: stepIn(command),
      });
      const result = heard(said, what, ref.step);
      return { result, isKept: result.answer.outcome !== 'refused' };
    });
    // A rejection discards the step's writes, so its `afterCommit` callbacks are discarded too.
    if (answer.outcome !== 'refused') for (const call of wanted) context.afterCommit(call);
    // An undo or a retriable step will be retried, so its rejection is sent but not recorded.
    const isKept = answer.outcome !== 'refused' || (what === 'do' && command.kind !== 'retriable');
    return { answer, ...(isKept && { record: { ref, state, ...kept(answer) } }) };
  };

  const handle = async (message: Message, received: Received<Tx>): Promise<Outcome> => {
    const { ref, command, context } = received;
    const verdict = judge(ref, command, await records.readIn(context.transaction, ref));
    if (verdict.kind === 'repeat') return otherKind(ref.step);
    const result = verdict.kind === 'run' ? await run(received, verdict.what) : verdict;
    if (result === undefined) return unknownStep(command);
    if (result.record !== undefined) records.writeIn(context.transaction, result.record);
    return answered(message, command, result.answer);
  };

  return async (message, context) => {
    const received = receivedOf<Tx>(message, context, accepts);
    return observeStep(received.command, context, options.steps, () => handle(message, received));
  };
}

/** Runs a command in a span. Unknown step names are left out of the span name to keep its cardinality low. */
export function observeStep(
  { saga, id, step, action }: Command,
  { consumer }: Pick<Context, 'consumer'>,
  steps: Readonly<Record<string, unknown>>,
  work: () => Promise<Outcome>,
): Promise<Outcome> {
  const name = Object.hasOwn(steps, step) ? step : 'unknown';
  return observe(`step ${name} ${action}`, { consumer, saga, id, step }, work);
}

const kept = ({ reply, code }: Answer): Pick<StepRecord, 'reply' | 'code'> => ({
  reply,
  ...(code !== undefined && { code }),
});

type Received<Tx> = Readonly<{
  ref: StepRef;
  command: Command;
  body: unknown;
  context: InboxContext<Tx>;
}>;

const receivedOf = <Tx>(
  message: Message,
  context: InboxContext<Tx>,
  accepts: AcceptedTopics,
): Received<Tx> => ({ ...commandIn(message, context, accepts), context });

/** Parses a command. Throws PermanentError if it is invalid or its reply topic is not allowed. */
export function commandIn(
  message: Message,
  { consumer }: Pick<Context, 'consumer'>,
  { topics, project }: AcceptedTopics,
): Readonly<{ ref: StepRef; command: Command; body: unknown }> {
  const asked = parseCommand(message);
  const replyTo = fullIn(asked.replyTo, project);
  if (replyTo === undefined || !topics.includes(replyTo)) {
    const text = `The command's reply topic ${JSON.stringify(asked.replyTo.slice(0, 100))} is not in this participant's replyTo option.`;
    throw new PermanentError('SAGA_REPLY_TOPIC_REFUSED', `${text} Allowed topics: ${topics.join(', ')}.`);
  }
  const command = { ...asked, replyTo };
  const { saga, id, step } = command;
  return { ref: { consumer, saga, id, step }, command, body: valueOf(jsonText(message)) };
}

export const stepIn = ({ saga, id, step, attempt }: Command): SagaStep => ({
  saga,
  id,
  step,
  attempt,
  key: `${saga}/${id}/${step}`,
});

export const answered = (message: Message, command: Command, answer: Answer): Outcome =>
  ack('handled', [replyMessage(command, answer, message.attributes[ATTRIBUTE.dedupId])]);

export const unknownStep = ({ step, action }: Command): Outcome =>
  retry(
    new TransientError(
      'SAGA_STEP_UNKNOWN',
      `This participant cannot run "${action}" for the step ${JSON.stringify(step)}. Add the function to its steps.`,
    ),
  );

/** The record was started by an `outsideParticipant`, and only that kind of participant can finish it. */
const otherKind = (step: string): Outcome =>
  retry(
    new TransientError(
      'SAGA_STEP_UNKNOWN',
      `The step ${JSON.stringify(step)} was started by an outsideParticipant, so only an outsideParticipant can finish it.`,
    ),
  );

/** Validates a step's result. A JavaScript handler that forgets to return must not count as done. */
function heard(
  said: unknown,
  what: 'do' | 'undo',
  step: string,
): Readonly<{ answer: Answer; state: StepRecord['state'] }> {
  const { kind, reply = '', code = '' } = (said ?? {}) as Readonly<Partial<Record<string, string>>>;
  if (kind === 'refused') return { answer: { outcome: 'refused', reply: '', code }, state: 'refused' };
  if (kind === 'done' && what === 'do') return { answer: { outcome: 'done', reply }, state: 'done' };
  if (kind === 'undone' && what === 'undo') return { answer: { outcome: 'undone', reply }, state: 'undone' };
  const accepted = what === 'do' ? 'done() or refused(code)' : 'undone() or refused(code)';
  throw new TransientError(
    'NO_OUTCOME',
    `The "${what}" function of step ${step} did not return a valid result. Return ${accepted}.`,
  );
}

export function checkRecords(records: unknown, methods: readonly string[]): void {
  port(methods, 'step records, for example firestoreStepRecords(firestore)')('records', records);
}

type Options = Readonly<{
  replyTo: readonly string[];
  projectId?: string;
  steps: Readonly<Record<string, unknown>>;
}>;

/** The allowed reply topics as full names, and the project for resolving short IDs. */
export type AcceptedTopics = Readonly<{ topics: readonly string[]; project: string | undefined }>;

/** Validates the options and returns the allowed reply topics. Throws ConfigError. */
export function checkParticipant(
  options: unknown,
  functions: readonly string[],
  records: Pick<StepRecords<never>, 'project'>,
): AcceptedTopics {
  checkOptions<Options>(options, {
    replyTo: required(listOf(text, 'an array of topics')),
    projectId: text,
    steps: required(isObject),
  });
  for (const [name, step] of Object.entries((options as Options).steps)) {
    if (!NAME.test(name))
      throw wrong('steps', name, 'step names of 1 to 100 characters from A-Z a-z 0-9 . _ -');
    const shape = Object.fromEntries(functions.map((one) => [one, callable]));
    checkOptions<Record<string, unknown>>(step, shape, `steps.${name}`);
    if (functions.every((one) => Reflect.get(step as object, one) === undefined))
      throw refusedAs(`steps.${name}`, 'empty', `at least one of ${functions.join(', ')}`);
  }
  const { replyTo, projectId } = options as Options;
  const own = { projectId, store: records };
  const topics = replyTo.map((topic, index) => ownTopic(`replyTo[${index}]`, topic, own));
  return { topics, project: projectId ?? records.project?.() };
}
