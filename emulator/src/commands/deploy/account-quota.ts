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
