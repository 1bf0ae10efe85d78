/** Converts IAM policies to and from saved state, in Google's JSON format. */
import { accepted, bytes, list, meaningful, optional, record, text, whole } from '../saved-json.ts';
import { checkedBindings, versionOf, type Policy } from './policy.ts';

/** Returns undefined if no policy was set. */
export const savePolicy = (policy: Policy | undefined): object | undefined =>
  policy && {
    ...meaningful({
      version: policy.version,
      bindings: policy.bindings.map(({ role, members, condition }) =>
        meaningful({ role, members, condition: condition && meaningful(condition) }),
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
  record({ version: optional(whole(0, 3), 0), bindings: optional(list(BINDING), []), etag: bytes }),
  undefined,
);

/** Validates a saved policy. Throws a one-line error that gives the location. */
export function readPolicy(saved: ReturnType<typeof POLICY>, place: string): Policy | undefined {
  if (saved === undefined) return undefined;
  const bindings = accepted(`${place}.iamPolicy`, () => checkedBindings(saved));
  return { version: versionOf(bindings), bindings, etag: saved.etag };
}
