/** `deploy --destroy`: lists what is lost and what stays, asks for the project ID, and removes the deployment. */
import { ask } from './ask.ts';
import type { Deployer, Removal, Target } from './deployer.ts';
import { print } from './tool.ts';

/** The lines of `Removal.kept` that both routes use. */
export const KEPT = {
  apis: 'the enabled APIs, and the buckets and image repositories that Google created for builds',
  app: 'the App Engine app with its default service, account, buckets and database (default), because an app cannot be deleted',
  defaultAccountGrants: 'the roles of the App Engine default account, because your own builds may need them',
  database: (name: string): string => `the database ${name}, with its records, indexes and TTL policies`,
  role: (id: string): string => `the role ${id}, because IAM blocks a deleted ID for weeks`,
  topic: (name: string): string => `the topic ${name}, which the file marks as existing`,
} as const;

export async function destroy(deployer: Deployer, target: Target, dryRun: boolean): Promise<number> {
  const { project } = target.config;
  const removal = await deployer.proposeRemoval(target);
  if (removal === undefined) {
    print(`\nNothing was found to remove in ${project}.`);
    return 0;
  }
  const kept = [
    ...removal.queues.map(
      (name) => `the emptied queue ${name}, because Cloud Tasks blocks a deleted name for days`,
    ),
    ...removal.kept,
  ];
  print(`\nPlan to remove the deployment from ${project}:`);
  printList('Lost for good:', describeLosses(removal));
  printList('Also deleted:', removal.others);
  printList('Kept:', kept);
  if (dryRun) {
    print('\nDry run: nothing was changed.');
    return 0;
  }
  if ((await ask(`\nThis cannot be undone. To continue, type the project ID (${project}): `)) !== project) {
    print(
      'Cancelled. Nothing was changed. --destroy needs the project ID on standard input, even with --yes.',
    );
    return 1;
  }
  await removal.apply();
  print(`\nThe deployment was removed from ${project}.`);
  printList('Kept:', kept);
  return 0;
}

function describeLosses({ subscriptions, topics, queues, database }: Removal): readonly string[] {
  const contents = (name: string) =>
    name.endsWith('-dead-letters') ? 'dead letters' : 'unacknowledged messages';
  return [
    ...subscriptions.toSorted().map((name) => `subscription ${name}: its ${contents(name)}`),
    ...queues.map(
      (name) => `queue ${name}: ${name === 'wake' ? 'its stream retries' : 'its delayed messages'}`,
    ),
    ...(database === undefined
      ? []
      : [
          `database ${database}: every document, including deduplication records, held messages, sequence counters, schedules, outbox rows, sagas, stored dead letters and any data of your own`,
        ]),
    ...topics.map(({ name, detached }) =>
      detached.length === 0
        ? `topic ${name}: publishing to it fails`
        : `topic ${name}: publishing to it fails, and your own subscriptions receive nothing more (${detached.join(', ')})`,
    ),
  ];
}

function printList(title: string, lines: readonly string[]): void {
  if (lines.length > 0) print([`\n${title}`, ...lines.map((line) => `  ${line}`)].join('\n'));
}
