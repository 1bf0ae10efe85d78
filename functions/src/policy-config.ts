/** Reads the variables of the message policies. It imports no policy code, because every function loads it. */
import type { Duration } from 'pubsub-guarantees/internal';
import {
  bad,
  choice,
  duration,
  type Environment,
  fullName,
  optional,
  required,
  topic,
} from 'pubsub-guarantees/internal/environment';

/** A selector with the variable that it came from. selector-check.ts checks its syntax. */
type SelectorSetting<Selector = string | readonly string[]> = Readonly<{
  variable: string;
  selector: Selector;
}>;

export type PolicyConfig = Readonly<{
  select?: Readonly<{
    selectors: Readonly<Record<string, SelectorSetting>>;
    onMissing: 'deadLetter' | 'continue';
  }>;
  expire?: Readonly<{ after: Duration; onExpired: 'deadLetter' | 'ack' }>;
  debounce?: Readonly<{ key: SelectorSetting; wait: Duration; maxWait: Duration }>;
  latest?: Readonly<{ key: SelectorSetting; version: SelectorSetting<string>; retention: Duration }>;
  /** Delayed messages come back through this private topic, so selectors don't delay them again and expiry sees them. */
  returns?: Readonly<{ topic: string; subscription: string }>;
}>;

const FORWARDING = ['dedup', 'delay', 'fifo', 'pipeline'];
const DELAYING = ['delay', 'pipeline'];
const ORDERING = ['fifo', 'pipeline'];

const SELECTED = [
  { field: 'dedupId', variable: 'SELECT_DEDUP_ID', kinds: FORWARDING, read: keySelector },
  { field: 'delay', variable: 'SELECT_DELAY', kinds: DELAYING, read: oneSelector },
  { field: 'deliverAt', variable: 'SELECT_DELIVER_AT', kinds: DELAYING, read: oneSelector },
  { field: 'scheduleKey', variable: 'SELECT_SCHEDULE_KEY', kinds: DELAYING, read: keySelector },
  { field: 'sequence', variable: 'SELECT_SEQUENCE', kinds: ORDERING, read: oneSelector },
  { field: 'sequenceKey', variable: 'SELECT_SEQUENCE_KEY', kinds: ORDERING, read: keySelector },
];

/** Pairs of a policy variable and a setting that it cannot work with. A setting without a value matches any value. */
const CONFLICTS: readonly (readonly [variable: string, other: string, value?: string])[] = [
  ['SELECT_DELIVER_AT', 'SELECT_DELAY'],
  ['DEBOUNCE_KEY', 'SELECT_DELAY'],
  ['DEBOUNCE_KEY', 'SELECT_DELIVER_AT'],
  ['DEBOUNCE_KEY', 'SELECT_SCHEDULE_KEY'],
  ['DEBOUNCE_KEY', 'DELAY_LEDGER', 'off'],
  ['SELECT_SCHEDULE_KEY', 'DELAY_LEDGER', 'off'],
  ['LATEST_KEY', 'DEDUP_STORE', 'redis'],
  ['LATEST_KEY', 'DEDUP_STORE', 'postgres'],
  ['LATEST_KEY', 'DEDUP_ON_STORE_UNAVAILABLE', 'process'],
];

