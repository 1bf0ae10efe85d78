/** Takes the value of an argument at the call, because the caller may reuse it before the library has sent it. */

const snapshotBytes = new WeakSet<Uint8Array>();

export const copyBytes = (bytes: Uint8Array): Uint8Array =>
  Buffer.isBuffer(bytes) ? Buffer.from(bytes) : new Uint8Array(bytes);

/** Returns a copy, unless the bytes already belong to a snapshot. A message is then copied only once on its way. */
export function snapshotOfBytes(bytes: Uint8Array): Uint8Array {
  if (snapshotBytes.has(bytes)) return bytes;
  const copy = copyBytes(bytes);
  snapshotBytes.add(copy);
  return copy;
}

/**
 * Copies a message or a call's options, with its bytes, dates and attributes. A value of the wrong type stays as it is,
 * so that its validation can name it.
 */
export function snapshotOf<Fields>(fields: Fields): Fields {
  if (!isRecord(fields)) return fields;
  const copy = { ...fields } as Record<string, unknown>;
  for (const name of Object.keys(copy)) {
    const value = copy[name];
    if (value instanceof Uint8Array) copy[name] = snapshotOfBytes(value);
    else if (value instanceof Date) copy[name] = new Date(value);
    else if (name === 'attributes' && isRecord(value)) copy[name] = { ...value };
  }
  return copy as Fields;
}

const isRecord = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !(Symbol.iterator in value);
