/** Finds the resources and roles that a plan takes from the running revisions. */
import { basename } from 'node:path';
import { type Revision, settingsOf } from '../google/cloud-run.ts';
import {
  describeResource,
  nameOf,
  pendingChanges,
  type Plan,
  plannedSubscribers,
  type ResourceChange,
  riskyRemovals,
} from './plan.ts';

type Template = Revision & Readonly<{ service_account?: string; service_account_email?: string }>;

const PROGRAM_TYPES =
  /^google_(cloud_run_v2_(service|worker_pool|job)|cloudfunctions2_function|app_engine_standard_app_version)$/;
/** With `create_before_destroy`, these grants stay until the new revisions are ready. */
const LATE_REVOCATION = /_(secret_iam_member\.(services|app)|project_iam_member\.cloud_sql)\[/;

const isProgram = ({ type }: ResourceChange): boolean => PROGRAM_TYPES.test(type);
const isService = (each: ResourceChange): boolean => isProgram(each) && each.address.includes('.services[');
const deletions = (plan: Plan): readonly ResourceChange[] =>
  pendingChanges(plan).filter(({ change }) => change.actions.includes('delete'));
const oldValues = ({ change }: ResourceChange): Partial<Record<string, string>> =>
  change.before as Record<string, string>;
const oldTemplate = ({ change: { before } }: ResourceChange): Template | undefined =>
  ((before?.['template'] ?? before?.['service_config']) as Template[] | undefined)?.[0];

export const startsCode = (plan: Plan): boolean =>
  pendingChanges(plan).some((each) => isProgram(each) && each.change.after);

/** Returns the revoked grants that a remaining program runs with or is called with. */
function revokedGrants(plan: Plan, program: ResourceChange): readonly ResourceChange[] {
  const template = program.change.after && oldTemplate(program);
  if (!template) return [];
  const runner = `serviceAccount:${template.service_account ?? template.service_account_email}`;
  return deletions(plan).filter((each) => {
    const { member, role } = oldValues(each);
    return (
      role && (member === runner || String(member).startsWith(`serviceAccount:${nameOf(program)}-push@`))
    );
  });
}

/** Lists the resources and roles that Terraform may remove even if the new code does not start. */
export function listEarlyRemovals(plan: Plan): readonly string[] {
  if (!startsCode(plan)) return [];
  const roles = (plan.resource_changes ?? []).filter(isProgram).flatMap((program) =>
    revokedGrants(plan, program).flatMap((grant) => {
      if (LATE_REVOCATION.test(grant.address)) return [];
      const values = oldValues(grant);
      const [target = ''] = [
        'topic',
        'subscription',
        'secret_id',
        'name',
        'service_account_id',
        'project',
      ].flatMap((key) => values[key] ?? []);
      return `${values['role']} on ${basename(target)}, for ${nameOf(program)}`;
    }),
  );
  const resources = [
    ...riskyRemovals(plan).filter(
      ({ type, change }) => type !== 'google_pubsub_subscription' || !change.after,
    ),
    ...supersededServices(plan),
  ];
  return [...resources.map((each) => describeResource(each).text), ...roles];
}

/** Returns the deleted services whose work may move to another service. */
function supersededServices(plan: Plan): readonly ResourceChange[] {
  const addsService = pendingChanges(plan).some((each) => isService(each) && !each.change.before);
  const subscribers = plannedSubscribers(plan).flatMap(Object.keys);
  return deletions(plan).filter((each) => {
    // Terraform also deletes a service whose first revision failed, to create it again.
    if (!isService(each) || each.change.after || !startsCode(plan)) return false;
    const { runBy } = settingsOf(oldTemplate(each), nameOf(each));
    return addsService || subscribers.some((name) => runBy?.[name] === nameOf(each));
  });
}

/** Returns, by service, the commands that let its old revisions read their secrets again. */
export function findRollbackGrants(plan: Plan): ReadonlyMap<string, readonly string[]> {
  const deletedSecrets = deletions(plan).filter(({ type }) => type === 'google_secret_manager_secret');
  const commandFor = (grant: ResourceChange): string | readonly [] => {
    const { secret_id: path = '', project, member, role } = oldValues(grant);
    const id = basename(path);
    if (!id || deletedSecrets.some((each) => oldValues(each)['secret_id'] === id)) return [];
    return `gcloud secrets add-iam-policy-binding ${id} --project=${project} --member=${member} --role=${role}`;
  };
  return new Map(
    plan.resource_changes
      ?.filter(isService)
      .map((each) => [nameOf(each), revokedGrants(plan, each).flatMap(commandFor)]),
  );
}

/** Returns the heading with its indented lines, or nothing if there are no lines. */
export const withHeading = (heading: string, lines: readonly string[]): readonly string[] =>
  lines.length === 0 ? [] : [[heading, ...lines].join('\n  ')];

export const warnAboutOldRevisions = (plan: Plan): readonly string[] => [
  ...withHeading(
    'Warning: the old revisions can lose these even if this release fails. If they still need them, first release code that does not:',
    listEarlyRemovals(plan),
  ),
  ...supersededServices(plan).map(
    (each) =>
      `Warning: ${nameOf(each)} is deleted before any successor starts. Its requests then fail, and its pushed messages can become dead letters. To avoid that, use two releases. If it has its own HTTP server, first add the successor under a new name with the subscribers, and then remove ${nameOf(each)}. Otherwise remove it first, so that its messages wait, and then add the successor.`,
  ),
  ...[...findRollbackGrants(plan)].flatMap(([name, commands]) =>
    withHeading(
      `Warning: ${name} loses access to a secret, so an old revision that uses it cannot start. If such a revision keeps traffic, or before a rollback, run this after the release:`,
      commands,
    ),
  ),
];
