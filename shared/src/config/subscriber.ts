/**
 * The keys of a subscriber, as a type and as a table. Functions have the same policies. To add a key, add it to both and
 * run `npm run generate`.
 */
import { ENV_KEYS } from './env.ts';
import { type Format, FORMATS, FORWARDING_KINDS, type Key, ORDERING_KINDS, type KeyTable } from './key.ts';
import { STORE_KEY, type StoreName } from './stores.ts';

type Duration = `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`;

/** The first of two or more sources that has a value. */
type FirstOf = Readonly<{ firstOf: readonly string[] }>;

/** A source is `attribute:NAME`, `body:POINTER`, `orderingKey` or `value:TEXT`. A list is a composite key. */
type Selector<Reader> = string | readonly string[] | FirstOf | Reader;

type OnMissing = 'deadLetter' | 'continue';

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
    onMissing?: OnMissing;
  }>;
  /** Does not start a message that is older than `after` (default: no expiry). */
  expire?: Readonly<{ after: Duration; onExpired?: 'deadLetter' | 'ack' }>;
  /** Handles only the last message of a burst. It needs the same resources as `later` (default: none). */
  debounce?: Readonly<{ key: Selector<Reader>; wait: Duration; maxWait: Duration; onMissing?: OnMissing }>;
  /** Never starts an older version of a key after a newer one (default: none). */
  latest?: Readonly<{
    key: Selector<Reader>;
    version: string | FirstOf | Reader;
    retention?: Duration;
    onMissing?: OnMissing;
    onTie?: 'deadLetter' | 'lastPublished';
  }>;
}>;

export type PolicyName = keyof Policies;

type Once = Readonly<{ retention?: Duration; onConflict?: 'deadLetter' | 'ack' | 'process' }>;
type Retry = Readonly<{ after: readonly Duration[] }>;
type Throttle<Reader> = Readonly<{ key?: Selector<Reader>; limit: number; per: Duration; burst?: number }>;

type Guarantees<Reader> = Readonly<{
  /** Drops duplicates. An object also switches it on (default: false). */
  once?: boolean | Once;
  /** Drops duplicates, and commits the handler's `transaction` together with the record (default: false). */
  inbox?: boolean;
  /** Holds the records of `once`, `inbox`, `throttle` and saga steps (default: `firestore`). */
  store?: StoreName;
  /** Handles the messages of a stream in sequence order (default: false). */
  inOrder?: boolean;
  /** Applies `delay`, `deliverAt` and `scheduleKey` (default: false). */
  later?: boolean;
  /** Retries a failed message after each of 1 to 100 pauses of `1s` to `30d`, then dead-letters it (default: none). */
  retry?: Retry;
  /** Starts at most `limit` handlers for each key in the period `per`, from `1s` to `24h` (default: no limit). */
  throttle?: Throttle<Reader>;
  /** The subscription delivers the messages of each Pub/Sub ordering key in order (default: false). */
  orderingKeys?: boolean;
}>;

/** Everything that a subscriber can switch on. */
export type SubscriberOptions<Reader = never> = Guarantees<Reader> & Policies<Reader>;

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

/** A deployment adds the subscription's filter, and the warnings about the function in front of the subscriber. */
export type DeployedSubscriber = SubscriberEntry &
  Readonly<{ filter?: string; warnings?: readonly string[] }>;

/** A function can read only these formats from a variable. */
type VariableFormat = (typeof FORMATS)['key' | 'selector' | 'duration'] | Required<Pick<Format, 'enum'>>;

export type PolicyKey = Key & Readonly<{ variable: string; format: VariableFormat }>;

type PolicyTable = {
  readonly [Name in PolicyName]-?: Pick<Key, 'description' | 'kinds'> &
    Readonly<{ keys: KeyTable<NonNullable<Policies[Name]>, PolicyKey> }>;
};

const TIMING_KINDS = ['delay', 'pipeline'] as const;

