/** An invalid option. The command prints the message and exits with code 2. */
export class OptionError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'OptionError';
  }
}

/** Runs `validate` and rethrows its error as an OptionError. */
export function withOptionError<Value>(validate: () => Value): Value {
  try {
    return validate();
  } catch (error) {
    throw new OptionError(error instanceof Error ? error.message : String(error));
  }
}

/** Returns `{ [name]: value }`, or an empty object if the value is undefined. */
export function optionalField<Name extends string, Value>(
  name: Name,
  value: Value | undefined,
): Readonly<Partial<Record<Name, Value>>> {
  const fields: Partial<Record<Name, Value>> = {};
  if (value !== undefined) fields[name] = value;
  return fields;
}
