/** Translates deprecated option names. Validation stays with the current function. */

/** Maps each deprecated option name to its current name. */
type Names = Readonly<Record<string, string>>;

/**
 * Returns a copy of `options` with the current names. If both names of an option are set, the deprecated name is kept,
 * so that the current function rejects it. A value that is not an object is returned unchanged for the same reason.
 */
export function renameOptions<Current>(options: unknown, names: Names): Current {
  if (typeof options !== 'object' || options === null) return options as Current;
  const usedRenames = Object.entries(names).filter(([deprecated]) => deprecated in options);
  if (usedRenames.length === 0) return options as Current;
  const renamed: Record<string, unknown> = { ...options };
  for (const [deprecated, current] of usedRenames) {
    const value: unknown = Reflect.get(options, deprecated);
    if (value !== undefined && renamed[current] !== undefined) continue;
    renamed[current] ??= value;
    delete renamed[deprecated];
  }
  return renamed as Current;
}

/**
 * Wraps a function whose argument at `position` is an options object. Declare the result as `typeof current & Wider`:
 * editors then show the current function's documentation, and mark only calls that use a deprecated name.
 */
export function withRenamedOptions<Result>(
  current: (...values: never[]) => Result,
  position: number,
  names: Names,
): (...values: unknown[]) => Result {
  return (...values) =>
    current(
      ...(values.map((value, index) =>
        index === position ? renameOptions(value, names) : value,
      ) as never[]),
    );
}
