/** The runtime checks of a subscriber's entry, for `guarantees()` and Desk. */
import {
  type DeployedSubscriber,
  FORMATS,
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
  required,
  type Shape,
  text,
} from '../core/options.ts';

// Each stage checks its own options when its subscriber starts.
const optionChecks = Object.entries(SUBSCRIBER_OPTIONS).map(([name, { format, keys }]) => [
  name,
  format === FORMATS.flag ? flag : keys === undefined ? acceptAnyValue : isObject,
]);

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
