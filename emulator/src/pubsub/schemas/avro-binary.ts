/**
 * Avro's binary encoding (https://avro.apache.org/docs/1.11.1/specification/#binary-encoding). `avsc` reads only the single
 * values here. In an array or a map it would read as many items as a block claims, also past the end of the data, so five
 * bytes could use up the memory of the process.
 */
import type avsc from 'avsc';

/** Undefined where the data are one value of the type. `long` reads counts, and `string` the keys of maps. */
export function binaryViolation(
  { long, string }: Readonly<{ long: avsc.Type; string: avsc.Type }>,
  root: avsc.Type,
  data: Buffer,
): string | undefined {
  let position = 0;

  function read(type: avsc.Type): unknown {
    const { value, offset } = type.decode(data, position);
    if (offset < position) throw new Error('truncated buffer');
    position = offset;
    return value;
  }

  function skip(type: avsc.Type): void {
    switch (type.typeName) {
      case 'record':
      case 'error':
        return (type as avsc.types.RecordType).fields.forEach((field) => skip(field.type));
      case 'array':
        return skipBlocks([(type as avsc.types.ArrayType).itemsType]);
      case 'map':
        return skipBlocks([string, (type as avsc.types.MapType).valuesType]);
      case 'union:wrapped': {
        const index = Number(read(long));
        const branch = (type as avsc.types.WrappedUnionType).types[index];
        if (branch === undefined) throw new Error(`invalid union index: ${index}`);
        return skip(branch);
      }
      default:
        read(type);
    }
  }

  function skipBlocks(item: readonly avsc.Type[]): void {
    for (let count = Number(read(long)); count !== 0; count = Number(read(long))) {
      // The size of the block follows a negative count.
      if (count < 0) read(long);
      const start = position;
      for (let i = 0; i < Math.abs(count); i++) {
        item.forEach(skip);
        // If one item takes no bytes, as a null does, none of them takes any.
        if (position === start) break;
      }
    }
  }

  try {
    skip(root);
  } catch (error) {
    return (error as Error).message;
  }
  // Recorded from the service: https://github.com/googleapis/google-cloud-php/issues/6463
  return position < data.length ? 'Too much data to parse for schema.' : undefined;
}
