/**
 * Where the tables of a command are: options, or the environment. Pure.
 */
import { type Environment, optional } from '../environment/index.ts';
import { IDENTIFIER_RULE, isIdentifier } from '../postgres/names.ts';
import { parsePostgresUrl, POSTGRES_URL_FORMS } from '../postgres/url.ts';
import { CommandLineError } from './usage.ts';

export type Database = Readonly<{
  /** Holds a password: never shown. Undefined: the variables of libpq say where Postgres is. */
  url?: string;
  schema: string;
}>;

const A_URL = 'postgresql://user@host:5432/database';

export const isMongodb = (url: string | undefined): url is string =>
  /^mongodb(?:\+srv)?:\/\//.test(url ?? '');

/** `standard`: the schema where none is given. Throws CommandLineError. */
export function databaseOf(
  values: Readonly<{ url?: string; schema?: string }>,
  environment: Environment,
  standard: string,
  checkUrl = urlOf,
): Database {
  const { schema = standard } = values;
  if (!isIdentifier(schema))
    throw new CommandLineError(`--schema is ${JSON.stringify(schema)}; accepted: ${IDENTIFIER_RULE}`);
  const url = values.url ?? optional(environment, 'DATABASE_URL');
  if (url === undefined && optional(environment, 'PGHOST') === undefined)
    throw new CommandLineError(`--url is not given; accepted: ${A_URL}, or DATABASE_URL`);
  return { schema, ...(url !== undefined && { url: checkUrl('--url', url) }) };
}

/** What is refused is not shown: it has a password. */
export function urlOf(option: string, text: string): string {
  if (parsePostgresUrl(text) !== undefined) return text;
  throw new CommandLineError(`${option} is no URL of Postgres; accepted: ${POSTGRES_URL_FORMS}`);
}
