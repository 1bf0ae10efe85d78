/**
 * Protocol Buffers schema support, based on `protobufjs`. A schema is one proto2, proto3 or editions file with one
 * top-level message and no imports (https://cloud.google.com/pubsub/docs/schemas). A revision may add or remove fields
 * that are not required, but may not change existing fields
 * (https://cloud.google.com/pubsub/docs/commit-schema-revision).
 */
import protobuf from 'protobufjs';
import type { MessageValidator, SchemaLanguage } from './language.ts';
import { jsonViolation } from './proto-json.ts';
import { wireViolation } from './proto-wire.ts';

export const protocolBuffer: SchemaLanguage = {
  parse(definition): MessageValidator {
    const type = parseMessageType(definition);
    return {
      violation: (encoding, data) =>
        encoding === 'JSON' ? jsonViolation(type, data) : wireViolation(type, data),
    };
  },
  conflict: (newer, older) =>
    findMessageConflict(parseMessageType(newer), parseMessageType(older), new Set()),
};

function parseMessageType(definition: string): protobuf.Type {
  const { root, imports = [] } = protobuf.parse(definition, new protobuf.Root(), { keepCase: true });
  if (imports.length > 0) throw new Error(`imports are not supported: ${imports[0]}`);
  root.resolveAll();
  const [type, ...extraTypes] = topLevelTypes(root);
  if (!(type instanceof protobuf.Type) || extraTypes.length > 0) {
    throw new Error('a Protocol Buffers schema defines exactly one type at the top, a message');
  }
  return type;
}

/** Returns the messages and enums that are not nested in another message. */
const topLevelTypes = (parentNamespace: protobuf.NamespaceBase): readonly protobuf.ReflectionObject[] =>
  parentNamespace.nestedArray.flatMap((nestedObject) => {
    if (nestedObject instanceof protobuf.Type || nestedObject instanceof protobuf.Enum) return [nestedObject];
    return nestedObject instanceof protobuf.Namespace ? topLevelTypes(nestedObject) : [];
  });

function findMessageConflict(
  newerType: protobuf.Type,
  olderType: protobuf.Type,
  seenTypes: Set<protobuf.Type>,
): string | undefined {
  // A message type can be recursive.
  if (seenTypes.has(newerType)) return undefined;
  seenTypes.add(newerType);
  for (const field of newerType.fieldsArray) {
    const olderField = olderType.fieldsById[field.id];
    const conflict =
      olderField === undefined
        ? requiredFieldConflict(field, 'added')
        : findFieldConflict(field, olderField, seenTypes);
    if (conflict !== undefined) return conflict;
  }
  for (const field of olderType.fieldsArray) {
    const conflict =
      newerType.fieldsById[field.id] === undefined ? requiredFieldConflict(field, 'removed') : undefined;
    if (conflict !== undefined) return conflict;
  }
  return undefined;
}

const requiredFieldConflict = ({ name, required }: protobuf.Field, change: string): string | undefined =>
  required ? `${name} is required and cannot be ${change}.` : undefined;

function findFieldConflict(
  field: protobuf.Field,
  olderField: protobuf.Field,
  seenTypes: Set<protobuf.Type>,
): string | undefined {
  if (field.name !== olderField.name || describeFieldType(field) !== describeFieldType(olderField)) {
    return `${field.name} of type ${describeFieldType(field)} is not compatible with ${olderField.name} of type ${describeFieldType(olderField)}.`;
  }
  const { resolvedType } = field;
  return resolvedType instanceof protobuf.Type && olderField.resolvedType instanceof protobuf.Type
    ? findMessageConflict(resolvedType, olderField.resolvedType, seenTypes)
    : undefined;
}

function describeFieldType(field: protobuf.Field): string {
  if (field instanceof protobuf.MapField) return `map<${field.keyType}, ${field.type}>`;
  return `${field.repeated ? 'repeated ' : field.required ? 'required ' : ''}${field.type}`;
}
