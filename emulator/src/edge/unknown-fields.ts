/**
 * Rejects create and update requests with fields that this server's protos lack. Decoding would drop them silently, so
 * a newer client could request a feature, such as a queue's HTTP target, and assume that it applies.
 */
import protobuf from 'protobufjs';
import type { Definition } from './protos.ts';
import { unimplemented } from './status.ts';
import { withRequestBytesCheck } from './unary.ts';

export const withUnknownFieldCheck = (definition: Definition): Definition =>
  withRequestBytesCheck(definition, /^(?:Create|Update)/, (bytes, { request }) => {
    const field = findUnknownField(bytes, request);
    if (field === undefined) return;
    throw unimplemented(`${request.name} has field ${field} (by number), which this server does not know.`);
  });

/** Returns the path of the first unknown field, such as `2.17` for field 17 of field 2. The bytes must be decodable. */
function findUnknownField(bytes: Uint8Array, type: protobuf.Type): string | undefined {
  const reader = protobuf.Reader.create(bytes);
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    const field = type.fieldsById[tag >>> 3];
    if (field === undefined) return String(tag >>> 3);
    if (field.map || !(field.resolvedType instanceof protobuf.Type)) {
      reader.skipType(tag & 7);
      continue;
    }
    const nestedFieldPath = findUnknownField(reader.bytes(), field.resolvedType);
    if (nestedFieldPath !== undefined) return `${field.id}.${nestedFieldPath}`;
  }
  return undefined;
}
