/** A small REST client for the deployment's project, with the credentials and endpoints of Terraform or gcloud. */
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { gaxios } from 'google-auth-library';
import { findTerraformCredentials } from './credentials.ts';
import { type ErrorBody, GoogleError, retriesForCall, retriesForNewResource } from './google-errors.ts';
import { type RetryOptions, retryTransient } from './retry.ts';

/**
 * Maps each API to its version and to the NAME in `GOOGLE_NAME_CUSTOM_ENDPOINT`, the variable that overrides its
 * endpoint for the Terraform provider.
 */
const APIS = {
  appengine: ['APP_ENGINE', 'v1'],
  cloudbuild: ['CLOUD_BUILD', 'v1'],
  cloudfunctions: ['CLOUDFUNCTIONS2', 'v2'],
  cloudresourcemanager: ['RESOURCE_MANAGER', 'v1'],
  cloudscheduler: ['CLOUD_SCHEDULER', 'v1'],
  cloudtasks: ['CLOUD_TASKS', 'v2'],
  compute: ['COMPUTE', 'compute/v1'],
  firestore: ['FIRESTORE', 'v1'],
  iam: ['IAM', 'v1'],
  logging: ['LOGGING', 'v2'],
  // The provider's endpoint for Cloud Monitoring has no version.
  monitoring: ['MONITORING', ''],
  pubsub: ['PUBSUB', 'v1'],
  redis: ['REDIS', 'v1'],
  run: ['CLOUD_RUN_V2', 'v2'],
  secretmanager: ['SECRET_MANAGER', 'v1'],
  servicenetworking: ['SERVICE_NETWORKING', 'v1'],
  serviceusage: ['SERVICE_USAGE', 'v1'],
  // Only the beta version creates service agents. Its method for enabling APIs is deprecated.
  serviceusage_beta: ['SERVICE_USAGE', 'v1beta1'],
  sqladmin: ['SQL', 'sql/v1beta4'],
} as const;

export type Api = keyof typeof APIS;
type Absence = 'missing' | 'disabled';
type ApiResource = Readonly<Record<string, unknown>>;
type Operation = Readonly<{ name?: string; done?: boolean; status?: string; error?: ErrorBody }>;
type HttpMethod = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';

const POLL_INTERVAL_MS = 2000;
/** Two hours. By default, Cloud Build allows one hour in its queue and one hour for the build. */
const MAX_POLLS = 3600;
/** The work continues while a poll fails, so any error is retried for 30 seconds. */
const retriesForPoll = (error: Error): number => Math.max(3, retriesForNewResource(error));

type Connection = Readonly<{
  getToken: (() => Promise<string>) | undefined;
  /** Returns the URL that replaces `https://API.googleapis.com/VERSION/`, if the user has set one. */
  customEndpoint(api: Api, version: string): string | undefined;
}>;

const terraformConnection = (): Connection => ({
  getToken: findTerraformCredentials(),
  // The provider's endpoint may name another version of the API.
  customEndpoint: (api, version) =>
    process.env[`GOOGLE_${APIS[api][0]}_CUSTOM_ENDPOINT`]?.replace(/\/v1\/$/, `/${basename(version)}/`),
});

const serviceOf = (api: Api): string => api.replace('_beta', '');

const defaultEndpoint = (api: Api): string =>
  new URL(`${APIS[api][1]}/`, `https://${serviceOf(api)}.googleapis.com`).href;

export class GoogleProject {
  readonly id: string;
  readonly #connection: Connection;
  readonly #retryOptions: RetryOptions;
  readonly #disabledApis = new Map<Api, GoogleError>();
  #hasConnected = false;
  #timeoutMs = 30_000;

  constructor(id: string, connection: Connection = terraformConnection(), retryOptions: RetryOptions = {}) {
    this.id = id;
    this.#connection = connection;
    this.#retryOptions = retryOptions;
  }

