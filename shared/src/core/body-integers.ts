/**
 * Chooses the type in which a schema receives each integer beyond 2^53.
 *
 * Most of them are parsed as a bigint. A few, such as 820982911946154500, are parsed as a number, because the number
 * prints the same digits. Its true value is 820982911946154496, so a schema that converts it with `BigInt` must receive
 * a bigint. Standard Schema does not describe its fields, so the only way to find out is to validate.
 */
import { propertyOf } from './format-value.ts';

export type ValidationResult<Body> =
  | Readonly<{ value: Body; issues?: undefined }>
  | Readonly<{ issues: readonly Issue[] }>;

export type Issue = Readonly<{
  message: string;
  path?: readonly (PropertyKey | Readonly<{ key: PropertyKey }>)[] | undefined;
}>;

type PropertyPath = readonly string[];
type BodyValidator<Body> = (value: unknown) => ValidationResult<Body> | Promise<ValidationResult<Body>>;

export const pathOf = ({ path = [] }: Issue): PropertyPath =>
  path.map((part) => String(typeof part === 'object' ? part.key : part));

/**
 * Validates parsed JSON, at most three times. A large number stays a number if the schema returns it as one or rejects
 * a bigint in its place.
 */
export async function validateIntegers<Body>(
  validate: BodyValidator<Body>,
  parsedJson: unknown,
): Promise<ValidationResult<Body>> {
  if (!hasLeaf(parsedJson, isLargeNumber)) return validate(parsedJson);
  // Each attempt gets a copy, because a schema may modify its input.
  const validateCopy = async (value: unknown): Promise<ValidationResult<Body>> =>
    validate(structuredClone(value));
  const result = await validateCopy(parsedJson);
  const output = result.issues === undefined ? result.value : undefined;
  const exactInput = mapLeaves(parsedJson, (leaf, path) =>
    isLargeNumber(leaf) && typeof path.reduce(propertyOf, output) !== 'number' ? BigInt(String(leaf)) : leaf,
  );
  // A transformation that expects a number throws on a bigint.
  const exactResult = await validateCopy(exactInput).catch(() => result);
  if (exactResult === result || exactResult.issues === undefined) return exactResult;
  return validateCopy(convertRejectedBigints(exactInput, exactResult.issues)).catch(() => result);
}

/** From 1e21, a number prints an exponent, so integer digits are always parsed as a bigint. */
const isLargeNumber = (leaf: unknown): leaf is number =>
  typeof leaf === 'number' && Math.abs(leaf) > Number.MAX_SAFE_INTEGER && Math.abs(leaf) < 1e21;

/** Converts the bigints at or below the path of an issue, if a number prints the same digits. */
function convertRejectedBigints(value: unknown, issues: readonly Issue[]): unknown {
  const rejectedPaths = new Set(issues.map((issue) => JSON.stringify(pathOf(issue))));
  const isRejected = (path: PropertyPath): boolean =>
    rejectedPaths.has('[]') ||
    path.some((_key, index) => rejectedPaths.has(JSON.stringify(path.slice(0, index + 1))));
  return mapLeaves(value, (leaf, path) =>
    typeof leaf === 'bigint' && String(Number(leaf)) === String(leaf) && isRejected(path)
      ? Number(leaf)
      : leaf,
  );
}

const hasLeaf = (value: unknown, matches: (leaf: unknown) => boolean): boolean =>
  typeof value === 'object' && value !== null
    ? Object.values(value).some((member) => hasLeaf(member, matches))
    : matches(value);

function mapLeaves(
  value: unknown,
  convert: (leaf: unknown, path: PropertyPath) => unknown,
  path: PropertyPath = [],
): unknown {
  if (typeof value !== 'object' || value === null) return convert(value, path);
  const entries = Object.entries(value).map(
    ([key, member]) => [key, mapLeaves(member, convert, [...path, key])] as const,
  );
  return Array.isArray(value) ? entries.map(([, member]) => member) : Object.fromEntries(entries);
}
