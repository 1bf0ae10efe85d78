/**
 * IAM policy types and validation (google/iam/v1/policy.proto). A policy binds roles to principals. One invalid binding
 * rejects the whole policy.
 */
import { invalidArgument, unimplemented } from '../edge/status.ts';
import { isRole } from './roles.ts';

/** A condition expression. The emulator stores and returns it but never evaluates it. */
type Condition = Readonly<{
  expression: string;
  title: string;
  description: string;
  location: string;
}>;

export type Binding = Readonly<{
  role: string;
  members: readonly string[];
  condition?: Condition | null;
}>;

/** google.iam.v1.Policy. */
export type Policy = Readonly<{ version: number; bindings: readonly Binding[]; etag: Buffer }>;

/** A policy as it appears in a request. */
export type PolicyInput = Readonly<{
  version?: number;
  bindings?: readonly Binding[];
  auditConfigs?: readonly object[];
  etag?: Buffer;
}>;

/** The maximum number of members across all bindings, counting repeats (google/iam/v1/policy.proto). */
const MAX_MEMBERS = 1_500;
const POLICY_VERSIONS: readonly number[] = [0, 1, 3];
const MEMBER_PATTERN =
  /^(?:allUsers|allAuthenticatedUsers|(?:user|serviceAccount|group):[^@\s]+@[^@\s]+|serviceAccount:[^@\s]+\.svc\.id\.goog\[[^/\s]+\/[^/\s]+\]|domain:[^@\s]+|deleted:\S+|principal(?:Set)?:\/\/\S+|project(?:Owner|Editor|Viewer):\S+)$/;

/**
 * Validates a policy and returns its bindings. Throws INVALID_ARGUMENT for an invalid policy and UNIMPLEMENTED for
 * audit configs.
 */
export function validateBindings(input: PolicyInput): readonly Binding[] {
  const { version = 0, bindings = [], auditConfigs = [] } = input;
  if (auditConfigs.length > 0) throw unimplemented('policy.audit_configs is not implemented by this server');
  if (!POLICY_VERSIONS.includes(version))
    throw invalidArgument(`Invalid policy version: ${version}. It must be 0, 1 or 3.`);
  for (const binding of bindings) checkBinding(binding, version);
  const memberCount = bindings.reduce((sum, each) => sum + each.members.length, 0);
  if (memberCount > MAX_MEMBERS) {
    throw invalidArgument(
      `The policy has ${memberCount} members, but the maximum allowed is ${MAX_MEMBERS}.`,
    );
  }
  return bindings.map(({ role, members: bindingMembers, condition }) => ({
    role,
    members: [...bindingMembers],
    condition: condition ?? null,
  }));
}

function checkBinding({ role, members, condition }: Binding, version: number): void {
  if (!isRole(role)) throw invalidArgument(`Role ${role} is not supported for this resource.`);
  if (members.length === 0) throw invalidArgument(`The binding of ${role} has no members.`);
  for (const member of members) checkMember(member);
  if (condition && version !== 3) {
    throw invalidArgument(`The binding of ${role} has a condition: the policy must have version 3.`);
  }
}

function checkMember(member: string): void {
  if (MEMBER_PATTERN.test(member)) return;
  throw invalidArgument(
    `The member ${member} is of an unknown type. Please set a valid type prefix for the member.`,
  );
}

/**
 * Returns the version that the service reports: 3 with conditions, 1 with other bindings, and 0 for an empty policy.
 */
export const versionOf = (bindings: readonly Binding[]): number =>
  bindings.some(({ condition }) => condition) ? 3 : bindings.length > 0 ? 1 : 0;
