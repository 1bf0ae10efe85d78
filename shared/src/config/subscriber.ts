/**
 * The keys of a subscriber, as a type and as a table. Functions have the same policies. To add a key, add it to both and
 * run `npm run generate`.
 */
import { type Format, FORMATS, FORWARDING_KINDS, type Key, ORDERING_KINDS, type KeyTable } from './key.ts';
import { STORE_KEY, type StoreName } from './stores.ts';

type Duration = `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`;

/** `attribute:NAME`, or `body:` and a JSON Pointer. A list is a composite key. */
type Selector<Reader> = string | readonly string[] | Reader;

/** The message policies. In code, a selector can also be a function, whose type is `Reader`. */
export type Policies<Reader = never> = Readonly<{
  /** Reads values from the body or from other attributes. Each requires its guarantee (default: none). */
  select?: Readonly<{
    dedupId?: Selector<Reader>;
    delay?: Selector<Reader>;
    deliverAt?: Selector<Reader>;
    scheduleKey?: Selector<Reader>;
    sequence?: Selector<Reader>;
    sequenceKey?: Selector<Reader>;
    onMissing?: 'deadLetter' | 'continue';
  }>;
  /** Does not start a message that is older than `after` (default: no expiry). */
  expire?: Readonly<{ after: Duration; onExpired?: 'deadLetter' | 'ack' }>;
  /** Handles only the last message of a burst. It needs the same resources as `later` (default: none). */
  debounce?: Readonly<{ key: Selector<Reader>; wait: Duration; maxWait: Duration }>;
  /** Never starts an older version of a key after a newer one (default: none). */
  latest?: Readonly<{ key: Selector<Reader>; version: string | Reader; retention?: Duration }>;
}>;

export type PolicyName = keyof Policies;

type Guarantees = Readonly<{
  /** Drops duplicates (default: false). */
  once?: boolean;
  /** Drops duplicates, and commits the handler's `transaction` together with the record (default: false). */
  inbox?: boolean;
  /** Holds the records of `once`, `inbox` and saga steps (default: `firestore`). */
  store?: StoreName;
  /** Handles the messages of a stream in sequence order (default: false). */
  inOrder?: boolean;
  /** Applies `delay`, `deliverAt` and `scheduleKey` (default: false). */
  later?: boolean;
}>;

/** Everything that a subscriber can switch on. */
export type SubscriberOptions<Reader = never> = Guarantees & Policies<Reader>;

export type OptionName = keyof SubscriberOptions;

/** A subscriber in `PUBSUB_GUARANTEES` and in Desk's description. Topics and subscriptions are IDs or full names. */
export type SubscriberEntry<Reader = never> = SubscriberOptions<Reader> &
  Readonly<{
    /** The pull subscription (default: the subscriber's name). */
    subscription?: string;
    /** The subscription's topic. Only sagas need it (default: none). */
    topic?: string;
    /** Receives the messages that can never succeed. It needs a subscription, or Pub/Sub discards them. */
    deadLetterTopic: string;
    /** The private topic through which delayed messages return. `later` requires it (default: none). */
    returnTopic?: string;
    /** The pull subscription of `returnTopic`. `later` requires it (default: none). */
    returnSubscription?: string;
  }>;

/** A deployment adds the warnings about the function in front of a subscriber, which the subscriber cannot see. */
export type DeployedSubscriber = SubscriberEntry & Readonly<{ warnings?: readonly string[] }>;

/** A function can read only these formats from a variable. */
type VariableFormat = (typeof FORMATS)['key' | 'selector' | 'duration'] | Required<Pick<Format, 'enum'>>;

export type PolicyKey = Key & Readonly<{ variable: string; format: VariableFormat }>;

type PolicyTable = {
  readonly [Name in PolicyName]-?: Pick<Key, 'description' | 'kinds'> &
    Readonly<{ keys: KeyTable<NonNullable<Policies[Name]>, PolicyKey> }>;
};

const TIMING_KINDS = ['delay', 'pipeline'] as const;

