/** Rejects unsupported options with an error that names them, so that no option is silently ignored. */
import { snakeCase } from '../../edge/proto-json.ts';
import { unimplemented } from '../../edge/status.ts';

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
