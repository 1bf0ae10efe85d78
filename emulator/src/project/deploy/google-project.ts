/** Reads the Google project to find the mistakes that Terraform would only report halfway through an apply. */
import { gaxios } from 'google-auth-library';
import type { Target } from './deployer.ts';
import { nameOf, type Plan, type ResourceChange } from './plan.ts';

/** By the name that Terraform's provider uses in GOOGLE_NAME_CUSTOM_ENDPOINT. */
const ENDPOINTS = {
  RESOURCE_MANAGER: 'https://cloudresourcemanager.googleapis.com/v1/',
  APP_ENGINE: 'https://appengine.googleapis.com/v1/',
  PUBSUB: 'https://pubsub.googleapis.com/v1/',
  FIRESTORE: 'https://firestore.googleapis.com/v1/',
} as const;

type Api = keyof typeof ENDPOINTS;
type Resource = Readonly<Record<string, unknown>>;
type Failure = Readonly<{ message?: string; details?: readonly Readonly<{ reason?: string }>[] }>;

export class GoogleProject {
  readonly #config: Target['config'];
  readonly #token: string;

  constructor(config: Target['config'], token: string) {
    this.#config = config;
    this.#token = token;
  }

  async readNumber(): Promise<string> {
    const { project } = this.#config;
    const number = (await this.#get('RESOURCE_MANAGER', `projects/${project}`))?.['projectNumber'];
    if (typeof number === 'string') return number;
    throw new Error(
      `${this.#config.locate(['project'])}: cannot find the project "${project}". Check its ID, and run: gcloud services enable cloudresourcemanager.googleapis.com`,
    );
  }

  /** Throws if the plan needs an App Engine app that the project does not have. */
  async checkAppEngine(plan: Plan): Promise<void> {
    if (created(plan, 'google_app_engine_standard_app_version').length === 0) return;
    const { project, region, republisher } = this.#config;
    const reject = (problem: string) => new Error(`${this.#config.locate(['republisher'])}: ${problem}`);
    const useCloudRun = 'set `republisher: { image: … }` to use Cloud Run';
    const app = await this.#get('APP_ENGINE', `apps/${project}`);
    if (created(plan, 'google_app_engine_application').length > 0) {
      if (app === undefined) return;
      throw reject(`${project} already has an App Engine app. Remove \`createApp\`.`);
    }
    if (app === undefined) {
      throw reject(
        `delayed messages need an App Engine app, but ${project} has none or appengine.googleapis.com is disabled. Set \`republisher: { createApp: true }\` (the app and its region are permanent), or ${useCloudRun}.`,
      );
    }
    // App Engine names two regions without their number.
    const location = String(app['locationId']).replace(/^(europe-west|us-central)$/, '$&1');
    if (location !== region) {
      throw reject(`the App Engine app is in ${location}. Set \`region: ${location}\`, or ${useCloudRun}.`);
    }
    if (republisher.service === 'default') return;
    if ((await this.#get('APP_ENGINE', `apps/${project}/services/default`)) === undefined) {
      throw reject(
        'the first App Engine service must be "default". Set `republisher: { service: default }`.',
      );
    }
  }

  /** Throws if the plan creates something that already exists, which is how a lost state shows. */
  async checkConflicts(plan: Plan, state: string): Promise<void> {
    const existing = async (type: string, api: Api, collection: string) => {
      const paths = created(plan, type).map((each) => `${collection}/${encodeURIComponent(nameOf(each))}`);
      const found = await Promise.all(
        paths.map(async (path) => this.#get(api, `projects/${this.#config.project}/${path}`)),
      );
      return paths.filter((_, index) => found[index] !== undefined);
    };
    const conflicts = await Promise.all([
      existing('google_pubsub_subscription', 'PUBSUB', 'subscriptions'),
      existing('google_pubsub_topic', 'PUBSUB', 'topics'),
      existing('google_firestore_database', 'FIRESTORE', 'databases'),
    ]);
    if (conflicts.flat().length === 0) return;
    throw new Error(
      [
        `These resources exist in ${this.#config.project} but not in the Terraform state, so nothing was deployed:`,
        ...conflicts.flat().map((path) => `  ${path}`),
        `If you deployed them with this command, the state (${state}) is lost or out of date. Restore it, and do not delete them: they may hold messages.`,
        'If you deployed them with gcloud, add --with gcloud.',
        'Otherwise, mark a topic or the database with `existing: true`, and give a function or subscriber another name.',
      ].join('\n'),
    );
  }

  /** Returns undefined if the resource does not exist or its API is disabled, as in a new project. */
  async #get(api: Api, path: string): Promise<Resource | undefined> {
    const url = `${process.env[`GOOGLE_${api}_CUSTOM_ENDPOINT`] ?? ENDPOINTS[api]}${path}`;
    // Unlike fetch, gaxios uses HTTPS_PROXY, as Terraform does.
    const response = await gaxios
      .request<Resource | null>({
        url,
        headers: { authorization: `Bearer ${this.#token}` },
        timeout: 30_000,
        validateStatus: () => true,
      })
      .catch((error: unknown) => {
        throw new Error(`Cannot reach ${new URL(url).host}: ${(error as Error).message}`);
      });
    const body = response.data ?? {};
    if (response.status === 200) return body;
    const { message = response.statusText, details = [] } = (body['error'] ?? {}) as Failure;
    if (response.status === 404 || details.some(({ reason }) => reason === 'SERVICE_DISABLED'))
      return undefined;
    const advice: Readonly<Record<number, string>> = {
      401: 'Renew your credentials: gcloud auth application-default login',
      403: 'Check the project ID and your roles on the project.',
    };
    throw new Error(`Cannot read ${path}: ${message}\n${advice[response.status] ?? 'Try again.'}`);
  }
}

const created = (plan: Plan, type: string): readonly ResourceChange[] =>
  (plan.resource_changes ?? []).filter(
    (each) => each.type === type && each.change.actions.join() === 'create',
  );
