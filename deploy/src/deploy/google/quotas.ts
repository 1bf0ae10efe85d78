/** Advice about the quotas that a deployment can exceed. */

/** Google's default limit for one project. */
const MAX_SERVICE_ACCOUNTS = 100;

/**
 * Returns a warning if a Terraform plan would exceed the default service account quota. It is not an error, because the
 * project may have a higher quota.
 */
export function warnAboutAccounts(
  project: string,
  existingCount: number,
  addedCount: number,
): readonly string[] {
  const totalAccounts = existingCount + addedCount;
  if (addedCount === 0 || totalAccounts <= MAX_SERVICE_ACCOUNTS) return [];
  return [
    `Warning: ${project} would have ${totalAccounts} service accounts, and Google's default quota is ${MAX_SERVICE_ACCOUNTS}. Request a higher "Service Account Count" quota before you apply this plan.`,
  ];
}

/** Returns advice if Cloud Run rejected an instance limit. Terraform reports errors only as text. */
export const explainInstanceQuota = (errors: string): readonly string[] =>
  /max instances must be set to|quota violated: (cpualloc|memalloc|maxinstances)/i.test(
    errors.replaceAll(/\s+/g, ' '),
  )
    ? [
        "An instance limit exceeds your Cloud Run quota. For the republisher, set `republisher.maxInstances` to a number that Google's error allows. For a function or service, lower its `maxInstances`. You can also ask Google for a higher quota.",
      ]
    : [];
