/** Runs the doctor after a deployment, with the credentials that it can use. */
import { shellWord } from '../../../shared/src/input/index.ts';
import { findImpersonatedAccount, hasDefaultCredentials } from './google/credentials.ts';
import type { GoogleProject } from './google/google-project.ts';
import { print, shortPath } from './run-tool.ts';

/** Checks a guarantees.json and resolves to an exit code. The library's `DeployDoctorOptions` explains the options. */
export type Doctor = (
  descriptionFile: string,
  options: Readonly<{
    fetch?: GoogleProject['fetch'];
    skipsStores: boolean;
    mayLackTables: boolean;
    config: string;
  }>,
) => Promise<number>;

/** `configFile` is the file that the suggested `desk` commands pass to `--config`. */
export async function runDoctor(
  doctor: Doctor,
  descriptionFile: string,
  google: GoogleProject,
  mayLackTables: boolean,
  configFile: string = descriptionFile,
): Promise<number> {
  const skipsStores = !(await hasDefaultCredentials());
  const credentials = (skipsStores || findImpersonatedAccount() !== undefined) && {
    fetch: google.fetch.bind(google),
  };
  const config = shortPath(configFile);
  const command = `npx pubsub-guarantees desk doctor --config ${shellWord(config)}`;
  print(`\nDeployed. Checking the result with: ${command}`);
  if (skipsStores)
    print(
      'The doctor skips your stores, because application default credentials are missing or expired. Outside Google Cloud, the desk commands need them too: run "gcloud auth application-default login".',
    );
  return doctor(descriptionFile, { ...credentials, skipsStores, mayLackTables, config }).catch(
    (error: unknown) => {
      print(`The doctor could not run: ${error instanceof Error ? error.message : String(error)}`);
      return 1;
    },
  );
}
