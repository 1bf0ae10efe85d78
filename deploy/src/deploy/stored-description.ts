/**
 * Keeps guarantees.json in the deployment's Firestore database, so that `desk --config` works in a clone that never
 * deployed. The document's name follows from the config file.
 */
import { writeFileSync } from 'node:fs';
import { type Config, hasAlertRecipient, loadConfig } from '../config/index.ts';
import { shellWord } from '../../../shared/src/input/index.ts';
import {
  findDefaultCredentials,
  findTerraformCredentials,
  TERRAFORM_LOGIN_HINT,
} from './google/credentials.ts';
import { GoogleProject } from './google/google-project.ts';
import { print, shortPath } from './run-tool.ts';

type Document = Readonly<{ fields?: Readonly<{ json?: Readonly<{ stringValue?: string }> }> }>;

/** Returns the name of a document that `deploy` keeps about the deployment. */
export const deploymentDocument = (
  project: string,
  { database: { name, prefix } }: Config,
  id: string,
): string => `projects/${project}/databases/${name}/documents/${prefix}-deployment/${id}`;

const documentName = (google: GoogleProject, config: Config): string =>
  deploymentDocument(google.id, config, 'description');

/**
 * Writes the description to `file` and to Firestore, and returns the file to pass to `desk --config`. A failure in
 * Firestore is only a warning, because the deployment itself does not need the document.
 */
export async function storeDescription(
  google: GoogleProject,
  config: Config,
  description: string,
  file: string,
): Promise<string> {
  const alerts = config.alerts !== false && (hasAlertRecipient(config) || undefined);
  const text = alerts === undefined ? description : JSON.stringify({ ...JSON.parse(description), alerts });
  writeFileSync(file, text);
  const document: Document = { fields: { json: { stringValue: text } } };
  try {
    if (await google.forOptionalCalls().request('PATCH', 'firestore', documentName(google, config), document))
      return /\.ya?ml$/.test(config.path) ? config.path : file;
    throw new Error(`The database ${config.database.name} was not found.`);
  } catch (error) {
    print(
      `\nWarning: the description was not stored, so "desk --config ${shellWord(shortPath(config.path))}" finds none or an outdated one. Storing it needs roles/datastore.user. If you have that role, deploy again.\n${(error as Error).message}`,
    );
    return file;
  }
}

/** For a database that outlives its deployment. */
export async function deleteDescription(google: GoogleProject, config: Config): Promise<void> {
  await google
    .forOptionalCalls()
    .request('DELETE', 'firestore', documentName(google, config))
    .catch((error: unknown) => {
      print(`\nWarning: the stored description was not deleted.\n${(error as Error).message}`);
    });
}

/** Returns the text, the document's name, and the config file's values that the description must agree with. */
export async function readDescription({ file }: Readonly<{ file: string }>) {
  const config = loadConfig(file);
  const { project, database, topics } = config;
  if (project === undefined)
    throw new Error(
      `${file} does not set \`project\`, so it has no deployment. To use the running "dev", leave out --config.`,
    );
  if (findTerraformCredentials() === undefined)
    throw new Error(`No Google credentials were found. ${TERRAFORM_LOGIN_HINT}`);
  // Desk must not wait for minutes during an outage.
  const google = new GoogleProject(project, undefined, { retriesFor: () => 0 });
  const name = documentName(google, config);
  const text = (await google.get<Document>('firestore', name))?.fields?.json?.stringValue;
  if (text === undefined)
    throw new Error(
      `No description is stored at ${name}. Check that ${file} is the environment that you mean. If so, run "npx pubsub-guarantees deploy --config ${shellWord(file)}". If you deploy with your own Terraform or gcloud.sh, pass a guarantees.json instead: the output "desk" of the module stack, or what --describe prints.`,
    );
  if (findDefaultCredentials() === undefined)
    process.stderr.write(
      'warning: Desk cannot use an access token for your stores and queues. Outside Google Cloud, run "gcloud auth application-default login".\n',
    );
  return { text, name, project, database, topics };
}
