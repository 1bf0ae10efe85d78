/** Reads the variables for `DEDUP_STORE=postgres`. */
import { bad, badSecret, choice, type Environment, optional, required } from 'pubsub-guarantees/environment';
import {
  IDENTIFIER_RULE,
  isIdentifier,
  parsePostgresUrl,
  POSTGRES_URL_FORMS,
} from 'pubsub-guarantees/internal/postgres';

export type PostgresConfig = Readonly<{
  /** May contain a password, so never log it. */
  url: string;
  schema: string;
  /** Whether the password is a token of the function's own account. */
  byIam: boolean;
  /** The connection limit per instance. */
  connections: number;
}>;

const POSTGRES_VARIABLES = [
  'POSTGRES_URL',
  'POSTGRES_SCHEMA',
  'POSTGRES_IAM',
  'POSTGRES_CONNECTIONS',
] as const;
const MAX_CONNECTIONS = 100;

/** Throws ConfigError. */
export function postgresConfig(environment: Environment): PostgresConfig {
  const url = required(environment, 'POSTGRES_URL', POSTGRES_URL_FORMS);
  const parsedUrl = parsePostgresUrl(url);
  // The value may contain a password, so the error omits it.
  if (parsedUrl === undefined) throw badSecret('POSTGRES_URL', 'not a Postgres URL', POSTGRES_URL_FORMS);
  const usesIamLogin = choice(environment, 'POSTGRES_IAM', ['off', 'on']) === 'on';
  if (usesIamLogin && (parsedUrl.password !== '' || parsedUrl.searchParams.has('password')))
    throw badSecret(
      'POSTGRES_URL',
      'a URL with a password',
      'a URL without a password, because POSTGRES_IAM=on',
    );
  const schema = optional(environment, 'POSTGRES_SCHEMA') ?? 'claims';
  if (!isIdentifier(schema)) throw bad('POSTGRES_SCHEMA', schema, IDENTIFIER_RULE);
  const text = optional(environment, 'POSTGRES_CONNECTIONS') ?? '10';
  const maxConnections = /^\d{1,3}$/.test(text) ? Number(text) : 0;
  if (maxConnections < 1 || maxConnections > MAX_CONNECTIONS)
    throw bad('POSTGRES_CONNECTIONS', text, `an integer from 1 to ${MAX_CONNECTIONS}`);
  return { url, schema, byIam: usesIamLogin, connections: maxConnections };
}

/** Throws ConfigError if a Postgres variable is set for another store. */
export function rejectPostgresVariables(environment: Environment): void {
  const unexpectedVariable = POSTGRES_VARIABLES.find(
    (variable) => optional(environment, variable) !== undefined,
  );
  if (unexpectedVariable !== undefined)
    throw badSecret(unexpectedVariable, 'set', 'no value, unless DEDUP_STORE=postgres');
}
