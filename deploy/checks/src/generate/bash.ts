/**
 * Generates the Bash form of the config model for deploy/gcloud.sh. That script takes a function's options as
 * environment variables.
 */
import {
  DATABASE_KEYS,
  ENV_SECTION,
  fieldSettings,
  FILE_KEYS,
  type Format,
  FORMATS,
  FUNCTION_KEYS,
  type Key,
  QUEUE_NAMES,
  REPUBLISHER_KEYS,
} from 'pubsub-guarantees/internal/config';
import { RESERVED_ADDRESS } from '../../../src/deploy/preflight/placeholder-addresses.ts';
import { SCHEDULER_REGIONS } from '../../../src/deploy/regions.ts';
import { functionDefaults } from '../../../src/deploy/gcloud/gcloud-defaults.ts';
import {
  BACKOFF_SECONDS,
  PERMANENT_ERROR,
  TRANSIENT_ERRORS,
  UNREADY_ERROR,
  UNREADY_RETRIES,
} from '../../../src/deploy/google/transient-errors.ts';
import {
  adviceOf,
  CHAIN_RULES,
  HEADER,
  type LeveledRule,
  patternOf,
  POLICY_KEYS,
  RULES,
  typesOf,
} from './model.ts';

const quote = (word: string | number): string =>
  /^[\w.-]+$/.test(String(word)) ? String(word) : `'${String(word).replaceAll("'", "'\\''")}'`;

const call = (...words: readonly (string | number)[]): string => `  ${words.map(quote).join(' ')}`;

/** Returns the format's pattern in POSIX syntax, which has no `\S`. */
const posix = (format: Format): string => patternOf(format).replaceAll('\\S', '[^[:space:]]');

/**
 * Rewords an error message for the deploy script, by replacing config file keys with the script's variables and
 * options.
 */
const reword = (text: string): string =>
  POLICY_KEYS.reduce(
    (result, { path, variable }) => result.replaceAll(path, variable),
    text.replaceAll('OUTBOX: "on"', '--outbox').replaceAll('DEDUP_STORE', '--redis'),
  );

function declaration(variable: string, path: string, format: Format = {}): string {
  const shapeWithoutList = format.firstOf === undefined ? 'single' : 'selector';
  const shape = typesOf(format).includes('array') ? 'list' : shapeWithoutList;
  const range = format.maximum === undefined ? '' : `${format.minimum ?? 0} ${format.maximum}`;
  const advice = adviceOf(format).replace('a list', 'a JSON array').replace(' in quotes', '');
  // `deploy` passes some durations in seconds, which can take more digits than the config file allows.
  const pattern = path.startsWith('env.') ? posix(format).replace('{0,8}', '{0,11}') : posix(format);
  return call('variable', variable, path, shape, pattern, range, advice);
}

const table = (
  name: string,
  entries: Readonly<Record<string, string | number | boolean | undefined>>,
): string =>
  [
    `declare -A ${name}=(`,
    ...Object.entries(entries).map(([key, value]) => `  [${key}]=${quote(String(value))}`),
    ')',
  ].join('\n');

function ruleCalls(rules: readonly LeveledRule[]): string[] {
  // The script deploys no subscribers.
  const functionRules = rules.filter(({ keys }) =>
    keys.some((key) => key.replace(/\..*/, '') in FUNCTION_KEYS),
  );
  return functionRules.map((rule) => {
    const conditions = [rule.keys, rule.when, rule.all, rule.unless];
    const spaced = conditions.flat().find((condition) => /\s/.test(condition));
    if (spaced !== undefined)
      throw new Error(`The script would split this condition at its space: ${spaced}`);
    const lists = conditions.map((list) => list.join(' '));
    return call('rule', rule.level, ...lists, reword(rule.reason));
  });
}

export function scriptModel(): string {
  const formats = {
    region: FILE_KEYS.region.format,
    database: DATABASE_KEYS.name.format,
    prefix: DATABASE_KEYS.prefix.format,
    service: REPUBLISHER_KEYS.service.format,
    name: FORMATS.name,
    kind: FUNCTION_KEYS.kind.format,
    topic: FORMATS.topic,
    filter: FORMATS.filter,
    email: FILE_KEYS.alerts.keys?.['email']?.format,
    reserved_address: { pattern: RESERVED_ADDRESS.source },
  };
  const variables = [
    ...POLICY_KEYS.map(({ variable, path, format }) => declaration(variable, path, format)),
    ...Object.entries<Key>(ENV_SECTION.keys).map(([name, { format }]) =>
      declaration(name, `env.${name}`, format),
    ),
    declaration(
      `${/\w+/.exec(ENV_SECTION.otherKeys.pattern)?.[0]}*`,
      'env.other',
      ENV_SECTION.otherKeys.format,
    ),
  ];
  const requirements = POLICY_KEYS.filter(({ required }) => required).map(({ policy, path, variable }) =>
    call('rule', 'error', policy, '', '', path, `needs ${variable}`),
  );
  const indexes = fieldSettings().map(({ suffix, field, orders }) =>
    call('index', suffix, field, ...orders.map((order) => order.toLowerCase())),
  );
  const expiries = fieldSettings().flatMap(({ suffix, isTtl }) => (isTtl ? [call('expiry', suffix)] : []));
  return `# shellcheck shell=bash
${HEADER}

${table('patterns', Object.fromEntries(Object.entries(formats).map(([name, format = {}]) => [name, posix(format)])))}

${table('defaults', {
  database: DATABASE_KEYS.name.default,
  prefix: DATABASE_KEYS.prefix.default,
  service: REPUBLISHER_KEYS.service.default,
  delay_queue: QUEUE_NAMES.delay,
  wake_queue: QUEUE_NAMES.wake,
  ...functionDefaults(),
})}

# From deploy/src/deploy/google/transient-errors.ts.
transient_errors=(
${TRANSIENT_ERRORS.map(({ source }) => call(source)).join('\n')}
)
permanent_error=${quote(PERMANENT_ERROR.source)}
unready_error=${quote(UNREADY_ERROR.source)}
unready_retries=${UNREADY_RETRIES}
backoff_seconds=(${BACKOFF_SECONDS.join(' ')})

# From deploy/src/deploy/regions.ts.
scheduler_regions=${quote(SCHEDULER_REGIONS.toSorted().join(' '))}

model_variables() {
${variables.join('\n')}
}

model_rules() {
${[...ruleCalls(RULES), ...requirements].join('\n')}
}

model_chain_rules() {
${ruleCalls(CHAIN_RULES).join('\n')}
}

model_fields() {
${[...indexes, ...expiries].join('\n')}
}
`;
}
