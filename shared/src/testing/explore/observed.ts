/**
 * Records what happens to each message in a run and checks invariants along the way. A message is acknowledged only
 * after its work, has one lease at a time and gets increasing fencing tokens.
 */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { codeOf, TransientError } from '../../core/errors.ts';
import type { Context } from '../../core/handler.ts';
import { checkOutgoing, type OutgoingMessage } from '../../core/message.ts';
import type { Outcome } from '../../core/outcome.ts';
import type { Publisher } from '../../publish/publisher.ts';
import type { EffectState } from './effect.ts';
import { countDistinct, type WorkByMessage } from './run-comparison.ts';
import { currentProcess, type SimulatedProcess } from './machine.ts';
import { jsonOf, formatForTrace } from './format-value.ts';
import { BUILT_IN_INVARIANTS, type RunState } from './world.ts';

/**
 * A message's outcome, such as `ack handled` or `dead letter NO_SUCH_ORDER`. It is undefined until the message ends.
 */
export type MessageOutcome = string | undefined;

/** A published message. `topic` is the topic ID without its project. `atMs` is milliseconds since the run began. */
export type PublishedMessage = OutgoingMessage & Readonly<{ atMs: number }>;

/**
 * `lease` names the resource that a fencing token protects. `mayRerun` allows another handler call with the same token.
 */
type Lease = Readonly<{ lease: string; mayRerun: boolean }>;

export type RunObserver = Readonly<{
  published: readonly PublishedMessage[];
  deadLetters: readonly PublishedMessage[];
  outcomes: readonly MessageOutcome[];
  /** Records that the handler starts under a lease. Call the returned function when the handler finishes. */
  began(message: number, context: Pick<Context, 'fencingToken' | 'signal'>, how: Lease): () => void;
  /** Attributes the outgoing message with this `dedupId` to the given incoming message. */
  owns(dedupId: string, message: number): void;
  /** Records that the store has marked this message as done. */
  recorded(message: number): void;
  /** Records that the handler has finished this message, so it may be acknowledged. */
  completed(message: number): void;
  isCompleted(message: number): boolean;
  /** Records that Pub/Sub has received the message's acknowledgement. */
  acked(message: number, outcome: Outcome): void;
  /** Records a message's final outcome if the acknowledgement does not show it, as for a job or a saga. */
  ended(message: number, how: string): void;
  /** Records a publish that Pub/Sub accepted on behalf of this incoming message, and returns the new message ID. */
  sent(published: OutgoingMessage, message: number | undefined): string;
  /** Returns the publisher of a simulated process. */
  publisherFor(machine: SimulatedProcess): Publisher;
  facts(): WorkByMessage;
}>;

export const DEAD_LETTER_TOPIC = 'dead-letters';
const FAILED_OUTCOME_PATTERN = /^(?:dead |saga compensated)/;

