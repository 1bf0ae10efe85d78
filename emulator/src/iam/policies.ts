/**
 * Stores IAM policies in memory. A policy is keyed by the resource's object, not by its name, so a recreated resource
 * starts without a policy.
 */
import { status } from '@grpc/grpc-js';
import { StatusError } from '../edge/status.ts';
import { validateBindings, versionOf, type PolicyInput, type Policy } from './policy.ts';

export type Policies = Readonly<{
  /** Returns an empty policy if none was set. */
  get(resource: object): Policy;
  /**
   * Throws the errors of `validateBindings`. Throws ABORTED if `etag` is given and is stale, which means that another
   * caller changed the policy after it was read.
   */
  set(resource: object, input: PolicyInput): Policy;
  /** Returns undefined if no policy was set. */
  find(resource: object): Policy | undefined;
  /** Stores a saved policy unchanged, including its etag. */
  restore(resource: object, policy: Policy): void;
}>;

/** The policy that the service returns if none was set. Its etag is ACAB in base64. */
const EMPTY_POLICY: Policy = { version: 0, bindings: [], etag: Buffer.from('ACAB', 'base64') };

export function createPolicies(now: () => number): Policies {
  const policyByResource = new WeakMap<object, Policy>();
  let lastMicros = 0n;
  // Uses the service's etag format: the byte 7, then a microsecond timestamp that increases with every change.
  const freshEtag = (): Buffer => {
    const micros = BigInt(Math.floor(now())) * 1_000n;
    lastMicros = micros > lastMicros ? micros : lastMicros + 1n;
    const etag = Buffer.alloc(8);
    etag.writeBigUInt64BE((7n << 56n) | lastMicros);
    return etag;
  };
  const getPolicy = (resource: object): Policy => policyByResource.get(resource) ?? EMPTY_POLICY;
  return {
    get: getPolicy,
    find: (resource) => policyByResource.get(resource),
    set(resource, input) {
      const bindings = validateBindings(input);
      const { etag } = getPolicy(resource);
      const expectedEtag = input.etag ?? Buffer.alloc(0);
      if (expectedEtag.length > 0 && !etag.equals(expectedEtag)) throw etagMismatchError(expectedEtag, etag);
      const policy = { version: versionOf(bindings), bindings, etag: freshEtag() };
      policyByResource.set(resource, policy);
      return policy;
    },
    restore: (resource, policy) => void policyByResource.set(resource, policy),
  };
}

/** Uses the service's wording: https://github.com/pulumi/pulumi-google-native/issues/862 */
const etagMismatchError = (expectedEtag: Buffer, etag: Buffer): StatusError =>
  new StatusError(
    status.ABORTED,
    `There were concurrent policy changes. Please retry the whole read-modify-write with exponential backoff. The request's ETag '${expectedEtag.toString('base64')}' did not match the current policy's ETag '${etag.toString('base64')}'.`,
  );
