import { pendingChanges, type Plan, riskyRemovals } from './plan.ts';
import { ApplyError } from './terraform-root.ts';

type TerraformOperations = Readonly<{
  apply(plan: Plan): Promise<void>;
  /** Plans the changes that remain after a failed apply. */
  planRemainingChanges(): Promise<Plan>;
}>;

/** Terraform reports the HTTP status only as text. */
const isRateLimit = (error: unknown): boolean =>
  error instanceof ApplyError &&
  error.errors.length > 0 &&
  error.errors.every((text) => /\bError 429\b/.test(text));

/**
 * Applies a plan, and retries after rate limit errors. The Terraform provider retries too, but not for long enough to
 * create dozens of service accounts. Retries stop if an apply makes no progress, or if the new plan has a risky
 * deletion that the user has not confirmed.
 */
export async function applyWithinQuotas(confirmedPlan: Plan, terraform: TerraformOperations): Promise<void> {
  const confirmedRemovals = new Set(riskyRemovals(confirmedPlan).map(({ address }) => address));
  for (let plan = confirmedPlan; ; ) {
    try {
      return await terraform.apply(plan);
    } catch (error) {
      if (!isRateLimit(error)) throw error;
      const remainingPlan = await terraform.planRemainingChanges();
      const hasProgressed = pendingChanges(remainingPlan).length < pendingChanges(plan).length;
      if (
        !hasProgressed ||
        riskyRemovals(remainingPlan).some(({ address }) => !confirmedRemovals.has(address))
      )
        throw error;
      plan = remainingPlan;
    }
  }
}
