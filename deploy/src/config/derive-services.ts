/** Derives the settings of the user's services, as terraform/modules/stack does. */
import {
  commandWords,
  DEFAULT_PUSH_PATH,
  isPushedTo,
  PROXY_RULES,
} from '../../../shared/src/config/index.ts';
import type { Config, ServiceConfig, Variables } from './config.ts';
import { maxBytesInFlight } from './function-settings.ts';
import type { AppSettings, DerivedService } from './topology.ts';

export function deriveService(
  name: string,
  service: ServiceConfig,
  { config, project, wakeQueue }: Readonly<{ config: Config; project: string; wakeQueue: string }>,
): DerivedService {
  const { subscribers, mount, alwaysOn, command, dev, url } = service;
  const hasStreams = subscribers.some((subscriber) => config.subscribers[subscriber]?.inOrder);
  const endpoint = isPushedTo(service) && {
    path: mount ?? DEFAULT_PUSH_PATH,
    ...(mount !== undefined && { mounted: true as const }),
    ...(hasStreams && { wakeQueue }),
  };
  const variables = {
    GOOGLE_CLOUD_PROJECT: project,
    ...(endpoint && { MAX_BYTES_IN_FLIGHT: maxBytesInFlight(memoryBytes(service)) }),
    ...service.env,
    ...(url && { NODE_OPTIONS: proxyNodeOptions(service), MALLOC_MMAP_THRESHOLD_: '131072' }),
  };
  return {
    name,
    ...(command === undefined
      ? { proxy: describeProxy(service) }
      : { command: commandWords(command), ...(dev !== undefined && { devCommand: commandWords(dev) }) }),
    subscribers,
    alwaysOn,
    public: service.public,
    ...(endpoint && { endpoint }),
    variables: Object.fromEntries(
      Object.entries(variables).filter((entry): entry is [string, string] => typeof entry[1] === 'string'),
    ),
    secrets: secretsOf(service),
  };
}

/** Returns the ID of each Secret Manager secret, by variable. */
export const secretsOf = ({ env, url }: ServiceConfig): Variables =>
  Object.fromEntries(
    Object.entries({ ...env, ...(url && { PUSH_URL: url }) }).flatMap(([variable, value]) =>
      typeof value === 'string' ? [] : [[variable, value.secret]],
    ),
  );

export const describeProxy = ({
  dev,
  env: { HANDLER_TIMEOUT, ORDER_START },
}: ServiceConfig): NonNullable<DerivedService['proxy']> => ({
  ...(dev !== undefined && URL.canParse(dev) && { origin: new URL(dev).origin }),
  handlerTimeout: typeof HANDLER_TIMEOUT === 'string' ? HANDLER_TIMEOUT : PROXY_RULES.defaultTimeout,
  ...(typeof ORDER_START === 'string' && { orderStart: ORDER_START }),
});

/** The heap gets half of the memory. The user's options come last, so they win. */
function proxyNodeOptions(service: ServiceConfig): string | undefined {
  const { NODE_OPTIONS: own = '' } = service.env;
  const limits = `--max-semi-space-size=8 --max-old-space-size=${memoryBytes(service) / 2 ** 21}`;
  return typeof own === 'string' ? `${limits} ${own}`.trim() : undefined;
}

export const memoryBytes = ({ memory }: ServiceConfig): number =>
  Number.parseInt(memory, 10) * 2 ** (memory.endsWith('Gi') ? 30 : 20);

/** Returns a service's own `PUBSUB_GUARANTEES`. `caller` is the email address of the account that pushes to it. */
export function serviceSettings(
  app: AppSettings,
  { name, alwaysOn, endpoint }: DerivedService,
  { origin, caller }: Readonly<{ origin: string; caller: string }>,
): AppSettings {
  if (endpoint === undefined) return { ...app, service: { name, ...(alwaysOn && { alwaysOn }) } };
  const { path, ...options } = endpoint;
  return { ...app, service: { name, url: origin + path, caller, ...options } };
}
