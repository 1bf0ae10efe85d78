/**
 * Implements the three methods of google.iam.v1.IAMPolicy for one server's resources, as plain functions that throw a
 * StatusError. These calls are never denied, as if the project's administrator made them, because otherwise no policy
 * could be set. TestIamPermissions reports the permissions of the configured caller.
 */
import { status } from '@grpc/grpc-js';
import { invalidArgument, StatusError, unimplemented } from '../edge/status.ts';
import { isPermitted } from './access.ts';
import type { Policies } from './policies.ts';
import type { PolicyInput, Policy } from './policy.ts';
import { PERMISSIONS, type Collection } from './roles.ts';

/** Returns the current caller as a policy member string. Undefined means that everything is permitted. */
export type GetCaller = () => string | undefined;

export type IamPorts = Readonly<{
  policies: Policies;
  /** Returns the object that represents the resource. Throws NOT_FOUND, or INVALID_ARGUMENT for a malformed name. */
  resource(name: string): Readonly<{ collection: Collection; holder: object }>;
  caller: GetCaller;
}>;

type ResourceRequest = Readonly<{ resource: string }>;
type SetPolicyRequest = ResourceRequest &
  Readonly<{ policy: PolicyInput | null; updateMask: Readonly<{ paths: readonly string[] }> | null }>;
type TestPermissionsRequest = ResourceRequest & Readonly<{ permissions: readonly string[] }>;

/** The fields that an update mask may name. An empty mask means all of them. */
const UPDATABLE_FIELDS: readonly string[] = ['bindings', 'etag', 'version'];

export function iamMethods({ policies, resource, caller }: IamPorts) {
  return {
    getIamPolicy: ({ resource: name }: ResourceRequest): Policy => policies.get(resource(name).holder),

    setIamPolicy: ({ resource: name, policy, updateMask }: SetPolicyRequest): Policy => {
      const { holder } = resource(name);
      const unknownField = updateMask?.paths.find((path) => !UPDATABLE_FIELDS.includes(path));
      if (unknownField !== undefined)
        throw invalidArgument(`Invalid update_mask: policies have no field ${unknownField} to change.`);
      const newPolicy = policy ?? {};
      if (caller() !== undefined && newPolicy.bindings?.some(({ condition }) => condition)) {
        throw unimplemented(
          'conditions of bindings are not evaluated by this server, which enforces policies',
        );
      }
      return policies.set(holder, newPolicy);
    },

    /** For a missing resource, returns no permissions instead of an error (google/iam/v1/iam_policy.proto). */
    testIamPermissions: ({
      resource: name,
      permissions,
    }: TestPermissionsRequest): { permissions: readonly string[] } => {
      const foundResource = findResource(() => resource(name));
      if (foundResource === undefined) return { permissions: [] };
      const validPermissions: readonly string[] = PERMISSIONS[foundResource.collection];
      for (const permission of permissions) {
        if (!validPermissions.includes(permission)) {
          throw invalidArgument(`Permission ${permission} is not valid for this resource.`);
        }
      }
      const member = caller();
      if (member === undefined) return { permissions };
      const policy = policies.get(foundResource.holder);
      return { permissions: permissions.filter((each) => isPermitted(policy, member, each)) };
    },
  };
}

function findResource<T>(find: () => T): T | undefined {
  try {
    return find();
  } catch (error) {
    if (error instanceof StatusError && error.code === status.NOT_FOUND) return undefined;
    throw error;
  }
}
