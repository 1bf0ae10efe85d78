/** The keys `select`, `expire`, `debounce` and `latest`: their variables, and the rules that the schema does not express. */
import type { Config, FunctionConfig, Policies, Problem, SubscriberConfig, Variables } from './config.ts';
import { DELAYING, ORDERING, toSeconds } from './function-settings.ts';

const POLICIES = ['select', 'expire', 'debounce', 'latest'] as const;
const DELAY_SELECTORS = ['delay', 'deliverAt', 'scheduleKey'] as const;
const ORDER_SELECTORS = ['sequence', 'sequenceKey'] as const;
const MAX_WAIT = '7d';

type Setting = Readonly<{ keys: readonly string[]; variable: string; value: string }>;

/** Lists each key with its variable. For example, `debounce.maxWait` becomes `DEBOUNCE_MAX_WAIT`. */
export const policySettings = (policies: Policies): Setting[] =>
  POLICIES.flatMap((policy) =>
    Object.entries<string | readonly string[]>(policies[policy] ?? {}).map(([key, value]) => ({
      keys: [policy, key],
      variable: `${policy}_${key.replaceAll(/[A-Z]/g, '_$&')}`.toUpperCase(),
      value: typeof value === 'string' ? value : encodeAsTerraform(value),
    })),
  );

export const messagePolicyVariables = (policies: Policies): Variables =>
  Object.fromEntries(policySettings(policies).map(({ variable, value }) => [variable, value]));

const encodeAsTerraform = (list: readonly string[]): string =>
  JSON.stringify(list).replaceAll(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** Whether the republisher sends the function's delayed messages to its return topic. */
export const usesReturnTopic = (each: FunctionConfig): boolean =>
  DELAYING.includes(each.kind) && POLICIES.some((policy) => each[policy] !== undefined);

export function* policyProblems({ functions, subscribers }: Config): Generator<Problem> {
  for (const [name, each] of Object.entries(functions))
    yield* problemsOf(['functions', name], each, functionRules(each));
  for (const [name, each] of Object.entries(subscribers))
    yield* problemsOf(['subscribers', name], each, subscriberRules(each));
}

/** If the condition holds, none of the keys may be set. */
type Rule = readonly [condition: boolean, keys: readonly string[], reason: string];

const selectors = (keys: readonly string[]): string[] => keys.map((key) => `select.${key}`);

function functionRules({ kind, env }: FunctionConfig): Rule[] {
  if (kind === 'saga') return [[true, POLICIES, 'does not apply to the kind saga. Remove it']];
  const only = (kinds: string) => `does not apply to the kind ${kind}, only to ${kinds}. Remove it`;
  return [
    [kind !== 'delay', ['debounce'], only('delay')],
    [kind !== 'dedup', ['latest'], only('dedup')],
    [!DELAYING.includes(kind), selectors(DELAY_SELECTORS), only('delay, pipeline')],
    [!ORDERING.includes(kind), selectors(ORDER_SELECTORS), only('fifo, pipeline')],
    [
      env['DELAY_LEDGER'] === 'off',
      ['debounce', 'select.scheduleKey'],
      'needs the ledger. Remove DELAY_LEDGER',
    ],
  ];
}

const subscriberRules = ({ once, inOrder, later, debounce }: SubscriberConfig): Rule[] => [
  [
    inOrder,
    ['debounce', 'latest'],
    'cannot be combined with inOrder, because a dropped message would leave a gap. Remove one of them',
  ],
  [!once, ['select.dedupId'], 'has no effect without once: true'],
  [!later && debounce === undefined, selectors(DELAY_SELECTORS), 'has no effect without later: true'],
  [!inOrder, selectors(ORDER_SELECTORS), 'has no effect without inOrder: true'],
];

function* problemsOf(
  owner: readonly [string, string],
  each: Policies,
  rules: readonly Rule[],
): Generator<Problem> {
  const { select, debounce } = each;
  const common: Rule[] = [
    [
      select?.delay !== undefined,
      ['select.deliverAt'],
      'cannot be combined with select.delay. Remove one of them',
    ],
    [
      debounce !== undefined,
      selectors(DELAY_SELECTORS),
      'cannot be combined with debounce, which decides when a message is due. Remove one of them',
    ],
    [
      Object.keys(select ?? {}).every((key) => key === 'onMissing'),
      ['select'],
      'has no selector. Add one, such as dedupId: "body:/id"',
    ],
    [
      debounce !== undefined &&
        (toSeconds(debounce.maxWait) < toSeconds(debounce.wait) ||
          toSeconds(debounce.maxWait) > toSeconds(MAX_WAIT)),
      ['debounce.maxWait'],
      `must be between debounce.wait and ${MAX_WAIT}`,
    ],
  ];
  for (const [applies, paths, reason] of [...rules, ...common]) {
    for (const path of applies ? paths : []) {
      const keys = path.split('.');
      const value = keys.reduce<unknown>((parent, key) => Reflect.get(Object(parent), key), each);
      if (value !== undefined) yield { keys: [...owner, ...keys], text: `${path} of ${owner[1]} ${reason}` };
    }
  }
}
