/** Reads and changes a Google project through gcloud. */
import { isToolkitVersion } from '../plan/app-engine.ts';
import { GoogleProject } from '../google/google-project.ts';
import { runTool } from '../run-tool.ts';

/**
 * Matches gcloud's error text for a missing resource or an unsupported region. The exit code does not help, because
 * gcloud exits with 1 for every error.
 */
const NOT_FOUND_PATTERN = /not[ _]found|not a valid location|does not contain an App Engine application/i;

export type AppVersion = Readonly<{ id: string; isOurs: boolean }>;

export class GcloudProject {
  /**
   * The environment for running gcloud and deploy/gcloud.sh. It sets gcloud's active project, which the script requires
   * to be the project that it deploys to.
   */
  readonly env: NodeJS.ProcessEnv;
  readonly id: string;
  #enabledApis: Promise<string> | undefined;

  constructor(id: string) {
    this.id = id;
    this.env = { ...process.env, CLOUDSDK_CORE_PROJECT: id, CLOUDSDK_CORE_DISABLE_PROMPTS: '1' };
  }

  async run(...args: readonly string[]): Promise<string> {
    return runTool('gcloud', [...args, `--project=${this.id}`], { env: this.env });
  }

  /** Returns a REST client with gcloud's credentials and endpoints. It keeps one token, so use it only briefly. */
  restClient(): GoogleProject {
    let token: Promise<string> | undefined;
    return new GoogleProject(this.id, {
      getToken: async () =>
        (await (token ??= runTool('gcloud', ['auth', 'print-access-token'], { env: this.env }))).trim(),
      customEndpoint: (api, version) => {
        const override = this.env[`CLOUDSDK_API_ENDPOINT_OVERRIDES_${api.toUpperCase()}`];
        return override ? new URL(`${version}/`, new URL(override).origin).href : undefined;
      },
    });
  }

  /** Like `run`, but returns an empty string if the resource does not exist. */
  async runIfPresent(...args: readonly string[]): Promise<string> {
    return this.run(...args).catch((error: unknown) => {
      if (error instanceof Error && NOT_FOUND_PATTERN.test(error.message)) return '';
      throw error;
    });
  }

  /** Runs a gcloud list command. Returns an empty list if the API is disabled, as it is in a new project. */
  async list<T>(api: string, ...command: readonly string[]): Promise<readonly T[]> {
    if (!(await this.#isEnabled(api))) return [];
    return JSON.parse(await this.run(...command, '--format=json')) as T[];
  }

  /**
   * Like `list`, but returns one row per resource with the values of `fields`, a comma-separated list of field names.
   * Returns no rows if the parent resource does not exist.
   */
  async rows(api: string, fields: string, ...command: readonly string[]): Promise<readonly string[][]> {
    if (!(await this.#isEnabled(api))) return [];
    const lines = (await this.runIfPresent(...command, `--format=value(${fields})`)).split('\n');
    return lines.filter((line) => line !== '').map((line) => line.split('\t'));
  }

  /** Like `rows`, but returns the last part of each resource's name. */
  async ids(api: string, ...command: readonly string[]): Promise<readonly string[]> {
    return (await this.rows(api, 'name.basename()', ...command)).flat();
  }

  async appVersions(service: string, selection: 'all' | 'serving'): Promise<readonly AppVersion[]> {
    const serviceFlag = `--service=${service}`;
    const filterFlags = selection === 'serving' ? ['--filter=traffic_split>0'] : [];
    const versions: AppVersion[] = [];
    for (const id of (
      await this.rows('appengine', 'id', 'app', 'versions', 'list', serviceFlag, ...filterFlags)
    ).flat()) {
      // Describes each version separately, because `gcloud app versions list` omits environment variables.
      const variables = await this.run(
        'app',
        'versions',
        'describe',
        id,
        serviceFlag,
        '--format=value(envVariables)',
      );
      const variableEntries = variables
        .split(';')
        .map((entry) => [entry.trim().split('=')[0] ?? '', ''] as const);
      versions.push({ id, isOurs: isToolkitVersion({ envVariables: Object.fromEntries(variableEntries) }) });
    }
    return versions;
  }

  async #isEnabled(api: string): Promise<boolean> {
    this.#enabledApis ??= this.run('services', 'list', '--enabled', '--format=value(config.name)');
    return (await this.#enabledApis).split(/\s+/).includes(`${api}.googleapis.com`);
  }
}

/** `command` has the arguments with which gcloud deletes the resource. */
export type DeletableResource = Readonly<{ title: string; command: readonly string[] }>;
