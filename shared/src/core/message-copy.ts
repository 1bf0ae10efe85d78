/**
 * A handler gets its own copy of a message, because a retry, a held message and a dead letter are built from the
 * original after the handler has run. Large data is copied only if the handler reads `data`.
 */
import type { Message } from './message.ts';

/** Up to this size, a copy costs less than a getter. */
const MAX_EAGER_BYTES = 16_384;

const lazyReaders = new WeakMap<Message, () => Buffer>();

/** Returns a function that reads the data without causing its copy. Its caller must not change the bytes. */
export function dataReaderOf(message: Message): () => Buffer {
  const lazyReader = lazyReaders.get(message);
  if (lazyReader !== undefined) return lazyReader;
  const { data } = message;
  return () => data;
}

/** Reads the data without causing its copy. The caller must not change the bytes. */
export const peekData = (message: Message): Buffer => lazyReaders.get(message)?.() ?? message.data;

/** Add fields to the result with `Object.assign`, because spread syntax reads `data`. */
export function copyMessage<Given extends Message>(message: Given): Given {
  const original = peekData(message);
  const [attributes, publishTime] = [{ ...message.attributes }, new Date(message.publishTime)];
  const isSmall = original.length <= MAX_EAGER_BYTES;
  if (isSmall && isSpreadable(message))
    return { ...message, data: Buffer.from(original), attributes, publishTime };

  let data: Buffer | undefined;
  const lazyField: PropertyDescriptor = {
    get: (): Buffer => (data ??= Buffer.from(original)),
    set(value: unknown): void {
      lazyReaders.delete(copy);
      Object.defineProperty(copy, 'data', fieldOf(value));
    },
    enumerable: true,
    configurable: true,
  };
  const copy = Object.create(Object.getPrototypeOf(message) as object | null, {
    ...unfrozenFieldsOf(message),
    attributes: fieldOf(attributes),
    publishTime: fieldOf(publishTime),
    data: isSmall ? fieldOf(Buffer.from(original)) : lazyField,
  }) as Given;
  if (!isSmall) lazyReaders.set(copy, () => data ?? original);
  return copy;
}

/** Spread syntax would lose the methods that a middleware's class adds, and an app's `ownAttributes`. */
const isSpreadable = (message: Message): boolean =>
  Object.getPrototypeOf(message) === Object.prototype &&
  Object.getOwnPropertyNames(message).length === Object.keys(message).length;

function unfrozenFieldsOf(message: Message): PropertyDescriptorMap {
  const fields: PropertyDescriptorMap = Object.getOwnPropertyDescriptors(message);
  for (const field of Object.values(fields)) {
    field.configurable = true;
    if ('value' in field) field.writable = true;
  }
  return fields;
}

const fieldOf = (value: unknown): PropertyDescriptor => ({
  value,
  writable: true,
  enumerable: true,
  configurable: true,
});