const ON_MISSING_KEY = { format: { enum: ['deadLetter', 'continue'] }, default: 'deadLetter' } as const;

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
        ...ON_MISSING_KEY,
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
      onMissing: {
        description: 'The outcome for a message without a key. continue delivers it at once.',
        ...ON_MISSING_KEY,
        variable: 'DEBOUNCE_ON_MISSING',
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
        description: 'An integer, or a time with an offset.',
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
      onMissing: {
        description: 'The outcome for a message without a key or a version. continue delivers it unchecked.',
        ...ON_MISSING_KEY,
        variable: 'LATEST_ON_MISSING',
      },
      onTie: {
        description: 'The outcome if two different messages have the same version.',
        format: { enum: ['deadLetter', 'lastPublished'] },
        default: 'deadLetter',
        variable: 'LATEST_ON_TIE',
      },
    },
  },
};

export const POLICY_NAMES = Object.keys(POLICIES) as readonly PolicyName[];

export const policyKeys = (policy: PolicyName): [name: string, key: PolicyKey][] =>
  Object.entries<PolicyKey>(POLICIES[policy].keys);

const COUNT_FORMAT = { type: 'integer', minimum: 1, errorMessage: 'Use an integer from 1' } as const;

const { kinds: _retentionKinds, ...RETENTION_KEY } = ENV_KEYS.DEDUP_RETENTION;
const { kinds: _conflictKinds, ...ON_CONFLICT_KEY } = ENV_KEYS.DEDUP_ON_CONFLICT;

export const SUBSCRIBER_OPTIONS: KeyTable<SubscriberOptions> = {
  once: {
    description: 'Drop duplicates.',
    format: { type: ['object', 'boolean'], errorMessage: 'Use true, false, or { retention, onConflict }' },
    default: false,
    keys: { retention: RETENTION_KEY, onConflict: ON_CONFLICT_KEY } satisfies KeyTable<Once>,
  },
  inbox: {
    description: "Drop duplicates, and commit the handler's writes and messages in the same transaction.",
    format: FORMATS.flag,
    default: false,
  },
  store: { description: 'Holds the records of once, inbox, throttle and saga steps.', ...STORE_KEY },
  inOrder: {
    description: 'Deliver messages in the order of their sequence numbers.',
    format: FORMATS.flag,
    default: false,
  },
  later: { description: 'Deliver delayed messages when they are due.', format: FORMATS.flag, default: false },
  retry: {
    description: 'Retry a failed message on a schedule.',
    keys: {
      after: {
        description: 'The pause before each retry, at most 30d. The next failure makes a dead letter.',
        format: {
          type: 'array',
          minItems: 1,
          maxItems: 100,
          items: FORMATS.duration,
          errorMessage: 'Use a list of 1 to 100 pauses, such as [1m, 10m, 1h]',
        },
        required: true,
      },
    } satisfies KeyTable<Retry>,
  },
  throttle: {
    description: 'Limit how often handlers start. Other messages wait in the delay queue.',
    keys: {
      key: { description: 'Each key has its own limit. The default is one limit.', format: FORMATS.key },
      limit: { description: 'The number of starts in each period.', format: COUNT_FORMAT, required: true },
      per: { description: 'The period, at most 24h.', format: FORMATS.duration, required: true },
      burst: {
        description: 'How many messages an idle key can start at once.',
        format: COUNT_FORMAT,
        default: 1,
      },
    } satisfies KeyTable<Throttle<never>>,
  },
  orderingKeys: {
    description: "Switch on Pub/Sub's ordering by ordering key. Pub/Sub cannot change it later.",
    format: FORMATS.flag,
    default: false,
  },
  ...POLICIES,
};

/** The options with which a subscriber's messages can wait in the delay queue and come back through its return topic. */
export const QUEUE_OPTIONS = ['later', 'debounce', 'retry', 'throttle'] as const;

export const usesQueue = (options: SubscriberOptions<unknown>): boolean =>
  QUEUE_OPTIONS.some((name) => Boolean(options[name]));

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
