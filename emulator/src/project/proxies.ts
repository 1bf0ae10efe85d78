import { withOnlyProxies } from '../commands/dev/services.ts';
import type { Config } from '../../../deploy/src/config/index.ts';
import { millisecondsOf, PROXY_RULES } from '../../../shared/src/config/index.ts';

const MAX_SECONDS = PROXY_RULES.maxTimeoutSeconds.pushed;

/** Drops `alwaysOn`, because `idle` and `advance` can see pushes and tasks, but not another process's timers. */
export function withPushedProxies(config: Config): Config {
  const services = Object.entries(withOnlyProxies(config).services).map(([name, service]) => {
    const isTooLong = millisecondsOf(service.env['HANDLER_TIMEOUT']) > MAX_SECONDS * 1_000;
    const env = { ...service.env, ...(isTooLong && { HANDLER_TIMEOUT: `${MAX_SECONDS}s` }) };
    return [name, { ...service, alwaysOn: false, env }] as const;
  });
  return { ...config, services: Object.fromEntries(services) };
}
