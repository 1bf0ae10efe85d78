/** Translates deprecated option names. Validation stays with the current function. */

/** Maps each deprecated option name to its current name. */
type OptionRenames = Readonly<Record<string, string>>;

/**
 * Returns a copy of `options` with the current names. If both names of an option are set, the deprecated name is kept,
 * so that the current function rejects it. A value that is not an object is returned unchanged for the same reason.
 */
export function renameOptions<Current>(options: unknown, renames: OptionRenames): Current {
  if (typeof options !== 'object' || options === null) return options as Current;
  const usedRenames = Object.entries(renames).filter(([deprecatedName]) => deprecatedName in options);
  if (usedRenames.length === 0) return options as Current;
  const renamedOptions: Record<string, unknown> = { ...options };
  for (const [deprecatedName, currentName] of usedRenames) {
    const value: unknown = Reflect.get(options, deprecatedName);
    if (value !== undefined && renamedOptions[currentName] !== undefined) continue;
    renamedOptions[currentName] ??= value;
    delete renamedOptions[deprecatedName];
  }
  return renamedOptions as Current;
}

/**
 * Wraps a function whose argument at `optionsIndex` is an options object. Declare the result as `typeof current & Wider`:
 * editors then show the current function's documentation, and mark only calls that use a deprecated name.
 */
export function withRenamedOptions<Result>(
  currentFunction: (...values: never[]) => Result,
  optionsIndex: number,
  renames: OptionRenames,
): (...values: unknown[]) => Result {
  return (...values) =>
    currentFunction(
      ...(values.map((value, index) =>
        index === optionsIndex ? renameOptions(value, renames) : value,
      ) as never[]),
    );
}
