/**
 * Revokes the roles of accounts that have left `readers` or `publishers`. deploy/gcloud/declared.bash makes the
 * grants.
 *
 * Pub/Sub's policies have no conditions, so only the record shows which of their grants are ours. A grant on the
 * database is recognized by the title of its condition.
 */
import { isDeepStrictEqual } from 'node:util';
import type { DeployTarget } from '../deployer.ts';
import { print } from '../run-tool.ts';
import { outboxWritersOf } from './gcloud-arguments.ts';
import {
  type Accounts,
  declaredSubscriptions,
  hasSubscriptions,
  type Inventory,
} from './gcloud-inventory.ts';
import { accountEmail, BUILD_ACCOUNT, namesOf, topicsOf } from './gcloud-names.ts';
import type { DeletableResource, GcloudProject } from './gcloud-project.ts';
import { type Grant, type OwnershipRecord, readRecord, writeRecord } from './gcloud-record.ts';

type Config = DeployTarget['config'];

export type AccessPlan = Readonly<{
  summary: readonly string[];
  notes: readonly string[];
  /** Runs the deployment, which makes the file's grants, and then revokes the others. */
  around<T>(deploy: () => Promise<T>): Promise<T>;
}>;

const ROLES = { topics: 'roles/pubsub.publisher', subscriptions: 'roles/pubsub.subscriber' } as const;
const WRITERS_TITLE = 'guarantees-writers-database';
const FLATTEN = '--flatten=bindings[].members';

export const NO_ACCESS_CHANGES: AccessPlan = { summary: [], notes: [], around: async (deploy) => deploy() };

const grantsOf = ({ topics, subscriptions }: Config): readonly Grant[] => [
  ...Object.entries(topics).flatMap(([id, { publishers = [] }]) =>
    publishers.map((email) => ({ collection: 'topics' as const, id, email })),
  ),
  ...Object.entries(subscriptions).flatMap(([id, { readers = [] }]) =>
    readers.map((email) => ({ collection: 'subscriptions' as const, id, email })),
  ),
];

const emailOf = (member = ''): string | undefined => /^serviceAccount:(.+)/.exec(member)?.[1];

const toRevocation = ({ collection, id, email }: Grant): DeletableResource => ({
  title: `${ROLES[collection]} on ${id} from ${email}`,
  command: [
    'pubsub',
    collection,
    'remove-iam-policy-binding',
    id,
    `--member=serviceAccount:${email}`,
    `--role=${ROLES[collection]}`,
  ],
});

export async function planAccess(
  project: GcloudProject,
  config: Config,
  inventory: Inventory,
  accounts: Accounts,
): Promise<AccessPlan> {
  const wanted = grantsOf(config);
  // The deployment's own accounts get the same roles for their work.
  const ownEmails = namesOf(config, accounts, inventory).accounts.map((id) => accountEmail(project.id, id));
  const isUnwanted = (grant: Grant): boolean =>
    !wanted.some((each) => isDeepStrictEqual(each, grant)) &&
    !ownEmails.includes(grant.email) &&
    !grant.email.endsWith('@gcp-sa-pubsub.iam.gserviceaccount.com');
  // The script creates the build account before the database.
  const isNew =
    !accounts.has(BUILD_ACCOUNT) &&
    !hasSubscriptions(inventory, config) &&
    declaredSubscriptions(inventory).size === 0;
  const stored = await readRecord(project, config);
  const known = stored.kind === 'found' ? stored.record : undefined;
  const removed = (known?.grants ?? []).filter(
    (each) => isUnwanted(each) && inventory[each.collection].has(each.id),
  );
  const revocations = [
    ...removed.map(toRevocation),
    ...(isNew ? [] : await findDatabaseGrants(project, config, outboxWritersOf(config))),
  ];
  const unrecorded = known || isNew ? [] : (await readGrants(project, config, inventory)).filter(isUnwanted);
  const isDatabaseForeign = known?.isDatabaseForeign ?? (isNew && (await hasDatabase(project, config)));
  /** A record that could not be read is not replaced, because it may list grants that are still to be revoked. */
  const store = async (grants: OwnershipRecord['grants']): Promise<void> => {
    if (stored.kind !== 'unreadable') await writeRecord(project, config, { grants, isDatabaseForeign });
  };
  return {
    summary: [
      ...revocations.map(({ title }) => `  revoke  ${title}`),
      ...unrecorded.map(
        (each) =>
          `  keep    ${ROLES[each.collection]} on ${each.id} for ${each.email}, which the file does not list. To revoke it, run: gcloud ${toRevocation(each).command.join(' ')} --project=${project.id}`,
      ),
    ],
    notes: stored.kind === 'unreadable' ? [describeRecordFailure('read', stored.error)] : [],
    async around(deploy) {
      // A run that fails or is killed may already have made a grant. The first run has no database until its script has run.
      const storePending = async (): Promise<void> => store([...wanted, ...removed]).catch(() => {});
      await storePending();
      const result = await deploy().catch(async (error: unknown) => {
        await storePending();
        throw error;
      });
      await revoke(project, revocations);
      await store(wanted).catch((error: Error) => print(describeRecordFailure('stored', error)));
      return result;
    },
  };
}

