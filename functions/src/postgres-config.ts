/** The variables of claims in Postgres, for `DEDUP_STORE=postgres`. */
import {
  bad,
  badSecret,
  choice,
  type Environment,
  optional,
  required,
} from 'pubsub-guarantees/internal/environment';
import {
  IDENTIFIER_RULE,
  isIdentifier,
  parsePostgresUrl,
  POSTGRES_URL_FORMS,
} from 'pubsub-guarantees/internal/postgres';

export type PostgresConfig = Readonly<{
  /** May hold a password: never shown. */
  url: string;
  schema: string;
  /** Whether the password is a token of the function's own account. */
  byIam: boolean;
  /** How many connections an instance has at most. */
  connections: number;
}>;

const VARIABLES = ['POSTGRES_URL', 'POSTGRES_SCHEMA', 'POSTGRES_IAM', 'POSTGRES_CONNECTIONS'] as const;
const MOST_CONNECTIONS = 100;

/** Throws ConfigError. */
export function postgresConfig(environment: Environment): PostgresConfig {
  const url = required(environment, 'POSTGRES_URL', POSTGRES_URL_FORMS);
  const parsed = parsePostgresUrl(url);
  // The value may hold a password: it is not repeated.
  if (parsed === undefined) throw badSecret('POSTGRES_URL', 'not a URL of Postgres', POSTGRES_URL_FORMS);
  const byIam = choice(environment, 'POSTGRES_IAM', ['off', 'on']) === 'on';
  if (byIam && (parsed.password !== '' || parsed.searchParams.has('password')))
    throw badSecret('POSTGRES_URL', 'a URL with a password', 'one without, because of POSTGRES_IAM=on');
  const schema = optional(environment, 'POSTGRES_SCHEMA') ?? 'claims';
  if (!isIdentifier(schema)) throw bad('POSTGRES_SCHEMA', schema, IDENTIFIER_RULE);
  const text = optional(environment, 'POSTGRES_CONNECTIONS') ?? '10';
  const connections = /^\d{1,3}$/.test(text) ? Number(text) : 0;
  if (connections < 1 || connections > MOST_CONNECTIONS)
    throw bad('POSTGRES_CONNECTIONS', text, `a whole number from 1 to ${MOST_CONNECTIONS}`);
  return { url, schema, byIam, connections };
}

/** Throws ConfigError for a variable that would be without effect. */
export function refusePostgres(environment: Environment): void {
  const given = VARIABLES.find((variable) => optional(environment, variable) !== undefined);
  if (given !== undefined) throw badSecret(given, 'set', 'only with DEDUP_STORE=postgres');
}