/** `routeInternally` returns true if the run delivers a published message itself, and false otherwise. */
export function createRunObserver(
  runState: RunState,
  messageCount: number,
  effectStates: ReadonlyMap<string, EffectState>,
  routeInternally: (message: OutgoingMessage, sourceIndex: number) => boolean,
): RunObserver {
  const published: PublishedMessage[] = [];
  const deadLetters: PublishedMessage[] = [];
  const sourceIndexByMessage = new Map<PublishedMessage, number | undefined>();
  const outcomes: MessageOutcome[] = Array.from({ length: messageCount });
  const completedMessages = new Set<number>();
  const sourceIndexByDedupId = new Map<string, number>();
  const doneMessages = new Set<number>();
  const highestTokens = new Map<string, bigint>();
  const runsByMessage = new Map<
    number,
    Set<Readonly<{ machine: SimulatedProcess; context: Pick<Context, 'signal'> }>>
  >();

  const recordPublish = (message: OutgoingMessage, sourceIndex: number | undefined): string => {
    const isDeadLetter = message.attributes[ATTRIBUTE.deadLetterReason] !== undefined;
    if (!isDeadLetter && sourceIndex !== undefined && routeInternally(message, sourceIndex))
      return 'delivered';
    const targetList = isDeadLetter ? deadLetters : published;
    const entry = { ...message, topic: topicId(message), atMs: runState.clock.monotonic() };
    targetList.push(entry);
    sourceIndexByMessage.set(entry, sourceIndex);
    return String(published.length + deadLetters.length);
  };

  return {
    published,
    deadLetters,
    outcomes,
    began(message, context, details) {
      const { lease } = details;
      if (doneMessages.has(message))
        runState.broke(BUILT_IN_INVARIANTS.again, 'The handler ran again for a completed message.', message);
      const activeRuns = runsByMessage.get(message) ?? new Set();
      // A stalled process may wrongly assume that it has the lease. The signal is read lazily, because most handlers
      // never create it.
      for (const { machine, context: otherContext } of activeRuns) {
        if (machine.hasCaughtUp() && !otherContext.signal.aborted && !context.signal.aborted)
          runState.broke(
            BUILT_IN_INVARIANTS.leases,
            'Two handler calls have the lease of this message at the same time.',
            message,
          );
      }
      const handlerRun = { machine: currentProcess(), context };
      runsByMessage.set(message, activeRuns.add(handlerRun));
      const [token, previousToken] = [BigInt(context.fencingToken ?? 0), highestTokens.get(lease) ?? 0n];
      const isRerun = details.mayRerun && token === previousToken;
      if (context.fencingToken !== undefined && token <= previousToken && !isRerun)
        runState.broke(
          BUILT_IN_INVARIANTS.tokens,
          `The handler started with token ${token} after token ${previousToken}.`,
          message,
        );
      highestTokens.set(lease, token > previousToken ? token : previousToken);
      return () => void activeRuns.delete(handlerRun);
    },
    owns: (dedupId, message) => void sourceIndexByDedupId.set(dedupId, message),
    recorded: (message) => void doneMessages.add(message),
    completed: (message) => void completedMessages.add(message),
    isCompleted: (message) => completedMessages.has(message),
    acked(message, outcome) {
      outcomes[message] ??=
        outcome.kind === 'ack' ? `ack ${outcome.reason}` : `dead letter ${codeOf(outcome.error)}`;
      const isReportedAsDone =
        outcome.kind === 'ack' && (outcome.reason === 'handled' || outcome.reason === 'duplicate');
      if (isReportedAsDone && !completedMessages.has(message))
        runState.broke(
          BUILT_IN_INVARIANTS.lost,
          'The message was acknowledged before its handler finished.',
          message,
        );
    },
    ended: (message, details) => void (outcomes[message] = details),
    sent: recordPublish,
    publisherFor: (machine) => ({
      publish(message) {
        const sourceIndex =
          sourceIndexByDedupId.get(message.attributes[ATTRIBUTE.dedupId] ?? '') ??
          runState.current()?.message;
        return machine.call({
          name: 'publish',
          kind: 'write',
          about: () => `publish ${topicId(message)} ${formatForTrace(message.data)}`,
          apply: async () => {
            checkOutgoing(message);
            return recordPublish(message, sourceIndex);
          },
          answer: () => `ok${dedupIdText(message)}`,
          lost: (text) => new TransientError('PUBLISH_FAILED', text),
        });
      },
    }),
    facts: () =>
      outcomes.map((outcome = '', message) => ({
        isCompleted: completedMessages.has(message),
        isGivenUp:
          FAILED_OUTCOME_PATTERN.test(outcome) ||
          deadLetters.some((entry) => sourceIndexByMessage.get(entry) === message),
        effects: countDistinct(callsFor(effectStates, message)),
        // Without a `dedupId`, each publish counts as a different message.
        published: countDistinct(
          published
            .filter((entry) => sourceIndexByMessage.get(entry) === message)
            .map(({ topic, attributes }, index) => [
              topic,
              attributes[ATTRIBUTE.dedupId] ?? `unnamed ${index}`,
            ]),
        ),
      })),
  };
}

const topicId = ({ topic }: OutgoingMessage): string => topic.slice(topic.lastIndexOf('/') + 1);

const dedupIdText = ({ attributes }: OutgoingMessage): string => {
  const name = attributes[ATTRIBUTE.dedupId];
  return name === undefined ? ', without a dedupId' : '';
};

const callsFor = (effectStates: ReadonlyMap<string, EffectState>, message: number) =>
  [...effectStates]
    .filter(([, { isOptional }]) => !isOptional)
    .flatMap(([name, { applied }]) =>
      applied
        .filter((call) => call.message === message)
        .map(({ method, args }) => [`${name}.${method}`, jsonOf(args)] as const),
    );
