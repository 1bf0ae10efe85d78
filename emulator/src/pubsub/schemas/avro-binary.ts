/**
 * Validates Avro's binary encoding (https://avro.apache.org/docs/1.11.1/specification/#binary-encoding). This module
 * walks arrays and maps itself, and uses `avsc` only to decode primitive values. `avsc` trusts the item count in the
 * data and reads past the end, so five bytes could exhaust the process's memory.
 */
import type avsc from 'avsc';

/**
 * Returns undefined if the data is exactly one value of the type. `long` decodes counts and `string` decodes map keys.
 */
export function binaryViolation(
  { long, string }: Readonly<{ long: avsc.Type; string: avsc.Type }>,
  rootType: avsc.Type,
  data: Buffer,
): string | undefined {
  let position = 0;

  function readValue(type: avsc.Type): unknown {
    const { value, offset } = type.decode(data, position);
    if (offset < position) throw new Error('truncated buffer');
    position = offset;
    return value;
  }

  function skipValue(type: avsc.Type): void {
    switch (type.typeName) {
      case 'record':
      case 'error':
        return (type as avsc.types.RecordType).fields.forEach((field) => skipValue(field.type));
      case 'array':
        return skipBlocks([(type as avsc.types.ArrayType).itemsType]);
      case 'map':
        return skipBlocks([string, (type as avsc.types.MapType).valuesType]);
      case 'union:wrapped': {
        const index = Number(readValue(long));
        const branch = (type as avsc.types.WrappedUnionType).types[index];
        if (branch === undefined) throw new Error(`invalid union index: ${index}`);
        return skipValue(branch);
      }
      default:
        readValue(type);
    }
  }

  function skipBlocks(itemTypes: readonly avsc.Type[]): void {
    for (let count = Number(readValue(long)); count !== 0; count = Number(readValue(long))) {
      // A negative count is followed by the block's size in bytes.
      if (count < 0) readValue(long);
      const start = position;
      for (let i = 0; i < Math.abs(count); i++) {
        itemTypes.forEach(skipValue);
        // If this item took no bytes (a null, for example), the remaining items take none either, so stop reading them.
        if (position === start) break;
      }
    }
  }

  try {
    skipValue(rootType);
  } catch (error) {
    return (error as Error).message;
  }
  // This is the error message of the real Pub/Sub service: https://github.com/googleapis/google-cloud-php/issues/6463
  return position < data.length ? 'Too much data to parse for schema.' : undefined;
}
