/**
 * Deletes the subscriptions `NAME-dead-letters-store`, through which a deployment of release 0.15.0 feeds Desk's worker.
 * Each may hold the only copy of a dead letter, because a script can have pulled the other from `NAME-dead-letters`. So it
 * keeps pushing to the worker until it is empty. Their push account is deleted last.
 */
import { basename } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { readBacklog } from './backlog-losses.ts';
import type { GoogleProject } from './google/google-project.ts';
import { nameOf, type Plan } from './plan/plan.ts';
import { print } from './run-tool.ts';

type PushSubscription = Readonly<{
  name: string;
  pushConfig?: Readonly<{ oidcToken?: Readonly<{ serviceAccountEmail?: string }> }>;
}>;

type StoreSubscriptions = Readonly<{
  ids: readonly string[];
  /** The emails of their push accounts, if no other subscription uses them. */
  accounts: readonly string[];
}>;

type Deleter = Readonly<{
  deleteSubscription: (id: string) => Promise<unknown>;
  deleteAccount: (email: string) => Promise<unknown>;
}>;

export const NO_STORE_SUBSCRIPTIONS: StoreSubscriptions = { ids: [], accounts: [] };

const POLL_INTERVAL_MS = 20_000;
/** Five minutes. Pub/Sub samples a backlog every minute, and a sample takes up to two minutes to appear. */
const MAX_POLLS = 15;

const accountOf = ({ pushConfig }: PushSubscription): string =>
  pushConfig?.oidcToken?.serviceAccountEmail ?? '';

/** `deadLetterIds` are the deployment's dead-letter subscriptions. A team's own subscription has another push account. */
export function findStoreSubscriptions(
  subscriptions: readonly PushSubscription[],
  deadLetterIds: readonly string[],
): StoreSubscriptions {
  const found = subscriptions.filter(
    (each) =>
      deadLetterIds.some((id) => basename(each.name) === `${id}-store`) &&
      /^desk(-.+)?-push@/.test(accountOf(each)),
  );
  const usedAccounts = new Set(subscriptions.filter((each) => !found.includes(each)).map(accountOf));
  return {
    ids: found.map(({ name }) => basename(name)),
    accounts: [...new Set(found.map(accountOf))].filter((email) => !usedAccounts.has(email)),
  };
}

/** Terraform forgets these subscriptions in its first apply, so they are read from the project. */
export async function listStoreSubscriptions(google: GoogleProject, plan: Plan): Promise<StoreSubscriptions> {
  const deadLetterIds = (plan.resource_changes ?? [])
    .filter(
      ({ address, change }) => address.endsWith('.google_pubsub_subscription.dead_letters') && change.before,
    )
    .map(nameOf);
  if (deadLetterIds.length === 0) return NO_STORE_SUBSCRIPTIONS;
  const path = `projects/${google.id}/subscriptions`;
  const subscriptions = await google.list<PushSubscription>('pubsub', path, 'subscriptions');
  return findStoreSubscriptions(subscriptions ?? [], deadLetterIds);
}

export const describeStoreSubscriptions = ({ ids, accounts }: StoreSubscriptions): readonly string[] => [
  ...ids.map((id) => `  delete  subscription ${id}, when it is empty`),
  ...accounts.map(
    (email) => `  delete  service account ${email}, after the -dead-letters-store subscriptions`,
  ),
];

/**
 * Call this when the dead-letter subscriptions push to the worker, so that every later dead letter has a second way there.
 * A subscription that stays does no harm, because the worker recognizes a copy. So a failure is only a warning.
 */
export async function deleteStoreSubscriptions(
  google: GoogleProject,
  { ids, accounts }: StoreSubscriptions,
  { deleteSubscription, deleteAccount }: Deleter,
  sleep: (milliseconds: number) => Promise<unknown> = setTimeout,
): Promise<void> {
  if (ids.length === 0) return;
  print('Checking that Desk has stored every waiting dead letter. This can take five minutes…');
  const startMs = Date.now();
  let polls = 0;
  const deleteIfEmpty = async (id: string): Promise<void> => {
    let sample = await readBacklog(google, id);
    while (sample !== undefined && sample.timeMs < startMs && polls++ < MAX_POLLS) {
      await sleep(POLL_INTERVAL_MS);
      sample = await readBacklog(google, id);
    }
    if (sample === undefined || sample.timeMs < startMs)
      throw new Error('Cloud Monitoring has no current figure for its backlog.');
    if (sample.count > 0) throw new Error('It has dead letters that Desk has not stored yet.');
    await deleteSubscription(id);
  };
  let hasKeptSubscription = false;
  for (const id of ids)
    await deleteIfEmpty(id).catch((error: Error) => {
      hasKeptSubscription = true;
      print(
        `Warning: the subscription ${id} stays. ${error.message}\nDeploy again later, or run this command when it is empty:\n  gcloud pubsub subscriptions delete ${id} --project=${google.id}`,
      );
    });
  const commandFor = (email: string): string =>
    `gcloud iam service-accounts delete ${email} --project=${google.id}`;
  // A later deployment finds an account only through its subscriptions.
  for (const email of accounts)
    if (hasKeptSubscription)
      print(`If you delete the last of these subscriptions yourself, also run:\n  ${commandFor(email)}`);
    else
      await deleteAccount(email).catch((error: Error) => {
        print(
          `Warning: the unused service account ${email} stays. ${error.message}\nTo delete it, run:\n  ${commandFor(email)}`,
        );
      });
}
