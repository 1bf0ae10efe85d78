/**
 * Parses a message's data as JSON and validates it with any Standard Schema (https://standardschema.dev), such as one
 * from zod, valibot or arktype.
 *
 * Invalid data can never succeed, so it is dead-lettered. Only the handler gets the parsed value. Middleware sees
 * bytes.
 */
import { PermanentError, refused, textOf } from './core/errors.ts';
import type { Context, Handler } from './core/handler.ts';
import { decodeJson } from './input/json.ts';
import type { Message } from './core/message.ts';
import type { Check } from './core/options.ts';
import type { Outcome } from './core/outcome.ts';
import { propertyOf } from './core/shown-value.ts';

/** The part of Standard Schema version 1 that the library uses. `Body` is the schema's output type. */
export type BodySchema<Body> = Readonly<{
  '~standard': Readonly<{
    version: 1;
    vendor: string;
    validate(value: unknown): Verdict<Body> | Promise<Verdict<Body>>;
    types?: Readonly<{ input: unknown; output: Body }> | undefined;
  }>;
}>;

type Verdict<Body> = Readonly<{ value: Body; issues?: undefined }> | Readonly<{ issues: readonly Issue[] }>;

type Issue = Readonly<{
  message: string;
  path?: readonly (PropertyKey | Readonly<{ key: PropertyKey }>)[] | undefined;
}>;

/** A message with its data parsed and checked by a schema. */
export type TypedMessage<Body> = Message & Readonly<{ body: Body }>;

/** A handler that receives the validated `body` in addition to the message's other fields. */
export type TypedHandler<Body> = (message: TypedMessage<Body>, context: Context) => Promise<Outcome>;

/** How many validation issues an error lists. A dead letter's error text is limited to 1,024 bytes. */
const NAMED_ISSUES = 5;

/**
 * Converts a typed handler to a plain handler. Data that is not UTF-8 JSON, or that fails the schema, is
 * dead-lettered as `INVALID_DATA`. The error names the path, such as `items.0.price: expected number`. An integer
 * that is too large for a number reaches the schema as a bigint.
 */
export function withBody<Body>(schema: BodySchema<Body>, handler: TypedHandler<Body>): Handler {
  return async (message, context) =>
    handler({ ...message, body: await validateBody(schema, message.data) }, context);
}

/** Returns the schema's output for the data. Rejects with PermanentError `INVALID_DATA`. */
export async function validateBody<Body>(schema: BodySchema<Body>, data: Uint8Array): Promise<Body> {
  const verdict = await schema['~standard'].validate(parseBody(data));
  if (verdict.issues === undefined) return verdict.value;
  throw invalid(verdict.issues.slice(0, NAMED_ISSUES).map(shown).join('; '));
}

export const standardSchema: Check = (path, value) => {
  if (typeof propertyOf(propertyOf(value, '~standard'), 'validate') === 'function') return;
  throw refused(path, value, 'a Standard Schema, for example from zod, valibot or arktype');
};

/** Throws PermanentError `INVALID_DATA` unless the data is JSON in UTF-8. */
export function parseBody(data: Uint8Array): unknown {
  try {
    return decodeJson(data, 'it', BigInt);
  } catch (error) {
    throw invalid(`${textOf(error).replace(/\.$/, '')}. Expected: JSON in UTF-8.`, error);
  }
}

function shown({ message, path = [] }: Issue): string {
  const keys = path.map((part) => String(typeof part === 'object' ? part.key : part));
  return keys.length === 0 ? message : `${keys.join('.')}: ${message}`;
}

const invalid = (what: string, cause?: unknown): PermanentError =>
  new PermanentError('INVALID_DATA', `The message data is invalid: ${what}`, { cause });
