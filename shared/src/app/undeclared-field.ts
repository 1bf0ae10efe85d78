/**
 * Finds a field of a body that its schema strips, because the schema does not declare it.
 *
 * Standard Schema does not describe its fields, and a transformation can also drop or rename a declared field. So if the
 * output lacks a field, the schema runs again on an input that records its reads. A field that it reads by name is
 * declared. A field that it only reads by listing all fields, as a record or a copy does, is declared if it has an effect.
 *
 * Results cannot replace the reads. A schema that drops an optional field of any type returns the same results as a
 * schema without that field, and valibot, zod/mini and zod 3 do not implement Standard JSON Schema.
 */
import { isDeepStrictEqual } from 'node:util';
import type { BodySchema } from '../body-schema.ts';
import type { ValidationResult } from '../core/body-integers.ts';

type Fields = Record<string, unknown>;
type Field = Readonly<{ parent: object; name: string; path: readonly string[] }>;
type Result = ValidationResult<unknown> | undefined;

/** No JSON type accepts it. */
const invalidValue = Symbol('invalidValue');

/** The reads of one object. */
class Reads implements ProxyHandler<Fields> {
  readonly names = new Set<string | symbol>();
  isListed = false;

  get(target: Fields, name: string | symbol): unknown {
    // `then` and `constructor` are checks of the object's type.
    if (!this.isListed && name !== 'then' && name !== 'constructor') this.names.add(name);
    return Reflect.get(target, name);
  }

  ownKeys(target: Fields): (string | symbol)[] {
    this.isListed = true;
    return Reflect.ownKeys(target);
  }
}

/**
 * Returns the field's path. `output` is the schema's output for the JSON value `input`.
 *
 * It always awaits as often, so that concurrent publishes with a synchronous schema keep their order.
 */
export async function findUndeclaredField(
  schema: BodySchema<unknown>,
  input: unknown,
  output: unknown,
): Promise<string | undefined> {
  const readsByObject = new Map<object, Reads>();
  const watch = (copy: Fields, original: object): object => {
    const reads = new Reads();
    readsByObject.set(original, reads);
    return new Proxy(copy, reads);
  };
  const hasMissingField = missingFields(input, output).length > 0;
  const watched = await (hasMissingField ? tryValidate(schema, copyJson(input, watch)) : undefined);
  const suspects = isValid(watched) ? suspectFields(input, output, watched.value, readsByObject) : [];
  const unread = suspects.find(({ parent }) => readsByObject.get(parent)?.isListed !== true);

  const listed = unread === undefined ? suspects : [];
  const hasNoEffect = (result: Result): boolean => isValid(result) && isDeepStrictEqual(result.value, output);
  const replace = (value: unknown) => tryValidate(schema, withValue(input, listed, value));
  const mayBeAnything = hasNoEffect(await (listed.length > 0 ? replace(invalidValue) : undefined));
  const mayBeAbsent = hasNoEffect(await (mayBeAnything ? replace(undefined) : undefined));
  return (mayBeAbsent ? listed[0] : unread)?.path.join('.');
}

/** Copies a JSON value. `wrap` returns the replacement for each object that is not an array. */
export function copyJson(value: unknown, wrap?: (copy: Fields, original: object) => object): unknown {
  if (!isObject(value)) return value;
  if (Array.isArray(value)) return value.map((member) => copyJson(member, wrap));
  const copy = { ...value };
  for (const name of Object.keys(copy)) if (isObject(copy[name])) copy[name] = copyJson(copy[name], wrap);
  return wrap?.(copy, value) ?? copy;
}

const isObject = (value: unknown): value is Fields => typeof value === 'object' && value !== null;

const isValid = (result: Result): result is Readonly<{ value: unknown }> =>
  result !== undefined && result.issues === undefined;

/** A schema may throw on a proxy or a symbol, which shows nothing about its fields. */
function tryValidate(schema: BodySchema<unknown>, value: unknown): Result | Promise<Result> {
  try {
    const result = schema['~standard'].validate(value);
    return result instanceof Promise ? result.catch(() => undefined) : result;
  } catch {
    return undefined;
  }
}

type IsDeclared = (parent: object, name: string, hasOutput: boolean) => boolean;

/** Returns the outermost fields of `input` that are neither in `output` nor declared. */
function missingFields(input: unknown, output: unknown, isDeclared?: IsDeclared): readonly Field[] {
  const fields: Field[] = [];
  const path: string[] = [];
  function visit(parent: Fields, other: unknown): void {
    for (const name of Object.keys(parent)) {
      const otherMember = isObject(other) && Object.hasOwn(other, name) ? other[name] : undefined;
      const member = parent[name];
      path.push(name);
      if (otherMember === undefined && !Array.isArray(parent) && !isDeclared?.(parent, name, isObject(other)))
        fields.push({ parent, name, path: [...path] });
      else if (isObject(member)) visit(member, otherMember);
      path.pop();
    }
  }
  if (isObject(input)) visit(input, output);
  return fields;
}

function suspectFields(
  input: unknown,
  output: unknown,
  watchedOutput: unknown,
  readsByObject: ReadonlyMap<object, Reads>,
): readonly Field[] {
  const isDeclared: IsDeclared = (parent, name, hasOutput) => {
    const { names, isListed } = readsByObject.get(parent) ?? new Reads();
    // The schema accepts any content for an object that it has neither read nor rebuilt.
    const isOpaque = names.size === 0 && !isListed && !hasOutput;
    return isOpaque || names.has(name) || name === 'then' || name === 'constructor';
  };
  if (missingFields(input, output, isDeclared).length === 0) return [];
  // A transformation may have moved a whole object into the output without reading it.
  listAllFields(watchedOutput);
  return missingFields(input, output, isDeclared);
}

function listAllFields(value: unknown): void {
  const values = new Set([value]);
  for (const each of values) {
    if (!isObject(each) || ArrayBuffer.isView(each)) continue;
    const members = each instanceof Map || each instanceof Set ? each.values() : Object.values(each);
    for (const member of members) values.add(member);
  }
}

/** Returns a copy of `input` in which the fields have `value`. Undefined removes them. */
function withValue(input: unknown, fields: readonly Field[], value: unknown): unknown {
  const fieldsByParent = Map.groupBy(fields, ({ parent }) => parent);
  return copyJson(input, (copy, original) => {
    for (const { name } of fieldsByParent.get(original) ?? []) {
      if (value === undefined) Reflect.deleteProperty(copy, name);
      else copy[name] = value;
    }
    return copy;
  });
}
