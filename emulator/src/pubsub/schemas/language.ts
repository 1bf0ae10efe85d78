/**
 * The interface of a schema language: parse a definition, validate messages against it, and check whether two revisions
 * are compatible. All operations are pure functions.
 */
export type SchemaType = 'AVRO' | 'PROTOCOL_BUFFER';
export type Encoding = 'JSON' | 'BINARY';

export type MessageValidator = Readonly<{
  /** Returns undefined if the data matches the schema, or else a description of the mismatch. Never throws. */
  violation(encoding: Encoding, data: Buffer): string | undefined;
}>;

export type SchemaLanguage = Readonly<{
  /** Throws an error that describes the problem if the definition is invalid. */
  parse(definition: string): MessageValidator;
  /**
   * Returns undefined if each definition can read the other's messages, or else a sentence that describes the conflict.
   * Both definitions must have passed `parse`.
   */
  conflict(newerDefinition: string, olderDefinition: string): string | undefined;
}>;
