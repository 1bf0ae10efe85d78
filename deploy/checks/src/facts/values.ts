/**
 * Helpers that read values from a Terraform plan: strings, the last segment of a resource name, and nested attributes.
 */
import { type Json, listOf, objectOf, textOf } from '../module.ts';

export const text = (value: Json | undefined): string =>
  Array.isArray(value) ? value.map((item: Json) => textOf(item)).join(',') : textOf(value);

export const last = (value: Json | undefined): string => text(value).split('/').at(-1) ?? '';

export function at(value: Json | undefined, ...path: readonly string[]): Json | undefined {
  const [name, ...rest] = path;
  if (name === undefined) return value;
  const inner = objectOf(value)[name];
  // Terraform represents a nested block as a list, so use its first element.
  return at(Array.isArray(inner) && typeof inner[0] === 'object' ? (inner[0] as Json) : inner, ...rest);
}

export const texts = (...values: readonly (Json | undefined)[]): string => values.map(text).join('-');

/** Returns the indexes of a planned Firestore field. */
export const indexesOf = (field: Json): readonly Readonly<{ order: string; queryScope: string }>[] =>
  listOf(objectOf(at(field, 'index_config'))['indexes']).map((index) => ({
    order: text(at(index, 'order') ?? at(index, 'array_config')),
    queryScope: text(at(index, 'query_scope')),
  }));
