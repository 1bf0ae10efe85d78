/** The interface between the `deploy` command and its two backends, Terraform and gcloud. */
import type { Config } from '../config/index.ts';
import type { MessageLossRisk } from './losses.ts';
import type { MountedSecrets } from './stores.ts';

export type DeployTarget = Readonly<{
  config: Config & Readonly<{ project: string; region: string }>;
  /** A folder for working files. Git ignores it, and users may delete it. */
  folder: string;
  /** If true, the plan assumes an empty project and makes no call to Google. Such a plan is never applied. */
  offline: boolean;
  /** If true, the plan is only shown, so no file of the user may change. */
  dryRun?: boolean;
  /** The subscribers that take over an existing subscription. */
  adopters?: readonly string[];
  /** The entries of `subscriptions` that `--adopt` names. */
  adoptedSubscriptions?: readonly string[];
  /** Builds every image, even if its source is unchanged. */
  rebuild?: boolean;
  /** Writes the zips, the Terraform modules and the script, and returns their paths. */
  writePackages: () => Promise<Readonly<{ folder: string; modules: string; script: string }>>;
}>;

export type DeployResult = Readonly<{
  /** The variables for the user's own code. */
  environment: Readonly<Record<string, string>>;
  secrets: MountedSecrets;
  /** Null if the file needs no account for the user's own code. */
  serviceAccount?: string | null;
  /** The `services` output of the `stack` module. */
  services?: Readonly<Record<string, Readonly<{ url: string | null; service_account: string }>>>;
  /** By service, the revision that served before this deployment. */
  previousRevisions?: Readonly<Record<string, string>>;
  deskUrl?: string | null;
  /** The text of guarantees.json. */
  description: string;
}>;

export type DeployProposal = Readonly<{
  /** The plan as lines of text. Empty if nothing changes. */
  summary: readonly string[];
  losses: readonly MessageLossRisk[];
  /** The functions whose replacement an earlier run has left unfinished. `--retire` may still name them. */
  interrupted?: readonly string[];
  /** The file with the tool's complete plan. */
  details: string;
  /** Warnings and the expected time, for the user to read before confirming. */
  notes?: readonly string[];
  /** For a dry run. Throws if the checks at the start of `apply` would fail, and changes nothing. */
  check?(): Promise<void>;
  /** Deploys the planned changes. Call it only if the user has accepted every risk in `losses`. */
  apply(): Promise<DeployResult>;
}>;

/** The effect of `--destroy`. It names only resources that exist. */
export type RemovalProposal = Readonly<{
  /** The subscriptions that are deleted. */
  subscriptions: readonly string[];
  /** The topics that are deleted, each with the subscriptions on it that the deployment does not own. */
  topics: readonly Readonly<{ name: string; detached: readonly string[] }>[];
  /** The queues that are emptied. They are kept, because Cloud Tasks blocks a deleted name for days. */
  queues: readonly string[];
  /** The database, if it is deleted. */
  database: string | undefined;
  /** The Postgres and Redis instances that are deleted, each with a description of its data. */
  instances?: readonly string[];
  /** The deleted resources that hold no data, such as "function ledger". */
  others: readonly string[];
  /** Descriptions of all other resources that are not deleted, each with the reason (see `RETAINED_DESCRIPTIONS`). */
  kept: readonly string[];
  /** The effects on the user's own resources. */
  warnings?: readonly string[];
  /** Call this only after the user has typed the project ID. It can be repeated after an interruption. */
  apply(): Promise<void>;
}>;

export type Deployer = Readonly<{
  /**
   * Checks for credentials in environment variables and files only. Google's auth library would also probe the metadata
   * server.
   */
  hasCredentials(): boolean;
  /** Tells the user how to provide credentials. */
  login: string;
  /** Throws if the tool cannot deploy this config. */
  check?(config: Config): void;
  /** Plans a deployment. It changes nothing outside `target.folder`. */
  propose(target: DeployTarget): Promise<DeployProposal>;
  /**
   * Plans the removal of a deployment, or returns undefined if nothing is deployed. It changes nothing outside
   * `target.folder`.
   */
  proposeRemoval(target: DeployTarget): Promise<RemovalProposal | undefined>;
}>;
