/**
 * The orchestrator: starts, replies and ticks in, commands and timers out. A handler of the inbox, so that the instance,
 * the record that the event was handled, and every message that leaves are one commit; a crash leaves all of it or nothing,
 * and a message that comes again changes nothing.
 *
 * Put the delay stage in front of it, outside of the inbox: its timers are messages to its own topic.
 */
import type { InboxContext, InboxHandler } from '../dedup/inbox/run.ts';
import { ATTRIBUTE, parseDeliveryOptions } from '../core/attributes.ts';
import { ageOf, backoffByAge } from '../delay/age-backoff.ts';
import { codeOf, PermanentError, textOf, TransientError, refused } from '../core/errors.ts';
import type { Context } from '../core/handler.ts';
import { identifierHash } from '../core/hash.ts';
import type { Message, OutgoingMessage } from '../core/message.ts';
import { checkOptions, listOf, port, required, text } from '../core/options.ts';
import { ack, type Outcome, retry } from '../core/outcome.ts';
import { parseForOrchestrator, SWEEP_ARM, type ToOrchestrator } from './attributes.ts';
import { type Decision, decide, decideWithoutDefinition, type SagaEvent } from './decide.ts';
import type { SagaDefinition } from './definition.ts';
import type { SagaRef } from './instance.ts';
import { jsonText } from './json.ts';
import { commandMessage, tickMessage } from './messages.ts';
import { parseSettle } from './operations.ts';
import { ownTopic } from './own-topics.ts';
import { observe, reportCommitted } from './report.ts';
import type { SagaStore } from './saga-store.ts';
import { checkStartData } from './size.ts';

/**
 * A sweep tick for an unknown version is retried for this long before it parks the instance. During a rolling deployment,
 * the retries let it reach a process that has the version.
 */
const HAND_ON_MS = 50_000;

export type OrchestratorOptions = Readonly<{
  /** Its own topic: where replies and ticks come to, and what participants have on their list. */
  topic: string;
  /** The project of a topic that is given by its ID alone. Default: that of the store's client, where it was given one. */
  projectId?: string;
}>;

/**
 * `sagas` has each version that instances may still run under. Throws ConfigError `INVALID_OPTION` for two definitions of
 * one name and version, for one without a step, and for a topic that is an ID where neither `projectId` nor the store says
 * in which project.
 *
 * Outcomes beside those of the inbox: retry `SAGA_VERSION_UNKNOWN` (another deployment has started it; nothing is
 * written) and `SAGA_TIMER_EARLY` (the delay stage is missing);
 * dead letters `INVALID_ATTRIBUTE`, `INVALID_DATA`, `LIMIT_EXCEEDED`, `SAGA_ID_CONFLICT` (the ID was used before),
 * `SAGA_UNKNOWN` (a reply to an instance that there is not). What changes nothing is acknowledged as `stale`.
 *
 * Cost of an event beside the inbox's: a read, a write, and a row for each message that leaves.
 *
 * @example
 * const handle = inbox(firestoreInbox(firestore), { publisher })(
 *   orchestrator(firestoreSagas(firestore), [placeOrder], { topic: 'saga' }),
 * );
 * receive(pubsub.subscription('saga-sub'), compose(handle, [deadLetters, retryLater(queue, options), delay(queue, options)]), {
 *   consumer: 'order-sagas',
 * });
 */
export function orchestrator<Tx>(
  store: SagaStore<Tx>,
  sagas: readonly SagaDefinition[],
  options: OrchestratorOptions,
): InboxHandler<Tx> {
  return orchestratorBy(decide, store, sagas, options);
}

/** The same by other rules, for a proof that each of the rules is needed. */
export function orchestratorBy<Tx>(
  rules: typeof decide,
  store: SagaStore<Tx>,
  sagas: readonly SagaDefinition[],
  options: OrchestratorOptions,
): InboxHandler<Tx> {
  port(['readIn', 'writeIn'], 'a store of sagas, for example firestoreSagas(firestore)')('store', store);
  checkOptions<OrchestratorOptions>(options, { topic: required(text), projectId: text });
  // Participants may be of another project, and answer to what the commands name.
  const topic = ownTopic('topic', options.topic, { projectId: options.projectId, store });
  const definitionOf = definitions(sagas);

  const handle = async (
    message: Message,
    context: InboxContext<Tx>,
    to: ToOrchestrator,
  ): Promise<Outcome> => {
    const ref: SagaRef = { consumer: context.consumer, saga: to.saga, id: to.id };
    const event = eventOf(to, ref, message);
    const { instance: found, nowMs } = await store.readIn(context.transaction, ref);
    if (found === undefined && to.action !== 'start') return unknown(to);
    if (found === undefined && event.kind === 'start') checkStartData(event.body);
    const version = found?.version ?? (to.action === 'start' ? to.version : undefined);
    const definition = definitionOf(to.saga, version);
    const decision =
      definition === undefined
        ? found && decideWithoutDefinition(found, event, nowMs, unknownVersion(to.saga, version))
        : rules(definition, found, event, nowMs);
    const isHandedOn =
      definition === undefined && decision?.answer === 'failed' && ageOf(message, nowMs) < HAND_ON_MS;
    if (decision === undefined || isHandedOn)
      return retry(unknownVersion(to.saga, version), backoffByAge(message, nowMs));
    if (decision.answer === 'conflict') {
      const text = `${to.saga} ${identifierHash(to.id)} was started before, with other data or more than 32 days ago`;
      throw new PermanentError('SAGA_ID_CONFLICT', `${text}; accepted: another sagaId`);
    }
    if (decision.instance === undefined) return ack('stale');
    if (to.action === 'tick' && (parseDeliveryOptions(message).deliverAtMs ?? 0) > nowMs) return earlyTimer();
    store.writeIn(context.transaction, decision.instance);
    context.afterCommit(() => reportCommitted(found, decision, context));
    return ack('handled', messagesOf(decision, ref, topic, event.id));
  };

  return async (message, context) => {
    const to = parseForOrchestrator(message);
    const isReply = 'step' in to;
    // A name that is not one of ours could be anything, and spans are found by few names.
    const isKnown = definitionOf(to.saga, undefined) !== undefined;
    const name = `saga ${isKnown ? to.saga : 'unknown'} ${isReply ? 'reply' : to.action}`;
    const seen = { consumer: context.consumer, saga: to.saga, id: to.id };
    return observe(name, { ...seen, ...(isReply && { step: to.step }) }, () =>
      handle(message, context, to).catch((error: unknown) => dropSweepTick(to, context, error)),
    );
  };
}

