/**
 * A caller may change an object after passing it to a write. Firestore's client reads some parts during the call: a
 * converter's result, the fields of an update or of `mergeFields`, transforms such as `increment`, and the options.
 * It reads the rest at the commit. A buffered write must read each part at the same time, or it stores other values.
 */
import type { DocumentReference } from '@google-cloud/firestore';
import { propertyOf } from '../../core/format-value.ts';
import { sdkOf } from '../../firestore/client-sdk.ts';

type Fields = Readonly<Record<string, unknown>>;
/** Takes an argument's later value, and puts back the parts that were captured. */
type Restore = (later: unknown) => unknown;
/** The client has no public getter for a reference's converter. */
type Reference = DocumentReference & { _converter?: { toFirestore(...args: unknown[]): unknown } };

/** Returns a function that gives the arguments for the real write. The client reports invalid arguments then. */
export function captureWrite(method: unknown, args: readonly unknown[]): () => readonly unknown[] {
  const ref = args[0] as Reference | undefined;
  if (ref?._converter === undefined) return () => args;
  const hasFieldPairs = method === 'update' && !isPlain(args[1]);
  let captured = args.map((arg, index) =>
    isPlain(arg) && !(hasFieldPairs && index % 2 === 0) ? { ...arg } : arg,
  );
  const mergeFields = method === 'set' ? propertyOf(args[2], 'mergeFields') : undefined;
  if (method === 'set' || method === 'create') {
    const isMerge = mergeFields !== undefined || propertyOf(args[2], 'merge') === true;
    const data = ref._converter.toFirestore(...args.slice(1, isMerge ? 3 : 2));
    captured = [ref.withConverter(null), data, ...captured.slice(2)];
  }
  const { FieldValue } = sdkOf(ref.firestore);
  const paths = new Set(Array.isArray(mergeFields) ? mergeFields.map(String) : []);

  const capture = (
    value: unknown,
    path: readonly string[],
    parents: readonly unknown[],
  ): Restore | undefined => {
    const isTransform = value instanceof FieldValue && !value.isEqual(FieldValue.delete());
    if (isTransform || paths.has(path.join('.'))) return () => value;
    if (!isPlain(value) || parents.includes(value)) return undefined;
    const fields = Object.entries(value).flatMap(([name, field]) => {
      const restore = capture(field, [...path, name], [...parents, value]);
      return restore ? { name, restore } : [];
    });
    if (fields.length === 0) return undefined;
    return (later) => ({
      ...(isPlain(later) && later),
      ...Object.fromEntries(fields.map(({ name, restore }) => [name, restore(propertyOf(later, name))])),
    });
  };
  const restores = captured.map((arg) => capture(arg, [], []));
  return () => captured.map((arg, index) => restores[index]?.(arg) ?? arg);
}

/** Also accepts an object of another realm, as under Jest. */
const isPlain = (value: unknown): value is Fields =>
  typeof value === 'object' &&
  value !== null &&
  Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;
