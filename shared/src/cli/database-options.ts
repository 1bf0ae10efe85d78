/** The options that locate a Postgres or MongoDB database. Errors never show a URL, which may contain a password. */
import { withDefault } from '../core/parameters.ts';
import { type Environment, optional } from '../environment/index.ts';
import { IDENTIFIER_RULE, isIdentifier } from '../postgres/names.ts';
import { describePostgres, parsePostgresUrl, POSTGRES_URL_FORMS } from '../postgres/url.ts';
import type { CommandParameter } from './command.ts';
import { customParameter, reject } from './parameters.ts';

/** Without `url`, libpq's environment variables locate Postgres. */
export type DatabaseLocation = Readonly<{ url?: string; schema: string }>;

export type StoreLocation =
  | DatabaseLocation
  | Readonly<{ project: string; database: string; collection?: string; rows?: string }>;

export function describeStore(store: StoreLocation): string {
  if ('database' in store)
    return `Firestore database ${store.database} of ${store.project}, collection ${store.rows ?? store.collection}`;
  const { url, schema } = store;
  if (url === undefined) return `Postgres at ${process.env['PGHOST']} (PGHOST), schema ${schema}`;
  if (!isMongodb(url)) return describePostgres(url, schema);
  // A second or late `@` means an unescaped password, so no part of that URL is safe to show.
  const place = /^[^/]+\/\/(?:[^@/?]*@)?([^@?=]*)(?:\?[^@]*)?$/.exec(url)?.[1];
  return `MongoDB${place === undefined ? '' : ` at ${place}`}, collection ${schema}`;
}

export const isMongodb = (url: string | undefined): url is string =>
  /^mongodb(?:\+srv)?:\/\//.test(url ?? '');

export const parseIdentifier = (text: string, label: string): string =>
  isIdentifier(text) ? text : reject(label, text, IDENTIFIER_RULE);

export const schemaParameter = (help: string, defaultName: string): CommandParameter<string> =>
  withDefault(customParameter(help, parseIdentifier, 'NAME'), defaultName);

export function checkPostgresUrl(text: string, label: string): string {
  if (parsePostgresUrl(text) !== undefined) return text;
  throw new Error(`${label} is not a Postgres URL. Expected: ${POSTGRES_URL_FORMS}.`);
}

export function readDatabase(
  { url, schema }: Readonly<{ url: string | undefined; schema: string }>,
  environment: Environment,
): DatabaseLocation {
  if (url !== undefined) return { url, schema };
  if (optional(environment, 'PGHOST') !== undefined) return { schema };
  throw new Error(
    'Missing --url. Pass postgresql://user@host:5432/database, or set DATABASE_URL or PGHOST. Under dev, export the variables in .pubsub-guarantees/dev.env.',
  );
}