const describeRecordFailure = (verb: string, { message }: Error): string =>
  `Warning: the record of grants cannot be ${verb}, so an account that leaves \`readers\` or \`publishers\` may keep its role. The record needs roles/datastore.user.\n${message}`;

/** Tries every revocation, and then throws if an account has kept a role. */
async function revoke(project: GcloudProject, revocations: readonly DeletableResource[]): Promise<void> {
  const failures: string[] = [];
  for (const { title, command } of revocations) {
    print(`Revoking ${title}…`);
    await project.runIfPresent(...command).catch(({ message }: Error) => {
      failures.push(`Cannot revoke ${title}: ${message}`);
    });
  }
  if (failures.length > 0)
    throw new Error([...failures, 'Fix the error and deploy again to revoke these roles.'].join('\n'));
}

/** Returns the database grants of the outbox's publishers, except those of `keptEmails`. */
export async function findDatabaseGrants(
  project: GcloudProject,
  { database }: Config,
  keptEmails: readonly string[] = [],
): Promise<readonly DeletableResource[]> {
  const ownExpression = `resource.name == "projects/${project.id}/databases/${database.name}"`;
  const fields = 'bindings.role,bindings.members,bindings.condition.title,bindings.condition.expression';
  const rows = await project.rows(
    'cloudresourcemanager',
    fields,
    'projects',
    'get-iam-policy',
    project.id,
    FLATTEN,
  );
  return rows.flatMap(([role, member, title, expression]) => {
    const email = emailOf(member);
    if (title !== WRITERS_TITLE || expression !== ownExpression || !email || keptEmails.includes(email))
      return [];
    const flags = [
      `--member=${member}`,
      `--role=${role}`,
      `--condition=title=${title},expression=${expression}`,
    ];
    return {
      title: `${role} on the database ${database.name} from ${email}`,
      command: ['projects', 'remove-iam-policy-binding', project.id, ...flags],
    };
  });
}

/** Returns the publishers and readers that the file's topics and subscriptions have now, as far as they can be read. */
async function readGrants(
  project: GcloudProject,
  config: Config,
  inventory: Inventory,
): Promise<readonly Grant[]> {
  const ids = {
    topics: Object.values(topicsOf(config)).flat(),
    subscriptions: Object.keys(config.subscriptions),
  };
  const grants: Grant[] = [];
  for (const collection of ['topics', 'subscriptions'] as const) {
    for (const id of ids[collection].filter((each) => inventory[collection].has(each))) {
      const command = ['pubsub', collection, 'get-iam-policy', id, FLATTEN];
      const rows = await project.rows('pubsub', 'bindings.role,bindings.members', ...command).catch(() => []);
      for (const [role, member] of rows) {
        const email = emailOf(member);
        if (role === ROLES[collection] && email !== undefined) grants.push({ collection, id, email });
      }
    }
  }
  return grants;
}

/** The script reports a failure, and waits for an API that was just enabled. */
const hasDatabase = async (project: GcloudProject, { database }: Config): Promise<boolean> =>
  (await project.ids('firestore', 'firestore', 'databases', 'list').catch((): string[] => [])).includes(
    database.name,
  );
