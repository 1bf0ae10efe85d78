/**
 * Finds the grants to the user's own accounts on the user's own resources. IAM stores identical grants once, so
 * deleting such a grant also revokes a role that the user granted. Ownership comes from the state, because the config
 * file may have changed since the deployment.
 */
import { basename } from 'node:path';
import { shellWord } from '../../../../shared/src/input/index.ts';
import type { Plan, ResourceChange } from './plan.ts';
import type { StateResource } from './terraform-state.ts';

type Resource = Pick<StateResource, 'type' | 'attributes'>;

const TOPIC_GRANT = 'google_pubsub_topic_iam_member';
/** The grants to `publishers` and `readers`: each grant's block, and the kind and Terraform type of its resource. */
const DECLARED_GRANTS = [
  ['google_pubsub_topic_iam_member.declared', 'topic', 'google_pubsub_topic'],
  ['google_pubsub_subscription_iam_member.declared', 'subscription', 'google_pubsub_subscription'],
  ['google_project_iam_member.writers', 'database', 'google_firestore_database'],
] as const;

/** Returns the database to which a condition limits a project's grant. */
function databaseOf(attributes: Resource['attributes']): string | undefined {
  const [condition] = (attributes['condition'] ?? []) as readonly Readonly<{ expression: string }>[];
  return /\/databases\/([^"]+)/.exec(condition?.expression ?? '')?.[1];
}

/** Names the grant's resource, unless the deployment created that resource or the account. */
function describeTarget({ type, attributes }: Resource, state: readonly Resource[]): string | undefined {
  const read = (key: string): string => basename(String(attributes[key]));
  const isCreated = (kind: string, key: string, value: string): boolean =>
    state.some((each) => each.type === kind && each.attributes[key] === value);
  if (isCreated('google_service_account', 'member', read('member'))) return undefined;
  if (type === TOPIC_GRANT && !isCreated('google_pubsub_topic', 'name', read('topic')))
    return `the topic ${read('topic')}`;
  if (type === 'google_secret_manager_secret_iam_member') {
    const id = read('secret_id');
    return isCreated('google_secret_manager_secret', 'secret_id', id) ? undefined : `the secret ${id}`;
  }
  if (type !== 'google_project_iam_member') return undefined;
  const database = databaseOf(attributes);
  if (database === undefined) return `the project ${read('project')}`;
  return isCreated('google_firestore_database', 'name', database) ? undefined : `the database ${database}`;
}

/**
 * Returns the publisher grants that `--destroy` keeps. Terraform can only keep their whole block, but its other grants
 * are on the deployment's topics, and Pub/Sub deletes a topic's policy with the topic.
 */
export const findKeptGrants = (state: readonly StateResource[]): readonly StateResource[] =>
  state.filter(
    (each) =>
      /^module\.guarantees\.google_pubsub_topic_iam_member\.(app|declared)$/.test(each.block) &&
      describeTarget(each, state) !== undefined,
  );

export function describeKeptGrant({ attributes }: StateResource): string {
  const topic = basename(String(attributes['topic']));
  const flags = ['project', 'member', 'role'].map((key) => `--${key}=${shellWord(String(attributes[key]))}`);
  return `your account's publisher role on the topic ${topic}, because your own programs may need it. To revoke it, run:\n    gcloud pubsub topics remove-iam-policy-binding ${shellWord(topic)} ${flags.join(' ')}`;
}

/** Returns a warning for each account that loses roles. */
export function describeRevokedRoles({ resource_changes: changes = [] }: Plan): readonly string[] {
  // The user's own Terraform may manage the account and the topics beside the `stack` module.
  const stack =
    changes.map(({ address }) => /^(.+\.)terraform_data\.topology$/.exec(address)?.[1]).find(Boolean) ??
    'module.guarantees.';
  const state = changes.flatMap((each) =>
    each.change.before && each.address.startsWith(stack) ? { ...each, attributes: each.change.before } : [],
  );
  const appGrant = state.find(({ address }) => address === `${stack}google_project_iam_member.firestore[0]`);
  const member = String(appGrant?.attributes['member']);
  const revoked = state.flatMap((grant) => {
    if (!grant.change.actions.includes('delete') || isGrantedAgain(grant, changes)) return [];
    const account = String(grant.attributes['member']);
    const target =
      describeDeclaredTarget(grant, changes) ??
      (account === member ? describeTarget(grant, state) : undefined);
    return target === undefined
      ? []
      : { account, line: `  ${String(grant.attributes['role'])} on ${target}` };
  });
  return [...Map.groupBy(revoked, ({ account }) => account)].map(([account, grants]) =>
    [
      `Warning: ${account.replace('serviceAccount:', '')} loses these roles, even if you made the same grant yourself. If your programs need them, grant them again afterward:`,
      ...grants.map(({ line }) => line),
    ].join('\n'),
  );
}

/** Names the resource of a publisher's or reader's grant, unless the plan removes that resource too. */
function describeDeclaredTarget(
  grant: ResourceChange,
  changes: readonly ResourceChange[],
): string | undefined {
  const before = grant.change.before ?? {};
  const [, kind, targetType] = DECLARED_GRANTS.find(([block]) => grant.address.includes(`.${block}[`)) ?? [];
  if (kind === undefined) return undefined;
  const id = kind === 'database' ? databaseOf(before) : basename(String(before[kind]));
  const isRemoved = changes.some(
    ({ type, change }) =>
      type === targetType && change.before?.['name'] === id && change.actions.join() === 'delete',
  );
  return isRemoved ? undefined : `the ${kind} ${id}`;
}

/** An account can move between `serviceAccount` and `publishers`, and a replaced subscription gets its readers again. */
const isGrantedAgain = (grant: ResourceChange, changes: readonly ResourceChange[]): boolean =>
  (grant.type.startsWith('google_pubsub_') || databaseOf(grant.change.before ?? {}) !== undefined) &&
  changes.some(
    ({ change }) =>
      change.actions.includes('create') &&
      databaseOf(change.after ?? {}) === databaseOf(grant.change.before ?? {}) &&
      ['member', 'role', 'topic', 'subscription'].every(
        (key) => basename(String(change.after?.[key])) === basename(String(grant.change.before?.[key])),
      ),
  );
