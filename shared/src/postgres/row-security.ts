/** Detects row-level security on a store's tables. Postgres hides such rows without an error, so the store looks idle. */
import type { Log } from '../core/log.ts';

/**
 * Lists the tables in schema $1, among the comma-separated names $2, whose rows may be hidden from this account. A policy
 * that allows every row is harmless, and so is the job store's own policy.
 */
export const HIDDEN_TABLES_SQL = `select string_agg(n.nspname || '.' || c.relname, ', ' order by c.relname)
  from pg_class c join pg_namespace n on n.oid = c.relnamespace
  where n.nspname = $1 and c.relname = any (string_to_array($2, ',')::name[]) and row_security_active(c.oid)
    and (select bool_and(p.polpermissive)
        and bool_or(p.polcmd = '*' and (p.polname = 'own_roles' or pg_get_expr(p.polqual, c.oid) = 'true'))
      from pg_policy p where p.polrelid = c.oid
        and exists (select from unnest(p.polroles) r where r = 0 or pg_has_role(r, 'usage'))) is not true`;

export function warnOfRowSecurity(log: Log, tables: string): void {
  log.warn(
    `Row-level security can hide rows of ${tables} from this account, and hidden rows are never processed. ` +
      'Give the account a policy with USING (true) and no restrictive policy, or connect as the owner without FORCE ROW LEVEL SECURITY.',
    { event: 'postgres_row_security' },
  );
}
