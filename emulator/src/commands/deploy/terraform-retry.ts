import { pendingChanges, type Plan, removals } from './plan.ts';
import { ApplyError } from './terraform-root.ts';

type Steps = Readonly<{
  apply(plan: Plan): Promise<void>;
  /** Plans the changes that remain after a failed apply. */
  planRest(): Promise<Plan>;
}>;

/** Terraform reports the HTTP status only as text. */
const isRateLimit = (error: unknown): boolean =>
  error instanceof ApplyError &&
  error.errors.length > 0 &&
  error.errors.every((text) => /\bError 429\b/.test(text));

/**
 * The provider retries a request that exceeds a per-minute quota, but not for long enough to create dozens of service
 * accounts. This repeats the apply as long as it makes progress and removes nothing that the user has not seen.
 */
export async function applyWithinQuotas(confirmed: Plan, steps: Steps): Promise<void> {
  const accepted = new Set(removals(confirmed).map(({ address }) => address));
  for (let plan = confirmed; ; ) {
    try {
      return await steps.apply(plan);
    } catch (error) {
      if (!isRateLimit(error)) throw error;
      const rest = await steps.planRest();
      const hasProgressed = pendingChanges(rest).length < pendingChanges(plan).length;
      if (!hasProgressed || removals(rest).some(({ address }) => !accepted.has(address))) throw error;
      plan = rest;
    }
  }
}
