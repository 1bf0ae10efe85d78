/** The one rule for Postgres connection URLs. */

export const POSTGRES_URL_FORMS =
  'postgresql://user@host:5432/database, or postgresql://user@/database?host=/socket/folder';

/**
 * Returns undefined if `text` is not a Postgres URL. libpq and Cloud SQL name a Unix socket with a user but no host,
 * which `pg` accepts and the URL standard does not, so the result then has a placeholder host.
 */
export function parsePostgresUrl(text: string): URL | undefined {
  if (!/^postgres(?:ql)?:\/\/\S[\S ]*$/.test(text)) return undefined;
  return URL.parse(text) ?? URL.parse(text.replace('@/', '@socket/')) ?? undefined;
}
