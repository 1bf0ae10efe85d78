/**
 * The schema of the google provider for the types that the modules use, as the provider itself prints it
 * (schema-of.ts). It is committed, so that the stand-in provider can serve it without Google's provider.
 *
 * Names, nesting and what is required are in it; what values an argument accepts is not.
 */
import { readFileSync } from 'node:fs';

/** As Terraform writes types in JSON: `"string"`, `["list", "string"]`, `["object", {…}]`. */
export type ValueType =
  | string
  | readonly ['list' | 'set' | 'map', ValueType]
  | readonly ['object', Readonly<Record<string, ValueType>>];

type Attribute = Readonly<{
  type: ValueType;
  /** `computed`: an output that no configuration may set. */
  use: 'required' | 'optional' | 'computed';
}>;

export type NestedBlock = Readonly<{
  nesting: 'list' | 'set' | 'single';
  /** Absent: any number. */
  max?: 1;
  required?: true;
  block: Block;
}>;

export type Block = Readonly<{
  attributes: Readonly<Record<string, Attribute>>;
  blocks: Readonly<Record<string, NestedBlock>>;
}>;

export type ProviderSchema = Readonly<{
  resources: Readonly<Record<string, Block>>;
  data: Readonly<Record<string, Block>>;
}>;

/** The oldest version that the modules accept. */
export const SCHEMA_VERSION = '7.26.0';
export const SCHEMA_FILE = new URL('../schema/google.json', import.meta.url);

export const loadSchema = (): ProviderSchema =>
  JSON.parse(readFileSync(SCHEMA_FILE, 'utf8')) as ProviderSchema;
