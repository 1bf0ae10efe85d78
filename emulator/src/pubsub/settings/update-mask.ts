/** Resolves an update mask, whose paths can name subfields at any depth, into new values for whole fields. */
import protobuf from 'protobufjs';
import { camelCase, fieldAt, snakeCase } from '../../edge/proto-json.ts';
import { decode, pubsubType } from '../../edge/protos.ts';
import { invalidArgument, type StatusError } from '../../edge/status.ts';
import type { FieldMask } from '../wire.ts';

type ResourceType = 'Topic' | 'Subscription' | 'Snapshot';
type Message = Readonly<Record<string, unknown>>;

type MaskedUpdate<Resource> = Readonly<{
  /** The top-level fields that change, in camel case. The caller must reject any that it cannot update. */
  fields: readonly string[];
  /** The current resource with the masked values replaced. They are not validated yet. */
  request: Resource;
}>;

/** Throws INVALID_ARGUMENT for an empty mask, a map key, or an unknown or output-only subfield. */
export function resolveMask<Resource extends Message>(
  type: ResourceType,
  mask: FieldMask | null,
  current: Resource,
  requested: Resource,
): MaskedUpdate<Resource> {
  if (mask === null || mask.paths.length === 0) {
    throw invalidArgument(
      `The update_mask in the Update${type}Request must be set, and must contain a non-empty paths list.`,
    );
  }
  const fields = new Set<string>();
  let request = current;
  for (const path of mask.paths) {
    const [field = '', ...names] = camelCase(path).split('.');
    // For compatibility, a path that continues after a schema setting updates that setting.
    const subfields = findSubfields(type, field, field === 'schemaSettings' ? names.slice(0, 1) : names);
    if (subfields === undefined) throw notUpdatableError(type, path);
    fields.add(field);
    request = { ...request, [field]: replaceAt(subfields, request[field], requested[field]) };
  }
  return { fields: [...fields], request };
}

export const notUpdatableError = (type: ResourceType, path: string): StatusError =>
  invalidArgument(
    `Invalid update_mask provided in the Update${type}Request: '${snakeCase(path)}' cannot be updated.` +
      (/[.*]/.test(path) ? ' Name a whole field, or a writable subfield of a message.' : ''),
  );

/** Returns the descriptors along a path below `field`, or undefined if the path is not writable. */
function findSubfields(
  type: ResourceType,
  field: string,
  names: readonly string[],
): readonly protobuf.Field[] | undefined {
  const subfields: protobuf.Field[] = [];
  for (const name of names) {
    const parent = subfields.at(-1) ?? fieldAt(pubsubType(type), field);
    if (!(parent?.resolvedType instanceof protobuf.Type) || parent.repeated) return undefined;
    const subfield = fieldAt(parent.resolvedType, name);
    if (!subfield || subfield.getOption('(google.api.field_behavior)') === 'OUTPUT_ONLY') return undefined;
    subfields.push(subfield);
  }
  return subfields;
}

/** Returns `current` with the value at the path taken from `requested`. An absent value resets the subfield. */
function replaceAt(
  [field, ...rest]: readonly protobuf.Field[],
  current: unknown,
  requested: unknown,
): unknown {
  if (field === undefined) return requested;
  // Resetting a subfield must not create its parent, because even an empty retry policy has an effect.
  if (!current && !requested) return null;
  const defaults = decode(field.parent as protobuf.Type, new Uint8Array());
  const message = { ...defaults, ...(current as Message | null) };
  const value = replaceAt(rest, message[field.name], ((requested ?? defaults) as Message)[field.name]);
  // Setting a member of a oneof clears the other members.
  if (value) for (const member of field.partOf?.oneof ?? []) message[member] = null;
  return { ...message, [field.name]: value };
}