/** Returns undefined if no policy is on. Throws ConfigError. */
export function policyConfig(
  environment: Environment,
  project: string,
  kind: string,
): PolicyConfig | undefined {
  /** Returns whether any of the variables is set, and rejects it for a function that would ignore it. */
  const isOn = (kinds: readonly string[], ...variables: readonly string[]): boolean => {
    const set = variables.find((variable) => optional(environment, variable) !== undefined);
    if (set === undefined || kinds.includes(kind)) return set !== undefined;
    throw bad(
      set,
      environment[set],
      `no value in a ${kind} function. It applies only to ${kinds.join(' or ')}`,
    );
  };
  const selectors = SELECTED.filter(({ kinds, variable }) => isOn(kinds, variable)).map(
    ({ field, variable, read }) => [field, read(environment, variable)] as const,
  );
  if (selectors.length === 0 && isOn(FORWARDING, 'SELECT_ON_MISSING'))
    throw bad('SELECT_ON_MISSING', environment['SELECT_ON_MISSING'], 'no value, unless a selector is set');
  const policies: PolicyConfig = {
    ...(selectors.length > 0 && {
      select: {
        selectors: Object.fromEntries(selectors),
        onMissing: choice(environment, 'SELECT_ON_MISSING', ['deadLetter', 'continue']),
      },
    }),
    ...(isOn(FORWARDING, 'EXPIRE_AFTER', 'EXPIRE_ON_EXPIRED') && {
      expire: {
        after: requiredDuration(environment, 'EXPIRE_AFTER'),
        onExpired: choice(environment, 'EXPIRE_ON_EXPIRED', ['deadLetter', 'ack']),
      },
    }),
    ...(isOn(['delay'], 'DEBOUNCE_KEY', 'DEBOUNCE_WAIT', 'DEBOUNCE_MAX_WAIT') && {
      debounce: {
        key: keySelector(environment, 'DEBOUNCE_KEY'),
        wait: requiredDuration(environment, 'DEBOUNCE_WAIT'),
        maxWait: requiredDuration(environment, 'DEBOUNCE_MAX_WAIT', '7d'),
      },
    }),
    ...(isOn(['dedup'], 'LATEST_KEY', 'LATEST_VERSION', 'LATEST_RETENTION') && {
      latest: {
        key: keySelector(environment, 'LATEST_KEY'),
        version: oneSelector(environment, 'LATEST_VERSION'),
        retention: duration(environment, 'LATEST_RETENTION', '8d'),
      },
    }),
  };
  if (Object.keys(policies).length === 0) return undefined;
  rejectConflicts(environment);
  return DELAYING.includes(kind) ? { ...policies, returns: returnPath(environment, project) } : policies;
}

function rejectConflicts(environment: Environment): void {
  for (const [variable, other, value] of CONFLICTS) {
    const [own, theirs] = [optional(environment, variable), optional(environment, other)];
    if (own !== undefined && theirs !== undefined && theirs === (value ?? theirs))
      throw bad(variable, own, `no value, because it conflicts with ${other}=${theirs}`);
  }
  // A message with a sequence number cannot be delayed, so every message would be a dead letter.
  const timing = ['SELECT_DELAY', 'SELECT_DELIVER_AT', 'SELECT_SCHEDULE_KEY'].find((name) =>
    optional(environment, name),
  );
  const sequence = optional(environment, 'SELECT_SEQUENCE');
  if (timing && sequence && optional(environment, 'SELECT_ON_MISSING') !== 'continue') {
    const accepted = `no value, because ${timing} is set and a message in a stream cannot be delayed. Put a delay function in front, or set SELECT_ON_MISSING=continue if each message has only one of the two values`;
    throw bad('SELECT_SEQUENCE', sequence, accepted);
  }
}

function returnPath(environment: Environment, project: string): NonNullable<PolicyConfig['returns']> {
  const need = (variable: string, purpose: string): string =>
    required(environment, variable, `${purpose}. A function that delays messages needs it for any policy`);
  const subscription = (variable: string, purpose: string): string =>
    fullName(project, 'subscriptions', variable, need(variable, purpose));
  need('RETURN_TOPIC', 'a private topic through which delayed messages come back');
  const returning = subscription('RETURN_SUBSCRIPTION', 'the push subscription of RETURN_TOPIC');
  // Without it, returned messages would have other claims, schedules and streams than new messages.
  if (subscription('SOURCE_SUBSCRIPTION', 'the subscription that delivers new messages') === returning)
    throw bad('RETURN_SUBSCRIPTION', returning, 'a different subscription from SOURCE_SUBSCRIPTION');
  return { topic: topic(environment, project, 'RETURN_TOPIC'), subscription: returning };
}

function requiredDuration(environment: Environment, variable: string, most?: Duration): Duration {
  required(environment, variable, 'a duration such as 30s or 10m');
  return duration(environment, variable, '1s', { least: '1s', ...(most !== undefined && { most }) });
}

function oneSelector(environment: Environment, variable: string): SelectorSetting<string> {
  return { variable, selector: required(environment, variable, 'a selector such as body:/version') };
}

function keySelector(environment: Environment, variable: string): SelectorSetting {
  const accepted = 'a selector such as body:/id, or a JSON array such as ["attribute:shop","body:/id"]';
  const text = required(environment, variable, accepted);
  try {
    return { variable, selector: text.startsWith('[') ? (JSON.parse(text) as string[]) : text };
  } catch {
    throw bad(variable, text, accepted);
  }
}