  /** Returns a client that waits or retries for only 15 seconds, for calls whose failure does not stop the command. */
  forOptionalCalls(): GoogleProject {
    const retriesFor = (error: Error): number =>
      error instanceof GoogleError && error.isTimeout ? 0 : Math.min(retriesForCall(error), 2);
    const client = new GoogleProject(this.id, this.#connection, { retriesFor, ...this.#retryOptions });
    client.#timeoutMs = 15_000;
    return client;
  }

  async retry<T>(call: () => Promise<T>, retriesFor?: RetryOptions['retriesFor']): Promise<T> {
    return retryTransient(call, { ...(retriesFor && { retriesFor }), ...this.#retryOptions });
  }

  /** Returns advice if a read found `api` disabled in another project, such as the project of a CI account. */
  async explainDisabled(api: Api): Promise<string | undefined> {
    const error = this.#disabledApis.get(api);
    const consumer = basename(error?.disabled?.metadata?.consumer ?? this.id);
    if (consumer === this.id) return undefined;
    const project = await this.get('cloudresourcemanager', `projects/${this.id}`).catch(() => undefined);
    if (consumer === project?.['projectNumber']) return undefined;
    return `an API is disabled in the project ${consumer}. Run: gcloud services enable ${api}.googleapis.com --project=${consumer}\n${error?.message.split('\n')[0]}`;
  }

  /** Like `get`, but tells a missing resource from a disabled API, which may hide an existing resource. */
  async find<T = ApiResource>(api: Api, path: string): Promise<T | Absence> {
    return (await this.#call('GET', api, path)) as T | Absence;
  }

  /** Returns undefined if the resource does not exist or its API is disabled, as in a new project. */
  async get<T = ApiResource>(api: Api, path: string): Promise<T | undefined> {
    return (await this.request('GET', api, path)) as T | undefined;
  }

  /** Reads `field` of every page. Returns undefined like `get`. */
  async list<T>(api: Api, path: string, field: string): Promise<readonly T[] | undefined> {
    const items: T[] = [];
    let query = '';
    do {
      const page = await this.get(api, `${path}${query}`);
      if (page === undefined) return undefined;
      items.push(...((page[field] ?? []) as readonly T[]));
      const token = (page['nextPageToken'] ?? '') as string;
      query = token && `${path.includes('?') ? '&' : '?'}pageToken=${encodeURIComponent(token)}`;
    } while (query !== '');
    return items;
  }

  /**
   * Changes a resource and waits for the operation, if there is one. Does nothing if the resource does not exist.
   * `isDone` checks the result directly if the operation cannot be read.
   */
  async change(
    method: Exclude<HttpMethod, 'GET'>,
    api: Api,
    path: string,
    body?: object,
    isDone?: () => Promise<boolean>,
  ): Promise<void> {
    let operation: Operation | undefined = await this.request(method, api, path, body);
    const running = this.#pathIfRunning(api, operation);
    if (running)
      operation = await this.waitFor<Operation>(
        api,
        running,
        (each) => !this.#pathIfRunning(api, each),
        async () => ((await isDone?.()) ? {} : undefined),
      );
    if (operation?.error === undefined) return;
    throw new Error(`Cannot change ${path}: ${operation.error.message ?? JSON.stringify(operation.error)}`);
  }

  /** Polls a new resource until it is visible and finished. `fallback` can replace the result of a failed poll. */
  async waitFor<T>(
    api: Api,
    path: string,
    isFinished: (resource: T) => boolean = () => true,
    fallback?: () => Promise<T | undefined>,
  ): Promise<T> {
    const poll = async (): Promise<unknown> =>
      this.send('GET', api, path).catch(
        async (error: Error) => (await fallback?.()) ?? Promise.reject(error),
      );
    for (let polls = 0; polls < MAX_POLLS; polls++) {
      const resource = (await this.retry(poll, retriesForPoll)) as T;
      if (isFinished(resource)) return resource;
      await (this.#retryOptions.sleep ?? sleep)(POLL_INTERVAL_MS);
    }
    throw new Error(`${path} has not finished after two hours.`);
  }

  #pathIfRunning(api: Api, { name, done, status }: Operation = {}): string | undefined {
    if (name === undefined) return undefined;
    // Cloud SQL's operations have a short name and a status.
    if (api === 'sqladmin') return status === 'DONE' ? undefined : `projects/${this.id}/operations/${name}`;
    return /(^|\/)operations\//.test(name) && done !== true ? name : undefined;
  }

  /** The call must be safe to repeat. Returns undefined if the resource does not exist, or if a read finds its API disabled. */
  async request(method: HttpMethod, api: Api, path: string, data?: object): Promise<ApiResource | undefined> {
    const result = await this.#call(method, api, path, data);
    return typeof result === 'string' ? undefined : result;
  }

  /** Like `fetch` for the URL of a Google API, but with this client's credentials and endpoints. */
  async fetch(
    url: string,
    { method = 'GET', body, signal, ...request }: RequestInit,
    api: Api = new URL(url).hostname.replace('.googleapis.com', '') as Api,
  ): Promise<Response> {
    const endpoint = this.#connection.customEndpoint(api, APIS[api][1]) ?? defaultEndpoint(api);
    const headers = new Headers(request.headers);
    headers.set('authorization', `Bearer ${await this.#connection.getToken?.()}`);
    if (body) headers.set('content-type', 'application/json');
    // Unlike fetch, gaxios uses HTTPS_PROXY, as Terraform does.
    const { data, status, statusText } = await gaxios
      .request<string>({
        url: url.replace(defaultEndpoint(api), endpoint),
        method,
        headers,
        ...(body && { body }),
        ...(signal && { signal }),
        responseType: 'text',
        timeout: this.#timeoutMs,
        validateStatus: () => true,
      })
      .catch((error: unknown) => {
        const { code, message } = error as NodeJS.ErrnoException;
        const failure = new GoogleError(`Cannot reach ${new URL(endpoint).host}: ${message}`, api, 0);
        failure.isTimeout = /timed?out|abort/i.test(`${code} ${message}`);
        // Waiting does not help a machine that is offline from the start or has the wrong proxy.
        failure.isTransient =
          this.#hasConnected || failure.isTimeout || `${code} ${message}`.includes('ECONNRESET');
        throw failure;
      });
    this.#hasConnected = true;
    return new Response(data || null, { status, statusText });
  }

  async #call(method: HttpMethod, api: Api, path: string, data?: object): Promise<ApiResource | Absence> {
    const toAbsence = (error: unknown): Absence => {
      if (!(error instanceof GoogleError)) throw error;
      // App Engine also returns 404 while its service agent is not ready.
      if (error.status === 404 && !(api === 'appengine' && error.isTransient)) return 'missing';
      if (error.disabled === undefined || method !== 'GET') throw error;
      this.#disabledApis.set(api, error);
      return 'disabled';
    };
    return this.retry(async () => this.send(method, api, path, data).catch(toAbsence), retriesForCall);
  }

  /** Makes a single attempt, and throws a GoogleError for any status but 200. */
  async send(method: HttpMethod, api: Api, path: string, data?: object): Promise<ApiResource> {
    const request = { method, ...(data && { body: JSON.stringify(data) }) };
    const response = await this.fetch(`${defaultEndpoint(api)}${path}`, request, api);
    const body = ((await response.json().catch(() => null)) ?? {}) as ApiResource;
    if (response.status === 200) return body;
    const error = (body['error'] ?? {}) as ErrorBody;
    const adviceByStatus: Readonly<Record<number, string>> = {
      401: 'Renew your credentials: gcloud auth application-default login',
      403: 'Check the project ID and your roles on the project.',
    };
    const verb =
      method === 'GET' || /:(testIamPermissions|getIamPolicy|runQuery|listCollectionIds)$/.test(path)
        ? 'read'
        : 'change';
    const text = `Cannot ${verb} ${path}: ${error.message ?? response.statusText}\n${adviceByStatus[response.status] ?? 'Try again.'}`;
    throw new GoogleError(text, serviceOf(api), response.status, error);
  }
}
