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
} from '../saved-json.ts';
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

const CONDITION = record({
  expression: text,
  title: optional(text, ''),
  description: optional(text, ''),
  location: optional(text, ''),
});
const BINDING = record({ role: text, members: list(text), condition: optional(CONDITION, null) });

/** Parses the optional policy field of a saved resource. */
export const POLICY = optional(
  record({ version: optional(integerBetween(0, 3), 0), bindings: optional(list(BINDING), []), etag: bytes }),
  undefined,
);

/** Validates a saved policy. Throws a one-line error that gives the location. */
export function readPolicy(saved: ReturnType<typeof POLICY>, location: string): Policy | undefined {
  if (saved === undefined) return undefined;
  const bindings = checkAtLocation(`${location}.iamPolicy`, () => validateBindings(saved));
  return { version: versionOf(bindings), bindings, etag: saved.etag };
}