export const POLICIES: PolicyTable = {
  select: {
    description: 'Reads these values from the body or from other attributes.',
    kinds: FORWARDING_KINDS,
    keys: {
      dedupId: { description: 'Identifies duplicates.', format: FORMATS.key, variable: 'SELECT_DEDUP_ID' },
      delay: {
        description: 'How long the message waits.',
        format: FORMATS.selector,
        kinds: TIMING_KINDS,
        variable: 'SELECT_DELAY',
      },
      deliverAt: {
        description: 'When the message is due.',
        format: FORMATS.selector,
        kinds: TIMING_KINDS,
        variable: 'SELECT_DELIVER_AT',
      },
      scheduleKey: {
        description: 'A later message with this key replaces the waiting one.',
        format: FORMATS.key,
        kinds: TIMING_KINDS,
        variable: 'SELECT_SCHEDULE_KEY',
      },
      sequence: {
        description: 'The number of the message in its stream.',
        format: FORMATS.selector,
        kinds: ORDERING_KINDS,
        variable: 'SELECT_SEQUENCE',
      },
      sequenceKey: {
        description: 'Identifies the stream.',
        format: FORMATS.key,
        kinds: ORDERING_KINDS,
        variable: 'SELECT_SEQUENCE_KEY',
      },
      onMissing: {
        description: 'The outcome for a missing or unusable value.',
        format: { enum: ['deadLetter', 'continue'] },
        default: 'deadLetter',
        variable: 'SELECT_ON_MISSING',
      },
    },
  },
  expire: {
    description: 'Stops messages that are too old from being processed.',
    kinds: FORWARDING_KINDS,
    keys: {
      after: {
        description: 'The age limit, counted from the due time or the publish time.',
        format: FORMATS.duration,
        required: true,
        variable: 'EXPIRE_AFTER',
      },
      onExpired: {
        description: 'The outcome for an expired message.',
        format: { enum: ['deadLetter', 'ack'] },
        default: 'deadLetter',
        variable: 'EXPIRE_ON_EXPIRED',
      },
    },
  },
  debounce: {
    description: 'Delivers only the last message of a burst.',
    kinds: ['delay'],
    keys: {
      key: {
        description: 'Messages with the same key form a burst.',
        format: FORMATS.key,
        required: true,
        variable: 'DEBOUNCE_KEY',
      },
      wait: {
        description: 'The quiet time that ends a burst.',
        format: FORMATS.duration,
        required: true,
        variable: 'DEBOUNCE_WAIT',
      },
      maxWait: {
        description: 'The longest wait, counted from the first message of the burst.',
        format: FORMATS.duration,
        required: true,
        variable: 'DEBOUNCE_MAX_WAIT',
      },
    },
  },
  latest: {
    description: 'Drops a message if processing has already started for a newer version of its key.',
    kinds: ['dedup'],
    keys: {
      key: {
        description: 'Identifies the entity that has versions.',
        format: FORMATS.key,
        required: true,
        variable: 'LATEST_KEY',
      },
      version: {
        description: 'An integer or an RFC 3339 time.',
        format: FORMATS.selector,
        required: true,
        variable: 'LATEST_VERSION',
      },
      retention: {
        description: 'How long the newest version of a key is remembered.',
        format: FORMATS.duration,
        default: '8d',
        variable: 'LATEST_RETENTION',
      },
    },
  },
};

export const POLICY_NAMES = Object.keys(POLICIES) as readonly PolicyName[];

export const policyKeys = (policy: PolicyName): [name: string, key: PolicyKey][] =>
  Object.entries<PolicyKey>(POLICIES[policy].keys);

export const SUBSCRIBER_OPTIONS: KeyTable<SubscriberOptions> = {
  once: { description: 'Drop duplicates.', format: FORMATS.flag, default: false },
  inbox: {
    description: "Drop duplicates, and commit the handler's writes and messages in the same transaction.",
    format: FORMATS.flag,
    default: false,
  },
  store: { description: 'Holds the records of once, inbox and saga steps.', ...STORE_KEY },
  inOrder: {
    description: 'Deliver messages in the order of their sequence numbers.',
    format: FORMATS.flag,
    default: false,
  },
  later: { description: 'Deliver delayed messages when they are due.', format: FORMATS.flag, default: false },
  ...POLICIES,
};

/** Whether the subscriber's messages can wait in the delay queue and come back through its return topic. */
export const usesQueue = ({ later, debounce }: SubscriberOptions<unknown>): boolean =>
  later === true || debounce !== undefined;

/** A policy key that is set. `value` is the text of its variable. */
type PolicySetting = Readonly<{ keys: readonly [PolicyName, string]; variable: string; value: string }>;

export const policySettings = (policies: Policies): PolicySetting[] =>
  POLICY_NAMES.flatMap((policy) =>
    policyKeys(policy).flatMap(([name, { variable }]) => {
      const value: unknown = Reflect.get(policies[policy] ?? {}, name);
      if (value === undefined) return [];
      return {
        keys: [policy, name],
        variable,
        value: typeof value === 'string' ? value : toTerraformJson(value),
      };
    }),
  );

export const policyVariables = (policies: Policies): Readonly<Record<string, string>> =>
  Object.fromEntries(policySettings(policies).map(({ variable, value }) => [variable, value]));

/** Escapes the same characters as Terraform's `jsonencode`, so that every deployment route writes the same text. */
const toTerraformJson = (value: unknown): string =>
  JSON.stringify(value).replaceAll(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
