/**
 * Copies a function's defaults into the variables of the modules `guarantee` and `policy`, for those who call them
 * directly. Terraform accepts only a literal as a default, so the values are replaced in the hand-written file.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ENV_KEYS } from 'pubsub-guarantees/internal/config';
import { resolveInstances, resolveLimits } from '../../../src/config/resolve-function.ts';
import { TERRAFORM_FOLDER } from '../terraform.ts';
import { toHcl } from './hcl.ts';

/** By variable, its default or the defaults of its attributes. */
type Defaults = Readonly<Record<string, string | boolean | object>>;

const defaultOf = (name: keyof typeof ENV_KEYS): string => String(Reflect.get(ENV_KEYS[name], 'default'));

// The default retention depends on the kind, so `policyModule` generates it.
const { message_retention_seconds: _retention, ...limits } = resolveLimits({ kind: 'dedup', env: {} });
const POLICY_DEFAULTS: Defaults = { limits, service: resolveInstances({}) };
const GUARANTEE_DEFAULTS: Defaults = {
  ...POLICY_DEFAULTS,
  delay: { ledger: defaultOf('DELAY_LEDGER'), payloads: defaultOf('DELAY_PAYLOADS') === 'on' },
  log_level: defaultOf('LOG_LEVEL'),
  check_windows: defaultOf('CHECK_WINDOWS') !== 'off',
  windows: { enforce: defaultOf('CHECK_WINDOWS') === 'enforce' },
};

export const policyVariablesFile = (): string => replaceDefaults('policy', POLICY_DEFAULTS);
export const guaranteeVariablesFile = (): string => replaceDefaults('guarantee', GUARANTEE_DEFAULTS);

function replaceDefaults(module: string, defaults: Defaults): string {
  let text = readFileSync(join(TERRAFORM_FOLDER, 'modules', module, 'variables.tf'), 'utf8');
  for (const [variable, value] of Object.entries(defaults)) {
    const prefixes: [string, unknown][] =
      typeof value === 'object'
        ? Object.entries(value).map(([name, each]) => [`    ${name} += optional\\(\\w+, `, each])
        : [['  default += ', value]];
    for (const [prefix, literal] of prefixes) {
      // Only indented and empty lines may come between, so the match stays inside the variable's block.
      const pattern = new RegExp(`^(variable "${variable}" \\{\\n(?:(?: .*)?\\n)*?${prefix})[^)\\n]+`, 'm');
      if (!pattern.test(text)) throw new Error(`${variable} of the module ${module} has no line ${prefix}`);
      text = text.replace(pattern, (_, start: string) => start + toHcl(literal));
    }
  }
  return text;
}
