/**
 * Collects the errors and warnings that the loader, the deploy script and the running code report for a config file.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { ConfigError, type Log, silent } from 'pubsub-guarantees';
import { guarantees } from 'pubsub-guarantees/app';
import type { ConfigFile } from 'pubsub-guarantees/internal/config';
import { withDefaults } from '../../../src/config/config.ts';
import {
  checkConfig,
  type Config,
  configWarnings,
  deriveTopology,
  loadConfig,
} from '../../../src/config/index.ts';
import { gcloudArguments } from '../../../src/deploy/gcloud/gcloud-arguments.ts';
import { checkStores } from '../../../src/deploy/stores.ts';
import { serve } from '../../../../functions/src/serve.ts';
import { SCRIPT } from '../gcloud-project/project.ts';
import type { Verdict } from './verdict.ts';

const SAGAS = fileURLToPath(new URL('../../../../examples/src/sagas/definitions.ts', import.meta.url));
/** Placeholders for variables that a deployment adds. They are never used, because no message is delivered. */
const WAKE = { WAKE_URL: 'https://127.0.0.1', WAKE_SERVICE_ACCOUNT: 'push@my-shop.iam.gserviceaccount.com' };

/**
 * Writes the config text to `path`, and returns the loader's errors and warnings. The same folder must contain the
 * module sagas.ts.
 */
export async function inLoader(text: string, path: string): Promise<Verdict> {
  writeFileSync(path, text);
  const withoutLine = (line: string): string => line.replace(/^.*?:\d+: (warning: )?/, '');
  try {
    const config = loadConfig(path);
    checkStores(config);
    await checkConfig(config);
    return {
      errors: [],
      warnings: configWarnings(config).map(withoutLine),
    };
  } catch (error) {
    const { message } = error as Error;
    if (!message.startsWith(path)) throw error;
    return { errors: message.split('\n').map(withoutLine), warnings: [] };
  }
}

/**
 * Builds a config without validating it, so that the deploy script and the running code can be tested with files that
 * the loader rejects.
 */
const unchecked = (text: string): Config => ({
  ...withDefaults(JSON.parse(text) as ConfigFile),
  path: 'pubsub-guarantees.yaml',
  locate: () => 'unchecked',
});

/** Only the loader checks these keys. */
const hasDeploymentKeys = (text: string): boolean =>
  /"(services|desk|deployment|topics|subscription)":/.test(text);

/**
 * Returns the deploy script's errors and warnings for a config file. Returns undefined if the file uses a feature that
 * the script has no option for, such as a subscriber.
 */
export async function inScript(text: string, env: NodeJS.ProcessEnv): Promise<Verdict | undefined> {
  if (hasDeploymentKeys(text)) return undefined;
  const config = unchecked(text);
  let options: readonly string[];
  try {
    options = gcloudArguments(config, 'build');
  } catch (error) {
    if ((error as Error).message.startsWith('unchecked')) return undefined;
    throw error;
  }
  const isPassed = (name: string, variable: string): boolean =>
    options.some((each) =>
      each.startsWith(variable === 'OUTBOX' ? `--outbox=${name}:` : `--env=${name}:${variable}=`),
    );
  for (const [name, { kind, env: variables, orderingKeys = false }] of Object.entries(config.functions)) {
    // --ordering-keys takes only a function's name, so an invalid value cannot reach the script.
    if (typeof orderingKeys !== 'boolean') return undefined;
    if (Object.keys(variables).some((variable) => !isPassed(name, variable))) return undefined;
    // Skip a saga with an outbox. The script's --outbox option also adds topics to a saga, which a config file cannot
    // express.
    if (kind === 'saga' && 'OUTBOX' in variables) return undefined;
  }
  // The script prints its first line only after all checks have passed. `head` then closes the pipe, which saves the
  // time of printing the remaining commands.
  const command = ['-c', 'bash "$@" | head -n 1', 'bash', SCRIPT, '--dry-run', ...options];
  const { stdout, stderr } = await promisify(execFile)('bash', command, { env });
  const isAccepted = stdout.startsWith('# Dry run');
  assert.ok(
    isAccepted || /^deploy\/gcloud\.sh: --/m.test(stderr),
    `The script crashed on ${text}\n${stderr}`,
  );
  const warnings = stderr.match(/(?<=^deploy\/gcloud\.sh: warning: ).*/gm) ?? [];
  return { errors: isAccepted ? [] : [stderr], warnings };
}

/**
 * Starts the file's functions and subscribers. `process.env` must have the addresses of a local stack. Returns undefined
 * if the file names a store, because this check starts no Postgres or Redis.
 */
export async function inRunningCode(text: string): Promise<Verdict | undefined> {
  if (text.includes('"store":') || hasDeploymentKeys(text)) return undefined;
  const { functions, subscribers, app } = deriveTopology(unchecked(text));
  const warnings: string[] = [];
  const warn: Log['warn'] = (message, fields) => {
    if (fields?.['event'] === 'config_warning') warnings.push(message);
  };
  try {
    for (const { kind, variables } of functions) {
      const deployed = {
        ...(kind === 'saga' && { SAGA_MODULE: SAGAS }),
        ...('WAKE_QUEUE' in variables && WAKE),
      };
      await serve({ ...process.env, ...variables, ...deployed }, kind, {
        write(line) {
          const { message, ...fields } = JSON.parse(line) as { message: string };
          warn(message, fields);
        },
        stopping: () => ({
          stop: new AbortController().signal,
          hasBegun: () => false,
          whenStopped() {},
          counted: (handler) => handler,
        }),
      });
    }
    for (const name of Object.keys(subscribers)) {
      process.env['PUBSUB_GUARANTEES'] = JSON.stringify(app);
      const program = guarantees({ log: { ...silent, warn }, closeTimeout: '0s' });
      try {
        program.subscribe(name, () => {});
      } finally {
        await program.close();
      }
    }
    return { errors: [], warnings };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { errors: [error.message], warnings };
  }
}
