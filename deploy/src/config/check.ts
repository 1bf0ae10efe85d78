/**
 * The checks that a config file must pass before it runs or is deployed. They are not part of `loadConfig`, because
 * `deploy --destroy` and an operator's commands must work for any deployment that exists.
 */
import { statSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { programPath } from '../assets.ts';
import { policySettings } from '../../../shared/src/config/index.ts';
import { findRefusedMessages } from './attribute-rules.ts';
import type { Config, ConfigPath, ConfigProblem, Variables } from './config.ts';
import { deriveTopology } from './derive.ts';
import { findPlainPasswords } from './passwords.ts';
import { findLossyCombinations } from './rules.ts';
import type { Subscription } from './topology.ts';

/** The exports of functions/src/config-check.ts, which this package cannot import statically. */
type ConfigCheck = Readonly<{
  checkFunction(
    kind: string,
    variables: Variables,
    subscription: object,
  ): readonly Readonly<{ variables: readonly string[]; text: string }>[];
}>;

/** A function requires the URL of its store, which only `dev` or a secret supplies. The check never connects. */
const PLACEHOLDER_URLS: Readonly<Record<string, Variables>> = {
  postgres: { POSTGRES_URL: 'postgres://localhost/placeholder' },
  redis: { REDIS_URL: 'redis://localhost' },
};

/**
 * Rejects, in the format of `loadConfig`, if the file would lose messages or show a password, or if a function would not
 * start or has conflicting timeouts or retention periods.
 */
export async function checkConfig(config: Config): Promise<void> {
  const fileProblems = [findLossyCombinations, findRefusedMessages, findPlainPasswords].flatMap((find) =>
    find(config),
  );
  // A function's own check would repeat some of these.
  const problems = fileProblems.length > 0 ? fileProblems : await findFunctionProblems(config);
  if (problems.length > 0)
    throw new Error(problems.map(({ keys, text }) => `${config.locate(keys)}: ${text}`).join('\n'));
}

/** Runs each function's own settings validation, and checks that the saga modules exist. */
async function findFunctionProblems(config: Config): Promise<ConfigProblem[]> {
  const { functions, subscriptions } = deriveTopology(config);
  if (functions.length === 0) return [];
  const { checkFunction } = (await import(pathToFileURL(programPath('configCheck')).href)) as ConfigCheck;
  const problems: ConfigProblem[] = [];
  for (const { name, kind, module, variables } of functions) {
    if (module !== undefined && statSync(module, { throwIfNoEntry: false })?.isFile() !== true) {
      problems.push({ keys: ['functions', name, 'module'], text: `${name}: there is no file ${module}` });
    }
    // Leaves `WAKE_QUEUE` out of the check, because the URL that its tasks call is not known until the function runs.
    const { WAKE_QUEUE: _queue, ...environment } = variables;
    const storeUrl = PLACEHOLDER_URLS[variables['DEDUP_STORE'] ?? ''];
    const subscription = subscriptions.find(({ pushTo }) => pushTo === name);
    for (const problem of checkFunction(
      kind,
      { ...environment, ...storeUrl },
      subscriptionTimingsOf(subscription),
    )) {
      const [keys = ['env']] = problem.variables
        .map((variable) => configPathOfVariable(config, name, variable))
        .filter((each) => each !== undefined);
      problems.push({ keys: ['functions', name, ...keys], text: `${name}: ${problem.text}` });
    }
  }
  return problems;
}

/**
 * Returns the config path, relative to a function, of the setting that defines `variable`. Returns undefined if the
 * file does not set it.
 */
function configPathOfVariable({ functions }: Config, name: string, variable: string): ConfigPath | undefined {
  if (functions[name]?.env[variable] !== undefined) return ['env', variable];
  return policySettings(functions[name] ?? {}).find((setting) => setting.variable === variable)?.keys;
}

function subscriptionTimingsOf(subscription: Subscription | undefined): object {
  if (subscription?.retry === undefined) return {};
  return {
    ackDeadlineMs: subscription.ackDeadlineSeconds * 1_000,
    messageRetentionMs: subscription.retentionSeconds * 1_000,
    minimumBackoffMs: subscription.retry.minimumBackoffSeconds * 1_000,
    maximumBackoffMs: subscription.retry.maximumBackoffSeconds * 1_000,
    maxDeliveryAttempts: subscription.deadLetter?.maxDeliveryAttempts,
  };
}
