/** Converts IAM policies to and from saved state, in Google's JSON format. */
import {
  checkAtLocation,
  bytes,
  list,
  omitEmptyFields,
  optional,
  record,
  text,
  integerBetween,
} from '../json/saved-json.ts';
import { validateBindings, versionOf, type Policy } from './policy.ts';

/** Returns undefined if no policy was set. */
export const savePolicy = (policy: Policy | undefined): object | undefined =>
  policy && {
    ...omitEmptyFields({
      version: policy.version,
      bindings: policy.bindings.map(({ role, members, condition }) =>
        omitEmptyFields({ role, members, condition: condition && omitEmptyFields(condition) }),
      ),
    }),
    etag: policy.etag.toString('base64'),
  };

const CONDITION_SCHEMA = record({
  expression: text,
  title: optional(text, ''),
  description: optional(text, ''),
  location: optional(text, ''),
});
const BINDING_SCHEMA = record({
  role: text,
  members: list(text),
  condition: optional(CONDITION_SCHEMA, null),
});

/** Parses the optional policy field of a saved resource. */
export const POLICY_SCHEMA = optional(
  record({
    version: optional(integerBetween(0, 3), 0),
    bindings: optional(list(BINDING_SCHEMA), []),
    etag: bytes,
  }),
  undefined,
);

/** Validates a saved policy. Throws a one-line error that gives the location. */
export function readPolicy(
  savedPolicy: ReturnType<typeof POLICY_SCHEMA>,
  location: string,
): Policy | undefined {
  if (savedPolicy === undefined) return undefined;
  const bindings = checkAtLocation(`${location}.iamPolicy`, () => validateBindings(savedPolicy));
  return { version: versionOf(bindings), bindings, etag: savedPolicy.etag };
}
