/**
 * Avro schema support, based on `avsc`. It parses definitions, validates messages and checks that revisions can read
 * each other's data (https://avro.apache.org/docs/1.11.1/specification/#schema-resolution).
 */
import { createRequire } from 'node:module';
import type avsc from 'avsc';
import { checkJsonDepth } from '../../../../shared/src/input/index.ts';
import { binaryViolation } from './avro-binary.ts';
import { jsonViolation } from './avro-json.ts';
import { isObject } from './json.ts';
import type { MessageValidator, SchemaLanguage } from './language.ts';

export const avro: SchemaLanguage = {
  parse(definition): MessageValidator {
    const type = parseType(definition);
    return {
      violation: (encoding, data) =>
        encoding === 'JSON' ? jsonViolation(type, data) : binaryViolation(loadAvsc(), type, data),
    };
  },
  conflict(newerDefinition, olderDefinition) {
    const [next, previousType] = [parseType(newerDefinition), parseType(olderDefinition)];
    return findResolutionError(next, previousType) ?? findResolutionError(previousType, next);
  },
};

type Avsc = typeof avsc;
type LoadedAvsc = Readonly<{ Type: Avsc['Type']; long: avsc.Type; string: avsc.Type }>;

let cachedAvsc: LoadedAvsc | undefined;

/**
 * Loads `avsc` on first use, because loading it takes longer than starting a server and most servers have no schemas.
 */
function loadAvsc(): LoadedAvsc {
  if (cachedAvsc === undefined) {
    const { Type, types } = createRequire(import.meta.url)('avsc') as Avsc;
    cachedAvsc = { Type, long: createLongType(types), string: Type.forSchema('string') };
  }
  return cachedAvsc;
}

function parseType(definition: string): avsc.Type {
  checkJsonDepth(definition, 'the schema');
  const schema = JSON.parse(definition) as unknown;
  if (typeof schema !== 'object' || schema === null || Array.isArray(schema)) {
    throw new Error('an Avro schema is a JSON object that defines one type');
  }
  const { Type, long } = loadAvsc();
  const options = { registry: { long }, wrapUnions: 'always', omitRecordMethods: true } as const;
  // The `registry` option only replaces the type name `long`. A long with a logical type is declared as an object, so
  // this hook replaces it.
  const typeHook = (schemaNode: unknown) =>
    isObject(schemaNode) && schemaNode['type'] === 'long' ? long : undefined;
  return Type.forSchema(schema as avsc.schema.AvroSchema, { ...options, typeHook });
}

/** A 64-bit long type. Without it, avsc rejects values that a JavaScript number cannot represent. */
const createLongType = ({ LongType }: Avsc['types']): avsc.Type =>
  LongType.__with({
    fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
    toBuffer(value: bigint) {
      const bytes = Buffer.alloc(8);
      bytes.writeBigInt64LE(value);
      return bytes;
    },
    fromJSON: BigInt,
    toJSON: Number,
    isValid: (value: unknown) => typeof value === 'bigint',
    compare: (a: bigint, b: bigint) => (a < b ? -1 : a > b ? 1 : 0),
  });

function findResolutionError(reader: avsc.Type, writer: avsc.Type): string | undefined {
  try {
    reader.createResolver(writer);
    return undefined;
  } catch (error) {
    return `${(error as Error).message.replace(/\s+/g, ' ')}.`;
  }
}
