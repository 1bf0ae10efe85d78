/** `pubsub-guarantees/internal/postgres`: the rules for Postgres settings, which load no client. */
export { IDENTIFIER_RULE, isIdentifier } from './names.ts';
export { parsePostgresUrl, POSTGRES_URL_FORMS } from './url.ts';
