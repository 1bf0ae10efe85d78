/** The selector stage. It writes selected values into the attributes of the wire contract, where all stages read them. */
import { ATTRIBUTE, parseDeliveryOptions, omitAttributes } from '../core/attributes.ts';
import { optionError, describedOptionError, textOf } from '../core/errors.ts';
import type { Middleware } from '../core/handler.ts';
import type { Attributes, Message } from '../core/message.ts';
import { acceptAnyValue, checkOptions, oneOf } from '../core/options.ts';
import { isResentAs } from '../core/resent.ts';
import { withTraits } from '../core/traits.ts';
import {
  parseSelector,
  type ParsedSelector,
  readSelector,
  type Selector,
  selectorFailed,
} from './selector.ts';

/** The source of each value. A selected value replaces the attribute of the same name. */
export type Selectors = Readonly<{
  /** The identity for deduplication (default: the attribute). */
  dedupId?: Selector;
  /** Seconds, or a duration such as `5m` (default: the attribute). Not together with `deliverAt`. */
  delay?: Selector;
  /** An RFC 3339 time (default: the attribute). */
  deliverAt?: Selector;
  /** The name under which a delivery is replaced or canceled (default: the attribute). */
  scheduleKey?: Selector;
  /** The position in the stream, from 1 (default: the attribute). */
  sequence?: Selector;
  /** The name of the stream (default: the attribute, or else the ordering key). */
  sequenceKey?: Selector;
}>;

/** The options of `select`. */
export type SelectOptions = Readonly<{
  /**
   * What happens if a value is missing or unusable. `deadLetter` (default) dead-letters the message as
   * `SELECTOR_FAILED`. `continue` handles the message as if that selector were not configured.
   */
  onMissing?: 'deadLetter' | 'continue';
}>;

type SelectorName = keyof Selectors;
type SelectorField = Readonly<{ name: SelectorName; selector: ParsedSelector }>;

const DUE_TIME_FIELDS: readonly SelectorName[] = ['delay', 'deliverAt'];
const TIMING_FIELDS: readonly SelectorName[] = [...DUE_TIME_FIELDS, 'scheduleKey'];
const STREAM_FIELDS: readonly SelectorName[] = ['sequence', 'sequenceKey'];
const KEY_FIELDS: readonly SelectorName[] = ['dedupId', 'scheduleKey', 'sequenceKey'];
const SELECTORS_SHAPE = {
  dedupId: acceptAnyValue,
  delay: acceptAnyValue,
  deliverAt: acceptAnyValue,
  scheduleKey: acceptAnyValue,
  sequence: acceptAnyValue,
  sequenceKey: acceptAnyValue,
};

/**
 * Takes IDs, due times and sequence numbers from messages whose publisher does not set the attributes. Pass it to
 * `guarded` as `select`. Forwarded messages and dead letters carry the selected values as attributes, and the data is
 * never changed. Throws ConfigError `INVALID_OPTION` for an invalid selector.
 *
 * Delayed and retried messages must return through a private topic, so that their body does not delay them again. Pass
 * that topic to `delay` and `retryLater`, and pass its subscription to `guarded` as `returnSubscription`. Receive both
 * subscriptions with the same handler and `source`.
 *
 * @example
 * const handler = guarded(book, {
 *   publisher,
 *   deadLetterTopic: 'dead-letters',
 *   select: select({ dedupId: 'body:/order/id' }),
 *   once: dedup(claims),
 * });
 */
export function select(selectors: Selectors, options: SelectOptions = {}): Middleware {
  const applySelectors = compileSelectors(selectors, options);
  const middleware: Middleware = (next) => async (message, context) =>
    next(applySelectors(message, context.isReturn), context);
  const nonTimingFields = parseFields(selectors).filter(({ name }) => !TIMING_FIELDS.includes(name));
  return withTraits(middleware, { selectors: nonTimingFields.map(({ selector }) => selector.read) });
}

/** Returns a function that adds the selected attributes to a message, or throws PermanentError `SELECTOR_FAILED`. */
export function compileSelectors(
  selectors: Selectors,
  options: SelectOptions = {},
): (message: Message, isReturn?: boolean) => Message {
  const fields = parseFields(selectors);
  checkOptions<SelectOptions>(options, { onMissing: oneOf('deadLetter', 'continue') });
  const timingField = TIMING_FIELDS.find((name) => selectors[name] !== undefined);
  if (timingField !== undefined && selectors.sequence !== undefined && options.onMissing !== 'continue') {
    const expectedText = 'only one of them, because a message in a stream cannot be delayed';
    throw describedOptionError('select.sequence', `set together with select.${timingField}`, expectedText);
  }
  return (message, isReturn = false) => {
    const isCancel = message.attributes[ATTRIBUTE.cancel] !== undefined;
    const appliedFields = isReturn ? TIMING_FIELDS : isCancel ? DUE_TIME_FIELDS : [];
    const skippedFields = isResentAs(message, 'unordered')
      ? [...appliedFields, ...STREAM_FIELDS]
      : appliedFields;
    const values: Partial<Record<SelectorName, string>> = {};
    for (const field of fields.filter(({ name }) => !skippedFields.includes(name))) {
      try {
        values[field.name] = readField(field, message);
      } catch (error) {
        if (options.onMissing !== 'continue') throw error;
      }
    }
    return { ...message, attributes: mergeAttributes(message, values, options.onMissing === 'continue') };
  };
}

function parseFields(selectors: Selectors): readonly SelectorField[] {
  checkOptions<Selectors>(selectors, SELECTORS_SHAPE, 'select');
  const names = (Object.keys(SELECTORS_SHAPE) as SelectorName[]).filter(
    (name) => selectors[name] !== undefined,
  );
  if (names.length === 0)
    throw describedOptionError(
      'select',
      'empty',
      `one or more of ${Object.keys(SELECTORS_SHAPE).join(', ')}`,
    );
  if (DUE_TIME_FIELDS.every((name) => names.includes(name)))
    throw describedOptionError('select.deliverAt', 'set together with select.delay', 'only one of them');
  return names.map((name) => {
    const [path, selector] = [`select.${name}`, selectors[name]];
    if (Array.isArray(selector) && !KEY_FIELDS.includes(name))
      throw optionError(path, selector, 'one selector, because only a key can be a list');
    return { name, selector: parseSelector(path, selector) };
  });
}

function readField({ name, selector }: SelectorField, message: Message): string {
  const value = readSelector(selector, message);
  if (KEY_FIELDS.includes(name)) return value;
  try {
    parseDeliveryOptions({
      attributes: { [name]: value },
      publishTime: message.publishTime,
      orderingKey: '-',
    });
    return value;
  } catch (error) {
    throw selectorFailed(selector, textOf(error));
  }
}

function mergeAttributes(
  { attributes, orderingKey }: Message,
  values: Attributes,
  isLenient: boolean,
): Attributes {
  const hasDueTime = DUE_TIME_FIELDS.some((name) => name in values);
  const existingAttributes = hasDueTime ? omitAttributes(attributes, DUE_TIME_FIELDS) : attributes;
  const mergedAttributes = { ...existingAttributes, ...values };
  const isInStream =
    ATTRIBUTE.sequence in mergedAttributes &&
    (ATTRIBUTE.sequenceKey in mergedAttributes || orderingKey !== undefined);
  // A number without its key, or a key without its number, would be a dead letter after all.
  if (!isLenient || isInStream) return mergedAttributes;
  return { ...existingAttributes, ...omitAttributes(values, STREAM_FIELDS) };
}
