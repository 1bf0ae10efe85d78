/** SQL fragments that several of the outbox's statements share. */

export const NOW_MS_SQL = `floor(extract(epoch from clock_timestamp()) * 1000)::bigint`;

/** Marks a row as sent, which hides it from passes. */
export const MARK_SENT_SQL = `state = 1, owner = null, due_ms = null, sent_ms = ${NOW_MS_SQL}`;

export const nextVersionSqlOf = (schema: string): string => `nextval('${schema}.outbox_write')`;
