/** Finds the other deployments that keep their records in the database that `--destroy` would delete. */
import type { DeployTarget } from './deployer.ts';
import type { GoogleProject } from './google/google-project.ts';
import type { MessageLossRisk } from './losses.ts';
import { print } from './run-tool.ts';

type Page = Readonly<{ collectionIds?: readonly string[]; nextPageToken?: string }>;
type Description = Readonly<{ fields?: Readonly<{ json?: object }> }>;

export async function findDatabaseSharers(
  google: GoogleProject,
  config: DeployTarget['config'],
  database: string,
): Promise<readonly MessageLossRisk[]> {
  const documents = `projects/${google.id}/databases/${database}/documents`;
  // A database that cannot be read, as after an interrupted removal, must not block the removal.
  const prefixes = await listPrefixes(google.forOptionalCalls(), documents).catch((error: Error) => {
    print(`\nWarning: check yourself that no other deployment uses the database. ${error.message}`);
    return [];
  });
  return prefixes
    .filter((prefix) => prefix !== config.database.prefix)
    .map((prefix) => ({
      name: 'stores/firestore',
      option: 'accept',
      harm: 'delete the records of another deployment',
      problem: `The deployment with the prefix "${prefix}" also uses the database ${database}.`,
      remedy: 'Remove that deployment first, or keep the database with `database: { existing: true }`.',
    }));
}

/** Each deployment stores its description in `PREFIX-deployment`, and its own `--destroy` deletes that document. */
async function listPrefixes(google: GoogleProject, documents: string): Promise<readonly string[]> {
  const prefixes: string[] = [];
  let pageToken: string | undefined;
  do {
    const page: Page | undefined = await google.request(
      'POST',
      'firestore',
      `${documents}:listCollectionIds`,
      {
        ...(pageToken && { pageToken }),
      },
    );
    for (const id of page?.collectionIds ?? []) {
      const prefix = /^([\w-]+)-deployment$/.exec(id)?.[1];
      if (prefix === undefined) continue;
      const description = await google.get<Description>('firestore', `${documents}/${id}/description`);
      if (description?.fields?.json !== undefined) prefixes.push(prefix);
    }
    pageToken = page?.nextPageToken;
  } while (pageToken);
  return prefixes;
}
