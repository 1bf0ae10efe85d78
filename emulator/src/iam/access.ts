/**
 * Decides whether a policy grants a caller a permission. The local stack has no group memberships or custom role
 * definitions and does not evaluate conditions. Groups, custom roles and conditional bindings therefore grant nothing.
 */
import type { Policy } from './policy.ts';
import { permissionsOf } from './roles.ts';

/** `caller` is a member string such as `serviceAccount:a@p.iam.gserviceaccount.com`. */
export function isPermitted({ bindings }: Policy, caller: string, permission: string): boolean {
  return bindings.some(
    ({ role, members, condition }) =>
      !condition &&
      permissionsOf(role).includes(permission) &&
      members.some((member) => includesCaller(member, caller)),
  );
}

function includesCaller(member: string, caller: string): boolean {
  if (member === 'allUsers' || member === 'allAuthenticatedUsers') return true;
  const [lowerMember, lowerCaller] = [member.toLowerCase(), caller.toLowerCase()];
  if (lowerMember.startsWith('domain:'))
    return lowerCaller.endsWith(`@${lowerMember.slice('domain:'.length)}`);
  return lowerMember === lowerCaller;
}
