/**
 * Reads the latest version of each secret that a program mounts. An instance reads a secret only when it starts, so the
 * modules put these versions into the program's settings, and a rotation starts a new revision.
 */
import { basename } from 'node:path';
import { type Config, qualifyName } from '../../config/index.ts';
import { DECLARABLE_STORES, type DeclarableStore } from '../../../../shared/src/config/index.ts';
import type { GoogleProject } from '../google/google-project.ts';
import type { StateResource } from '../plan/terraform-state.ts';

type Program = Readonly<{
  name: string;
  stores: readonly DeclarableStore[];
  ownSecrets?: readonly string[];
  /** The versions of the last deployment. */
  current: string | undefined;
}>;

type ServiceConfig = Readonly<{ environment_variables?: Readonly<Record<string, string>> | null }>;

/** Desk's key in the variable `rollout`. No function or service can have this name. */
const DESK_KEY = '_desk';

export class SecretVersions {
  readonly #google: GoogleProject;
  readonly #config: Config;
  readonly #notes: Set<string>;
  readonly #lastRead = new Map<string, string | undefined>();

  constructor(google: GoogleProject, config: Config, notes: Set<string>) {
    this.#google = google;
    this.#config = config;
    this.#notes = notes;
  }

  async readForService(
    name: string,
    ownSecrets: readonly string[],
    current?: string,
  ): Promise<string | undefined> {
    const usesRedis = Object.values(this.#config.subscribers).some(({ store }) => store === 'redis');
    const stores = DECLARABLE_STORES.filter((store) => store !== 'redis' || usesRedis);
    return this.#read({ name, stores, ownSecrets, current });
  }

  /** Returns the entries of the functions and Desk in the variable `rollout`. */
  async readFunctionEntries(
    state: readonly StateResource[],
  ): Promise<readonly (readonly [string, object])[]> {
    const functions = state.filter(({ type }) => type === 'google_cloudfunctions2_function');
    const programs = Object.entries(this.#config.functions).map(([name, { store }]) => ({
      key: name,
      name,
      stores: DECLARABLE_STORES.filter((each) => each === store),
      current: deployedVersions(functions.find(({ attributes }) => attributes['name'] === name)),
    }));
    if (this.#config.desk) {
      const current = deployedVersions(functions.find(({ block }) => block.endsWith('.worker')));
      programs.push({ key: DESK_KEY, name: 'Desk', stores: [...DECLARABLE_STORES], current });
    }
    return Promise.all(
      programs.map(async (program) => [program.key, { secret_versions: await this.#read(program) }] as const),
    );
  }

  /** Reads only metadata, so no secret value reaches the Terraform state. */
  async #read({ name, stores, ownSecrets = [], current }: Program): Promise<string | undefined> {
    const existing = [...ownSecrets, ...stores.flatMap((store) => this.#config.stores[store]?.secret ?? [])];
    const created = stores.flatMap((store) => createdSecrets(this.#config, store));
    const google = this.#google.forOptionalCalls();
    const lookups = [...new Set([...existing, ...created])].toSorted().map(async (secret) => {
      const path = `projects/${google.id}/secrets/${secret}/versions/latest`;
      const version = basename((await google.get<{ name: string }>('secretmanager', path))?.name ?? '');
      // The first deployment adds version 1 after its plan, which the next plan must not take for a rotation.
      return created.includes(secret) && Number(version) <= 1 ? [] : [`${secret}:${version}`];
    });
    try {
      const versions = (await Promise.all(lookups)).flat().join(',') || undefined;
      if (current && versions && current !== versions)
        this.#notes.add(`${name} gets a new revision for the secret versions ${versions}.`);
      this.#lastRead.set(name, versions);
      return versions;
    } catch (error) {
      this.#notes.add(`Warning: a rotated secret of ${name} would go unnoticed. ${(error as Error).message}`);
      // A later plan of this run keeps a rotation that the user has approved.
      return this.#lastRead.get(name) ?? current;
    }
  }
}

/** Returns the IDs of the secrets that the stack module creates with a store. */
function createdSecrets(config: Config, store: DeclarableStore): readonly string[] {
  const prefix = qualifyName('guarantees', config);
  return config.stores[store]?.create ? ['ca', 'url'].map((content) => `${prefix}-${store}-${content}`) : [];
}

const deployedVersions = (deployed?: StateResource): string | undefined =>
  (deployed?.attributes['service_config'] as readonly ServiceConfig[] | undefined)?.[0]
    ?.environment_variables?.['GUARANTEES_SECRET_VERSIONS'];
