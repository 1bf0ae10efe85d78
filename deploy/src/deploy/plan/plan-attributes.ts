/** Reads the nested attributes of a resource in a Terraform plan. */

/**
 * Lists the attributes that are set, by their paths. Terraform stores a block as a list, so the items of a list share a
 * path, except that each variable of a container has its own.
 */
export function flatten(
  value: unknown,
  path: readonly string[] = [],
): readonly (readonly [string, string])[] {
  if (!value) return [];
  if (typeof value !== 'object')
    return [[path.join('.'), typeof value === 'string' ? value : JSON.stringify(value)]];
  return Object.entries(value).flatMap(([key, item]: [string, unknown]) => {
    if (!Array.isArray(value)) return flatten(item, [...path, key]);
    const { name, ...variable } = Object(item) as Readonly<{ name?: string }>;
    return path.at(-1) === 'env' && name
      ? flatten(JSON.stringify(flatten(variable)), [...path, name])
      : flatten(item, path);
  });
}
