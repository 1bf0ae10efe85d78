/**
 * Records the facts about ownership that no label can hold. The record is a document beside the stored description,
 * because a pipeline commits no file.
 */
import type { DeployTarget } from '../deployer.ts';
import { deploymentDocument } from '../stored-description.ts';
import type { GcloudProject } from './gcloud-project.ts';

type Config = DeployTarget['config'];
type Document = Readonly<{ fields?: Readonly<{ json?: Readonly<{ stringValue?: string }> }> }>;

/** The role of a publisher on a topic, or of a reader on a subscription. */
export type Grant = Readonly<{ collection: 'topics' | 'subscriptions'; id: string; email: string }>;

export type OwnershipRecord = Readonly<{
  /** The grants that a deployment may have made, and has not revoked. */
  grants: readonly Grant[];
  /** Whether the database existed before the first deployment. */
  isDatabaseForeign: boolean;
}>;

const documentOf = (project: GcloudProject, config: Config): string =>
  deploymentDocument(project.id, config, 'gcloud');

/** Releases before 0.16.0 wrote no record. */
export type StoredRecord =
  | Readonly<{ kind: 'found'; record: OwnershipRecord }>
  | Readonly<{ kind: 'absent' }>
  | Readonly<{ kind: 'unreadable'; error: Error }>;

export async function readRecord(project: GcloudProject, config: Config): Promise<StoredRecord> {
  try {
    const google = project.restClient().forOptionalCalls();
    const document = await google.get<Document>('firestore', documentOf(project, config));
    const text = document?.fields?.json?.stringValue;
    if (text === undefined) return { kind: 'absent' };
    const { grants = [], isDatabaseForeign = false } = JSON.parse(text) as Partial<OwnershipRecord>;
    return { kind: 'found', record: { grants, isDatabaseForeign } };
  } catch (error) {
    return { kind: 'unreadable', error: error as Error };
  }
}

/** Does nothing if the database does not exist. */
export async function writeRecord(
  project: GcloudProject,
  config: Config,
  { grants, isDatabaseForeign }: OwnershipRecord,
): Promise<void> {
  const stringValue = JSON.stringify({
    grants: grants.map(({ collection, id, email }) => ({ collection, id, email })),
    isDatabaseForeign,
  });
  const document: Document = { fields: { json: { stringValue } } };
  await project
    .restClient()
    .forOptionalCalls()
    .request('PATCH', 'firestore', documentOf(project, config), document);
}

/** Forgets the grants of a removed deployment whose database stays. The next deployment must still know its owner. */
export async function clearGrants(project: GcloudProject, config: Config): Promise<void> {
  const stored = await readRecord(project, config);
  if (stored.kind === 'unreadable') throw stored.error;
  if (stored.kind === 'found') await writeRecord(project, config, { ...stored.record, grants: [] });
}
