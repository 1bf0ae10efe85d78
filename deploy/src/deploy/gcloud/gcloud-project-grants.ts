/** Revokes the project roles of a removed deployment's accounts. */
import { accountEmail, type ResourceNames } from './gcloud-names.ts';
import type { GcloudProject } from './gcloud-project.ts';

/** Removes all remaining grants, because the script removes only those that the current config file needs. */
export async function removeProjectGrants(
  project: GcloudProject,
  resourceNames: ResourceNames,
): Promise<void> {
  const emails = new Set(resourceNames.accounts.map((id) => accountEmail(project.id, id)));
  const command = ['projects', 'get-iam-policy', project.id, '--flatten=bindings[].members'];
  for (const [role, member = ''] of await project.rows(
    'cloudresourcemanager',
    'bindings.role,bindings.members',
    ...command,
  )) {
    // IAM renames a deleted account to deleted:serviceAccount:EMAIL?uid=NUMBER.
    if (!emails.has(/serviceAccount:([^?]+)/.exec(member)?.[1] ?? '')) continue;
    await project.runIfPresent(
      'projects',
      'remove-iam-policy-binding',
      project.id,
      `--member=${member}`,
      `--role=${role}`,
      '--all',
    );
  }
}
