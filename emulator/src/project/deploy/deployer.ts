/** The interface between `deploy` and the two tools that it can use. */
import type { Config } from '../../config/index.ts';
import type { Loss } from './losses.ts';

export type Target = Readonly<{
  config: Config & Readonly<{ project: string; region: string }>;
  /** A folder for working files. Git ignores it, and users may delete it. */
  folder: string;
  /** Plans for an empty project, without any call to Google. Such a plan is never applied. */
  offline: boolean;
  /** Writes the zips, the Terraform modules and the script, and returns their places. */
  writePackages: () => Promise<Readonly<{ folder: string; modules: string; script: string }>>;
}>;

export type Deployed = Readonly<{
  /** The variables for the user's own code. */
  environment: Readonly<Record<string, string>>;
  serviceAccount?: string;
  /** The text of guarantees.json. */
  description: string;
}>;

export type Proposal = Readonly<{
  /** The plan as lines of text. Empty if nothing changes. */
  summary: readonly string[];
  losses: readonly Loss[];
  /** The file with the tool's complete plan. */
  details: string;
  /** Call this only if the user has accepted every loss. */
  apply(): Promise<Deployed>;
}>;

export type Deployer = Readonly<{
  /** Reads only variables and files. Google's own lookup would also probe the metadata server. */
  hasCredentials(): boolean;
  /** Tells the user how to provide credentials. */
  login: string;
  /** Throws if the tool cannot deploy this config. */
  check?(config: Config): void;
  /** Changes nothing outside `target.folder`. */
  propose(target: Target): Promise<Proposal>;
}>;
