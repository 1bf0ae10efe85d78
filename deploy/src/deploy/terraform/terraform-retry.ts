/** Repeats the steps of a Terraform deployment after transient errors, within the plan that the user approved. */
import { findLosses, pendingChanges, type Plan, type ResourceChange, riskyRemovals } from '../plan/plan.ts';
import { backOff, MAX_RETRIES, type RetryOptions } from '../google/retry.ts';
import { ApplyError } from './terraform-root.ts';
import { isTransientError, isUnreadyError, UNREADY_RETRIES } from '../google/transient-errors.ts';

type TerraformOperations = Readonly<{
  apply(plan: Plan): Promise<void>;
  /** Plans the changes that remain after a failed apply. Throws if they are not approved. */
  planRemainingChanges(): Promise<Plan>;
  /** The accounts that the config file names. The deployment does not create them, so waiting for them does not help. */
  existingAccounts?: readonly string[];
}>;

/**
 * Applies a plan, and retries after transient errors. Progress restarts the backoff, because a quota can spread dozens
 * of service accounts over more than ten minutes.
 */
export async function applyWithRetries(
  firstPlan: Plan,
  terraform: TerraformOperations,
  sleep?: RetryOptions['sleep'],
): Promise<void> {
  let fewestChanges = pendingChanges(firstPlan).length;
  const hasCreations = pendingChanges(firstPlan).some(({ change }) => change.actions.includes('create'));
  for (let plan = firstPlan, retry = 0; ; ) {
    try {
      return await terraform.apply(plan);
    } catch (error) {
      // After any other error, the state may not be saved.
      if (!(error instanceof ApplyError)) throw error;
      const text = error.errors.join().replaceAll(/\s+/g, ' ');
      if (terraform.existingAccounts?.some((email) => text.includes(`account ${email} does not exist`)))
        throw error;
      const [reason] = error.errors;
      const waitsForCreation = hasCreations && retry < UNREADY_RETRIES;
      const mayPass = (each: string) => isTransientError(each) || (waitsForCreation && isUnreadyError(each));
      if (reason === undefined || retry === MAX_RETRIES || !error.errors.every(mayPass)) throw error;
      await backOff(reason, retry, { sleep });
    }
    plan = await terraform.planRemainingChanges();
    retry = pendingChanges(plan).length < fewestChanges ? 0 : retry + 1;
    fewestChanges = Math.min(fewestChanges, pendingChanges(plan).length);
  }
}

/** Returns `plan`. Throws if it has a change or a loss that `approvedPlan` does not have. */
export function requireApproved(plan: Plan, approvedPlan: Plan): Plan {
  const approvedActions = new Map(
    pendingChanges(approvedPlan).map(({ address, change }) => [address, change.actions]),
  );
  const risky = new Set(riskyRemovals(plan));
  const isApproved = (resource: ResourceChange): boolean => {
    const actions = approvedActions.get(resource.address);
    if (actions === undefined) return false;
    if (!resource.change.actions.includes('delete') || actions.includes('delete')) return true;
    // Terraform replaces a resource whose creation failed halfway.
    return actions.includes('create') && !risky.has(resource);
  };
  // An edit was approved with its resource. After a partial apply, the remaining queues also look like an edit.
  const deletionsOf = (each: Plan) => findLosses(each).filter(({ option }) => option !== 'accept');
  const approvedLosses = new Set(deletionsOf(approvedPlan).map(({ name }) => name));
  // After a partial apply, an approved removal can be reported under another name, so only its address is compared.
  const otherChanges = { resource_changes: (plan.resource_changes ?? []).filter((each) => !risky.has(each)) };
  const problems = [
    ...pendingChanges(plan).flatMap((each) =>
      isApproved(each) ? [] : `${each.change.actions.join(', ')} ${each.address}`,
    ),
    ...deletionsOf(otherChanges).flatMap(({ name, problem }) => (approvedLosses.has(name) ? [] : problem)),
  ];
  if (problems.length === 0) return plan;
  throw new Error(
    [
      'The remaining plan has changes that you did not approve. Deploy again to review them:',
      ...problems,
    ].join('\n  '),
  );
}