/** Without a version the newest. Throws ConfigError. */
function definitions(
  sagas: readonly SagaDefinition[],
): (saga: string, version: number | undefined) => SagaDefinition | undefined {
  const isDefinition = port([], 'a saga, for example defineSaga(name, options).compensable(…)');
  listOf(isDefinition, 'a list of sagas')('sagas', sagas);
  const byName = new Map<string, Map<number, SagaDefinition>>();
  for (const [index, saga] of sagas.entries()) {
    const { name, version, plan } = saga;
    if (!Array.isArray(plan) || plan.length === 0)
      throw refused(`sagas[${index}]`, saga, 'a saga with at least one step');
    const versions = byName.get(name) ?? new Map<number, SagaDefinition>();
    if (versions.has(version))
      throw refused(`sagas[${index}]`, `${name} ${version}`, 'one definition for each name and version');
    byName.set(name, versions.set(version, saga));
  }
  return (saga, version) => {
    const versions = byName.get(saga);
    return versions?.get(version ?? Math.max(...versions.keys()));
  };
}

function eventOf(to: ToOrchestrator, ref: SagaRef, message: Message): SagaEvent {
  const dedupId = message.attributes[ATTRIBUTE.dedupId];
  const id = dedupId === undefined ? {} : { id: dedupId };
  switch (to.action) {
    case 'start':
      return { ...id, kind: 'start', ref, body: jsonText(message) };
    case 'tick':
      return to.arm === SWEEP_ARM ? { ...id, kind: 'sweep' } : { ...id, kind: 'tick', arm: to.arm };
    case 'cancel':
    case 'retry':
      return { ...id, kind: to.action };
    case 'settle':
      return { ...id, kind: 'settle', ...parseSettle(jsonText(message)) };
    case 'do':
    case 'undo':
    case 'withdraw': {
      const { step, action, outcome, code } = to;
      const reply = { step, action, outcome, reply: jsonText(message) };
      return { ...id, kind: 'reply', ...reply, ...(code !== undefined && { code }) };
    }
  }
}

/** A timer, or an operator, may be later than the record of the end is kept. A reply cannot be. */
function unknown({ saga, id, action }: ToOrchestrator): Outcome {
  if (action === 'tick' || action === 'cancel' || action === 'retry' || action === 'settle')
    return ack('stale');
  const text = `there is no instance ${identifierHash(id)} of ${saga}`;
  throw new PermanentError('SAGA_UNKNOWN', `${text}; accepted: replies to one that was started`);
}

/**
 * The delay stage takes `deliverAt` off, so this timer has not passed one. To set the next timer would be a loop of writes
 * and publishes, as fast as the store answers.
 */
function earlyTimer(): Outcome {
  const text =
    'a timer came before its deliverAt; accepted: delay(queue, options) in front of the orchestrator';
  return retry(new TransientError('SAGA_TIMER_EARLY', text));
}

/** Every sweep sends a new tick, so retrying the ticks of an unreadable instance would multiply them. Rethrows other errors. */
function dropSweepTick(to: ToOrchestrator, { log }: Pick<Context, 'log'>, error: unknown): Outcome {
  if (to.action !== 'tick' || to.arm !== SWEEP_ARM || codeOf(error) !== 'UNREADABLE_SAGA') throw error;
  const fields = {
    saga: to.saga,
    instance: identifierHash(to.id),
    code: codeOf(error),
    error: textOf(error),
  };
  log.error('a saga cannot be read; the next sweep tries again', fields);
  return ack('stale');
}

function unknownVersion(saga: string, version: number | undefined): TransientError {
  const which = version === undefined ? '' : `version ${version} of `;
  const text = `this process does not know ${which}the saga ${JSON.stringify(saga)}`;
  return new TransientError('SAGA_VERSION_UNKNOWN', text);
}

function messagesOf(
  { commands, tick }: Decision,
  ref: SagaRef,
  topic: string,
  cause: string | undefined,
): readonly OutgoingMessage[] {
  const asked = commands.map((command) => commandMessage(ref, command, topic, cause));
  return tick === undefined ? asked : [...asked, tickMessage(ref, tick, topic, cause)];
}
