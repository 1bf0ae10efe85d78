/** What a process may run, given the service that it is deployed as. */
import { toMilliseconds } from '../core/duration.ts';
import { ConfigError, optionError } from '../core/errors.ts';
import { type Check, flag, looseObjectOf, required, text } from '../core/options.ts';

/** Where a service receives its pushes, sweeps and wake-ups. */
export type EndpointSettings = Readonly<{
  name: string;
  /** Its origin is the audience of the tokens. */
  url: string;
  /** The account that sends the requests. */
  caller: string;
  /** The program's own server passes the requests to `app.fetch`. */
  mounted?: boolean;
  wakeQueue?: string;
}>;

/** The key `service` of PUBSUB_GUARANTEES. */
export type ServiceSettings = Partial<EndpointSettings> & Readonly<{ name: string; alwaysOn?: boolean }>;

export type Placement = Readonly<{
  /** Undefined if the process is not a service of the config file. */
  service: ServiceSettings | undefined;
  /** The service of each subscriber that a service lists. */
  runBy: ReadonlyMap<string, string>;
}>;

export const checkService: Check = looseObjectOf({
  name: required(text),
  alwaysOn: flag,
  url: (path, value) => {
    if (typeof value !== 'string' || !URL.canParse(value)) throw optionError(path, value, 'a URL');
  },
  caller: text,
  mounted: flag,
  wakeQueue: text,
});

/** Pub/Sub's longest ack deadline is 600 s, and a request needs time to wait and to respond. */
export const MAX_PUSHED_HANDLER_TIMEOUT = '570s';

/** Whether the process has CPU only while it handles a request, so that it can neither pull nor run timers. */
export const isBilledPerRequest = ({ service }: Placement): boolean =>
  service !== undefined && service.alwaysOn !== true;

export function endpointOf({ service }: Placement): EndpointSettings | undefined {
  if (service?.url === undefined || service.caller === undefined) return undefined;
  return { ...service, url: service.url, caller: service.caller };
}

const noCpuError = ({ service }: Placement, action: string, advice: string): ConfigError =>
  new ConfigError(
    'INVALID_OPTION',
    `The service "${service?.name}" cannot ${action}, because it has CPU only during requests. ${advice}`,
  );

/** Returns the name of the service that runs the subscriber, unless it is this process's service. */
export function otherServiceOf({ service, runBy }: Placement, subscriber: string): string | undefined {
  const owner = runBy.get(subscriber);
  return owner === service?.name ? undefined : owner;
}

/** Throws ConfigError if the subscriber gets no pushes, and this process has CPU only during requests. */
export function assertCanReceive(placement: Placement, subscriber: string): void {
  if (!isBilledPerRequest(placement) || placement.runBy.has(subscriber)) return;
  const advice = `Add "${subscriber}" to services.${placement.service?.name}.subscribers in pubsub-guarantees.yaml.`;
  throw noCpuError(placement, `pull the subscriber "${subscriber}"`, advice);
}

/** Throws ConfigError if a handler could outlast its push. */
export function assertFitsInPush(handlerTimeout = '60s'): void {
  if (toMilliseconds(handlerTimeout) <= toMilliseconds(MAX_PUSHED_HANDLER_TIMEOUT)) return;
  const expectedValue = `at most ${MAX_PUSHED_HANDLER_TIMEOUT} for a pushed subscriber, or a service with "alwaysOn: true"`;
  throw optionError('handlerTimeout', handlerTimeout, expectedValue);
}

/** Throws ConfigError if a job worker would get no CPU. */
export function assertCanRunJobs(placement: Placement, job: string): void {
  if (!isBilledPerRequest(placement)) return;
  throw noCpuError(placement, `run the job "${job}"`, 'Call app.job in a service with "alwaysOn: true".');
}

/** Throws ConfigError if nothing would publish a committed message after a failed publish. */
export function assertHasRelay(placement: Placement): void {
  if (!isBilledPerRequest(placement) || endpointOf(placement) !== undefined) return;
  const advice = `Set services.${placement.service?.name}.mount and pass that path's requests to app.fetch, so that it receives sweeps.`;
  throw noCpuError(placement, "retry the publishes of a transaction's messages", advice);
}
