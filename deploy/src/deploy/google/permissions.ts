import type { GoogleProject } from './google-project.ts';

/** Returns the permissions that the caller lacks on the project, or undefined if the project does not exist. */
export async function findLackingPermissions(
  google: GoogleProject,
  permissions: readonly string[],
): Promise<readonly string[] | undefined> {
  const path = `projects/${google.id}:testIamPermissions`;
  const response = await google.request('POST', 'cloudresourcemanager', path, { permissions });
  const granted = (response?.['permissions'] ?? []) as readonly string[];
  return response && permissions.filter((each) => !granted.includes(each));
}
