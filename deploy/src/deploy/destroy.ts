/** `deploy --destroy`: lists what is lost and what stays, asks for the project ID, and removes the deployment. */
import { promptLine } from './prompt.ts';
import type { Deployer, RemovalProposal, DeployTarget } from './deployer.ts';
import type { GoogleProject } from './google/google-project.ts';
import { requireNoLoss } from './loss-refusal.ts';
import { print } from './run-tool.ts';
import { findDatabaseSharers } from './shared-database.ts';
import { deleteDescription } from './stored-description.ts';

/** The descriptions of resources that `--destroy` does not delete, shared by Terraform and gcloud deployments. */
export const RETAINED_DESCRIPTIONS = {
  apis: 'the enabled APIs, the build history, and the buckets and image repositories that Google created for builds',
  app: 'the App Engine app, which cannot be deleted, with its default service, account, buckets and database',
  defaultAccountGrants: 'the roles of the App Engine default account, because your own builds may need them',
  database: (name: string): string => `the database ${name}, with its records, indexes and TTL policies`,
  role: (id: string): string => `the role ${id}, because IAM blocks a deleted ID for weeks`,
  store: ([store, secret]: readonly [string, string]): string =>
    `your ${store} instance with its records, and the secret ${secret}`,
  subscription: (id: string): string => `the subscription ${id}, which the file marks as existing`,
  topic: (name: string): string => `the topic ${name}, which the file marks as existing`,
} as const;

export async function destroy(
  deployer: Deployer,
  target: DeployTarget,
  isDryRun: boolean,
  acceptedNames: readonly string[],
  connect: (project: string) => GoogleProject,
): Promise<number> {
  const { project } = target.config;
  const removal = await deployer.proposeRemoval(target);
  if (removal === undefined) {
    print(`\nNothing was found to remove in ${project}.`);
    return 0;
  }
  const sharers =
    removal.database === undefined
      ? []
      : await findDatabaseSharers(connect(project), target.config, removal.database);
  // An interrupted removal may have deleted the database, and its command must still work.
  const isStillAtRisk = (name: string): boolean => name !== 'stores/firestore' || sharers.length > 0;
  requireNoLoss(sharers, [], acceptedNames.filter(isStillAtRisk), 'removed');
  const retainedResources = [
    ...removal.queues.map(
      (name) => `the emptied queue ${name}, because Cloud Tasks blocks a deleted name for days`,
    ),
    ...removal.kept,
    ...(removal.database === undefined
      ? []
      : [`any backups of the database ${removal.database}, until they expire`]),
  ];
  print(`\nPlan to remove the deployment from ${project}:`);
  printList('Lost for good:', describeLosses(removal));
  printList(
    'Accepted with --accept:',
    sharers.map(({ problem }) => problem),
  );
  printList('Also deleted:', removal.others);
  printList('Kept:', retainedResources);
  for (const warning of removal.warnings ?? []) print(`\n${warning}`);
  if (isDryRun) {
    print('\nDry run: nothing was changed.');
    return 0;
  }
  const typedProjectId = await promptLine(
    `\nThis cannot be undone. To continue, type the project ID (${project}): `,
  );
  if (typedProjectId !== project) {
    print(`${explainCancellation(typedProjectId)} Nothing was changed.`);
    return 1;
  }
  await removal.apply();
  if (removal.database === undefined) await deleteDescription(connect(project), target.config);
  print(`\nThe deployment was removed from ${project}, except for the resources listed under "Kept".`);
  if (removal.database !== undefined) {
    print(`The database ${removal.database} is deleted. Its name is free again in about five minutes.`);
  }
  return 0;
}

function explainCancellation(typedProjectId: string): string {
  if (typedProjectId !== '') return 'That is not the project ID.';
  return process.stdin.isTTY
    ? 'Cancelled.'
    : '--destroy needs the project ID on standard input, even with --yes.';
}

function describeLosses(removal: RemovalProposal): readonly string[] {
  const { subscriptions, topics, queues, database, instances = [] } = removal;
  const describeContents = (name: string) =>
    name.endsWith('-dead-letters') ? 'dead letters' : 'unacknowledged messages';
  return [
    ...subscriptions.toSorted().map((name) => `subscription ${name}: its ${describeContents(name)}`),
    ...queues.map(
      (name) => `queue ${name}: ${name.startsWith('wake') ? 'its stream retries' : 'its delayed messages'}`,
    ),
    ...(database === undefined
      ? []
      : [
          `database ${database}: every document, including deduplication records, held messages, sequence counters, schedules, outbox rows, sagas, stored dead letters and any data of your own`,
        ]),
    ...instances,
    ...topics.map(({ name, detached }) =>
      detached.length === 0
        ? `topic ${name}: publishing to it fails`
        : `topic ${name}: publishing to it fails, and other subscriptions receive nothing more (${detached.join(', ')})`,
    ),
  ];
}

function printList(title: string, lines: readonly string[]): void {
  if (lines.length > 0) print([`\n${title}`, ...lines.map((line) => `  ${line}`)].join('\n'));
}
