/** Rejects unsupported options with an error that names them, so that no option is silently ignored. */
import { camelCase, snakeCase } from '../edge/proto-json.ts';
import { invalidArgument, unimplemented } from '../edge/status.ts';
import type { FieldMask } from './wire.ts';

/** Throws UNIMPLEMENTED for the first of `fields` (in camel case) that the request sets. */
export function rejectUnsupportedFields(resource: string, message: object, fields: readonly string[]): void {
  for (const [field, value] of Object.entries(message)) {
    if (fields.includes(field) && isSet(value)) {
      throw unimplemented(`${resource}.${snakeCase(field)} is not implemented by this server`);
    }
  }
}

function isSet(value: unknown): boolean {
  if (value === null || value === undefined || value === false || value === '' || value === 0) return false;
  if (Array.isArray(value)) return value.length > 0;
  // An empty object counts as unset, because the proto loader returns `{}` for an unset map. An empty protobuf message
  // therefore counts as unset too.
  if (typeof value === 'object') return Object.keys(value).length > 0;
  return true;
}

/**
 * Returns the update mask's paths in camel case. Throws INVALID_ARGUMENT if the mask is empty, or has a nested path in
 * a field that is not listed in `nestableFields`.
 */
export function maskedFields(
  mask: FieldMask | null,
  requestName: string,
  nestableFields: readonly string[] = [],
): readonly string[] {
  if (mask === null || mask.paths.length === 0) {
    throw invalidArgument(
      `The update_mask in the ${requestName} must be set, and must contain a non-empty paths list.`,
    );
  }
  return mask.paths.map((path) => {
    const field = camelCase(path);
    const [topLevelField = '', ...subfields] = field.split('.');
    if (path === '*' || (subfields.length > 0 && !nestableFields.includes(topLevelField))) {
      throw invalidArgument(`Invalid update_mask path ${path} in the ${requestName}: name a whole field.`);
    }
    return field;
  });
}
