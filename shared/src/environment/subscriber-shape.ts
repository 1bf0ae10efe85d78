/** The runtime checks of a subscriber's entry, for `guarantees()` and Desk. */
import {
  type DeployedSubscriber,
  FORMATS,
  type Key,
  type OptionName,
  SUBSCRIBER_OPTIONS,
  type SubscriberEntry,
} from '../config/index.ts';
import {
  acceptAnyValue,
  type Check,
  flag,
  isObject,
  listOf,
  oneOf,
  required,
  type Shape,
  text,
} from '../core/options.ts';

// Each stage checks its own options when its subscriber starts.
function checkOf({ format, keys }: Key): Check {
  if (format === FORMATS.flag) return flag;
  if (format?.enum !== undefined) return oneOf(...format.enum);
  return keys === undefined ? acceptAnyValue : isObject;
}

const optionChecks = Object.entries(SUBSCRIBER_OPTIONS).map(([name, key]) => [name, checkOf(key)]);

export const SUBSCRIBER_SHAPE: Shape<Required<SubscriberEntry>> = {
  subscription: text,
  topic: text,
  deadLetterTopic: required(text),
  returnTopic: text,
  returnSubscription: text,
  ...(Object.fromEntries(optionChecks) as Record<OptionName, Check>),
};

export const DEPLOYED_SUBSCRIBER_SHAPE: Shape<Required<DeployedSubscriber>> = {
  ...SUBSCRIBER_SHAPE,
  warnings: listOf(text),
};
