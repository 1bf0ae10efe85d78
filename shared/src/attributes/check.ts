/**
 * Detects attributes that will not have the effect that their publisher intended: a misspelled name, a feature that
 * this consumer lacks, or a missing sequence number.
 *
 * The message is passed on, because a later consumer may apply the attribute. Each case is counted, and logged at
 * most once a minute per name. In strict mode, the message is dead-lettered instead.
 */
import { asksForDelay, ATTRIBUTE, PUBLISHED_ATTRIBUTES } from '../core/attributes.ts';
import { type Clock, systemClock } from '../core/clock.ts';
import { PermanentError, refusedAs } from '../core/errors.ts';
import type { Middleware } from '../core/handler.ts';
import type { Attributes, Message } from '../core/message.ts';
import { checkOptions, clock as aClock, flag, listOf, oneOf, required } from '../core/options.ts';
import { deadLetter } from '../core/outcome.ts';
import { ATTR, count } from '../telemetry/instruments.ts';

/** A feature that the consumer's middleware provides. */
export type AppliedOption = 'later' | 'inOrder';

export type CheckAttributesOptions = Readonly<{
  /** Default: the system clock. */
  clock?: Clock;
  /**
   * The features that your middleware provides. A message that asks for another feature is reported. `dedupId` is
   * always allowed.
   */
  applied: readonly AppliedOption[];
  /** Reports messages that have no `sequence`. Default: false. */
  expectsSequence?: boolean;
  /** Dead-letters reported messages as `ATTRIBUTE_REFUSED` instead of logging a warning. Default: false. */
  strict?: boolean;
}>;

type Finding = Readonly<{
  kind: 'misspelled' | 'not_applied' | 'missing';
  /** The correct attribute name. */
  meant: string;
  /** As it is written on the message. */
  name: string;
  text: string;
}>;

const FEATURES = { later: 'delayed delivery', inOrder: 'ordering' } as const;
const MINUTE_MS = 60_000;
/** How many names are remembered for rate limiting. A publisher can send any number of different names. */
const NAMES = 100;

/**
 * Creates middleware that warns about misspelled attributes, and about attributes that your middleware does not
 * apply. It never changes a message. Pass it to `guarded` as `attributes`, or place it directly inside
 * `deadLettering`. Throws ConfigError `INVALID_OPTION`.
 *
 * @example
 * compose(handler, [deadLetters, checkAttributes({ applied: ['later'] }), delay(queue, options)]);
 */
export function checkAttributes(options: CheckAttributesOptions): Middleware {
  checkOptions<CheckAttributesOptions>(options, {
    clock: aClock,
    applied: required(listOf(oneOf('later', 'inOrder'), 'an array of "later" and "inOrder"')),
    expectsSequence: flag,
    strict: flag,
  });
  const { clock = systemClock(), strict = false, expectsSequence = false, applied } = options;
  if (expectsSequence && !applied.includes('inOrder'))
    throw refusedAs(
      'expectsSequence',
      `true, but applied is ${JSON.stringify(applied)}`,
      '"inOrder" in applied, because every message would otherwise be reported',
    );
  /** The monotonic time of the last warning for each name, oldest first. */
  const told = new Map<string, number>();

  const mayTell = (name: string): boolean => {
    const now = clock.monotonic();
    if (now - (told.get(name) ?? -Infinity) < MINUTE_MS) return false;
    told.delete(name);
    told.set(name, now);
    const [oldest] = told.keys();
    if (told.size > NAMES && oldest !== undefined) told.delete(oldest);
    return true;
  };

  return (next) => async (message, context) => {
    const findings = findingsIn(message, options);
    for (const { kind, meant, name, text } of findings) {
      const { consumer } = context;
      count('suspiciousAttributes', {
        [ATTR.consumer]: consumer,
        [ATTR.reason]: meant,
        [ATTR.answer]: kind,
      });
      if (strict || !mayTell(name)) continue;
      const fields = { event: 'suspicious_attribute', attribute: shown(name), messageId: message.id };
      context.log.warn(`${text} The message is passed on.`, fields);
    }
    const [first] = findings;
    if (!strict || first === undefined) return next(message, context);
    return deadLetter(
      new PermanentError('ATTRIBUTE_REFUSED', `${first.text} STRICT_ATTRIBUTES rejects such messages.`),
    );
  };
}

function findingsIn({ attributes }: Message, options: CheckAttributesOptions): readonly Finding[] {
  return [...misspelled(attributes), ...notApplied(attributes, options), ...missing(attributes, options)];
}

function* misspelled(attributes: Attributes): Generator<Finding> {
  for (const name of Object.keys(attributes)) {
    const meant = CONTRACT.get(plain(name));
    if (meant === undefined || meant === name) continue;
    const text = `Attribute ${shown(name)} has no effect. Did you mean "${meant}"?`;
    yield { kind: 'misspelled', meant, name, text };
  }
}

function* notApplied(attributes: Attributes, { applied }: CheckAttributesOptions): Generator<Finding> {
  const askedFor: readonly (readonly [string, AppliedOption])[] = [
    ...(asksForDelay(attributes) ? [[ATTRIBUTE.delay, 'later'] as const] : []),
    [ATTRIBUTE.deliverAt, 'later'],
    // A fencing token shows that an earlier function has already ordered the message.
    ...(attributes[ATTRIBUTE.fencingToken] === undefined ? [[ATTRIBUTE.sequence, 'inOrder'] as const] : []),
  ];
  for (const [name, by] of askedFor) {
    if (attributes[name] === undefined || applied.includes(by)) continue;
    const text = `Attribute ${name} has no effect here, because this consumer does not provide ${FEATURES[by]}.`;
    yield { kind: 'not_applied', meant: name, name, text };
  }
}

function* missing(
  attributes: Attributes,
  { expectsSequence = false }: CheckAttributesOptions,
): Generator<Finding> {
  const name = ATTRIBUTE.sequence;
  if (!expectsSequence || attributes[name] !== undefined) return;
  const text = `Attribute ${name} is missing, so the message cannot be ordered.`;
  yield { kind: 'missing', meant: name, name, text };
}

/** Normalizes case and separators. */
const plain = (name: string): string => name.toLowerCase().replace(/[-_.\s]/g, '');
const CONTRACT = new Map(PUBLISHED_ATTRIBUTES.map((name) => [plain(name), name]));

const shown = (name: string): string => (name.length > 60 ? `${name.slice(0, 60)}…` : name);
