/** Calls Google's REST APIs, or their local fake, and records every host that the run uses. */
import { googleAuthLibrary } from 'google-gax';
import { findDefaultCredentials } from '../../../deploy/src/deploy/google/credentials.ts';

const { gaxios, GoogleAuth } = googleAuthLibrary;

/** Matches the endpoint variables of Terraform's provider, which also decide which servers `deploy` calls. */
const ENDPOINT_VARIABLE = /^GOOGLE_\w+_CUSTOM_ENDPOINT$/;
const EMULATOR_VARIABLE = /_EMULATOR_HOST$|^CLOUDSDK_API_ENDPOINT_OVERRIDES_/;
const STAND_IN_VARIABLE = 'GOOGLE_RESOURCE_MANAGER_CUSTOM_ENDPOINT';

type Call = Readonly<{ method: string; body?: string; quotaProject?: string }>;
type Failure = Readonly<{ message?: string; details?: readonly Readonly<{ reason?: string }>[] }>;

export class ApiError extends Error {
  readonly status: number;
  readonly reason: string | undefined;

  constructor(request: string, status: number, { message = '', details = [] }: Failure) {
    super(`${request} failed with status ${status}: ${message}`);
    this.status = status;
    this.reason = details.find(({ reason }) => reason !== undefined)?.reason;
  }
}

export class Google {
  /** The hosts of all APIs and servers that the run has used, without ports. */
  readonly hosts = new Set<string>();
  /**
   * The URL of the fake APIs, if Terraform's endpoint variables point to them. The run then sends its messages to the
   * local stack.
   */
  readonly standIn: URL | undefined;
  readonly #getToken: () => Promise<string | null | undefined>;

  /**
   * Throws unless the environment variables point all clients at Google Cloud, or all clients at loopback. It sends no
   * request.
   */
  constructor(project: string) {
    const { env } = process;
    const names = Object.keys(env).filter((name) => env[name] !== '');
    const endpoints = names.filter((name) => ENDPOINT_VARIABLE.test(name));
    if (endpoints.includes(STAND_IN_VARIABLE)) {
      const remote = [...endpoints, 'HTTPS_PROXY'].filter((name) => !isLoopback(env[name]));
      if (remote.length > 0) throw new Error(`A local run needs loopback URLs in ${remote.join(', ')}.`);
      if (findDefaultCredentials() !== undefined) {
        throw new Error('A local run must have no default credentials, or `deploy` would call Google.');
      }
      this.standIn = new URL(env[STAND_IN_VARIABLE] ?? '');
      this.#getToken = async () => env['GOOGLE_OAUTH_ACCESS_TOKEN'];
      return;
    }
    const redirects = [...endpoints, ...names.filter((name) => EMULATOR_VARIABLE.test(name))];
    if (redirects.length > 0) {
      throw new Error(`These variables redirect Google's clients. Unset them: ${redirects.join(', ')}.`);
    }
    if (findDefaultCredentials() === undefined) {
      throw new Error('No Google credentials were found. Run: gcloud auth application-default login');
    }
    // GoogleAuth renews the access token, which would otherwise expire during a run.
    const auth = new GoogleAuth({
      projectId: project,
      scopes: 'https://www.googleapis.com/auth/cloud-platform',
      clientOptions: { transporterOptions: { timeout: 30_000 } },
    });
    this.#getToken = async () =>
      auth.getAccessToken().catch((cause: Error) => {
        const advice = 'Run: gcloud auth application-default login';
        throw new Error(`Cannot use your Google credentials (${cause.message}). ${advice}`, { cause });
      });
  }

  get isCloud(): boolean {
    return this.hosts.size > 0 && [...this.hosts].every((host) => host.endsWith('.googleapis.com'));
  }

  /**
   * Like `fetch` for an `https://API.googleapis.com/` URL. As in gcloud, no quota project is sent unless `quotaProject`
   * is set.
   */
  async send(url: string, { method, body, quotaProject }: Call): Promise<Response> {
    const origin = this.standIn?.origin;
    const target = new URL(origin ? url.replace(/^https:\/\/(\w+)\.googleapis\.com/, `${origin}/$1`) : url);
    const headers = {
      authorization: `Bearer ${await this.#getToken()}`,
      ...(body !== undefined && { 'content-type': 'application/json' }),
      ...(quotaProject !== undefined && { 'x-goog-user-project': quotaProject }),
    };
    this.hosts.add(target.hostname);
    // Unlike fetch, gaxios uses HTTPS_PROXY, as Terraform does.
    const request = gaxios.request<string>({
      url: target,
      method,
      headers,
      ...(body !== undefined && { body }),
      responseType: 'text',
      timeout: 60_000,
      // A POST is not retried, because the retry could fail with "already exists" for the project that the first
      // attempt created.
      retryConfig: { retry: method === 'POST' ? 0 : 3 },
      validateStatus: (code) => code < 500 && code !== 429,
    });
    const { data, status } = await request.catch((error: googleAuthLibrary.gaxios.GaxiosError<string>) => {
      if (error.response === undefined) throw new Error(`Cannot reach ${target.host}: ${error.message}`);
      return error.response;
    });
    return new Response(data, { status });
  }

  /** `address` is the API's name and a path, such as `run/v2/projects/…`. Throws ApiError if the API rejects the call. */
  async call<T>(method: string, address: string, body?: object, quotaProject?: string): Promise<T> {
    const response = await this.send(`https://${address.replace('/', '.googleapis.com/')}`, {
      method,
      ...(body && { body: JSON.stringify(body) }),
      ...(quotaProject !== undefined && { quotaProject }),
    });
    const result = (await response.json().catch(() => ({}))) as T & { error?: Failure };
    if (response.ok) return result;
    throw new ApiError(`${method} ${address}`, response.status, result.error ?? {});
  }
}

const isLoopback = (url = ''): boolean => ['127.0.0.1', 'localhost'].includes(URL.parse(url)?.hostname ?? '');
