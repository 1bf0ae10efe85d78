/**
 * Validates a binary Protocol Buffers message. Users report that Pub/Sub, unlike ordinary decoders, rejects a field
 * with an unknown number or a wrong wire type. This module therefore checks each field's tag, and `protobufjs` checks
 * the values and required fields.
 */
import protobuf from 'protobufjs';

/** Wire types: https://protobuf.dev/programming-guides/encoding#structure */
const LENGTH_DELIMITED = 2;
const START_GROUP = 3;
const END_GROUP = 4;
/** The same nesting limit as in Google's parsers. */
const MAX_DEPTH = 100;

type FieldSpec = Readonly<{
  name: string;
  wire: number;
  packable: boolean;
  inside?: FieldLookup;
  isText: boolean;
}>;
type FieldLookup = (id: number) => FieldSpec | undefined;

export function wireViolation(type: protobuf.Type, data: Buffer): string | undefined {
  try {
    const reader = protobuf.Reader.create(data);
    readFields(reader, fieldsOf(type), data.length, 0);
    type.decode(data);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Reads the fields of a message up to `end`, or of a group up to its end tag. */
function readFields(
  reader: protobuf.Reader,
  lookUpField: FieldLookup,
  end: number,
  depth: number,
  groupFieldNumber = 0,
): void {
  if (depth > MAX_DEPTH) throw new Error(`messages are nested more than ${MAX_DEPTH} deep`);
  while (reader.pos < end) {
    const tag = reader.uint32();
    const [id, wireType] = [tag >>> 3, tag & 7];
    if (wireType === END_GROUP && groupFieldNumber !== 0 && id === groupFieldNumber) return;
    const fieldSpec = lookUpField(id);
    if (fieldSpec === undefined) throw new Error(`the message has an unknown field, number ${id}`);
    if (wireType !== fieldSpec.wire && !(fieldSpec.packable && wireType === LENGTH_DELIMITED)) {
      throw new Error(`the field ${fieldSpec.name}, number ${id}, has the wire type ${wireType}`);
    }
    if (wireType === START_GROUP && fieldSpec.inside)
      readFields(reader, fieldSpec.inside, end, depth + 1, id);
    else if (wireType !== LENGTH_DELIMITED) reader.skipType(wireType);
    else readLengthDelimited(reader, fieldSpec, end, depth);
  }
  if (reader.pos > end) throw new Error('a field ends behind its message');
  if (groupFieldNumber !== 0) throw new Error('a group has no end');
}

function readLengthDelimited(
  reader: protobuf.Reader,
  fieldSpec: FieldSpec,
  end: number,
  depth: number,
): void {
  const length = reader.uint32();
  const fieldEnd = reader.pos + length;
  if (fieldEnd > end) throw new Error(`the field ${fieldSpec.name} ends behind its message`);
  if (fieldSpec.inside) return readFields(reader, fieldSpec.inside, fieldEnd, depth + 1);
  if (fieldSpec.isText)
    new TextDecoder('utf-8', { fatal: true }).decode(reader.buf.subarray(reader.pos, fieldEnd));
  if (fieldSpec.packable) {
    while (reader.pos < fieldEnd) reader.skipType(fieldSpec.wire);
    if (reader.pos > fieldEnd) throw new Error(`the field ${fieldSpec.name} has a value that is cut off`);
    return;
  }
  reader.skip(length);
}

const fieldsOf =
  (type: protobuf.Type): FieldLookup =>
  (id) => {
    const field = type.fieldsById[id];
    return field === undefined ? undefined : toFieldSpec(field.resolve());
  };

function toFieldSpec(field: protobuf.Field): FieldSpec {
  const { name, type, resolvedType } = field;
  if (field instanceof protobuf.MapField)
    return { ...scalarFieldSpec(name, 'bytes'), isText: false, inside: mapEntryFields(field) };
  if (resolvedType instanceof protobuf.Type) {
    const isGroup = field.delimited;
    const nestedFields = fieldsOf(resolvedType);
    return {
      name,
      wire: isGroup ? START_GROUP : LENGTH_DELIMITED,
      packable: false,
      inside: nestedFields,
      isText: false,
    };
  }
  const fieldSpec = scalarFieldSpec(name, resolvedType instanceof protobuf.Enum ? 'int32' : type);
  return { ...fieldSpec, packable: field.repeated && fieldSpec.wire !== LENGTH_DELIMITED };
}

/** A map is encoded as repeated messages with the key in field 1 and the value in field 2. */
function mapEntryFields(map: protobuf.MapField): FieldLookup {
  const value = new protobuf.Field('value', 2, map.type);
  value.resolvedType = map.resolvedType;
  value.resolved = true;
  return (id) => (id === 1 ? scalarFieldSpec('key', map.keyType) : id === 2 ? toFieldSpec(value) : undefined);
}

const scalarFieldSpec = (name: string, type: string): FieldSpec => ({
  name,
  wire: protobuf.types.basic[type as keyof typeof protobuf.types.basic],
  packable: false,
  isText: type === 'string',
});
