/** The two calls that follow each writer's commit. The writers of one event-loop tick share a statement for each. */
import { tickBatch } from '../../async/tick-batch.ts';
import { jsonOf, type Statement } from '../../postgres/connection.ts';
import type { RelayStore, RowStatus } from '../outbox-store.ts';
import { MARK_SENT_SQL, NOW_MS_SQL, nextVersionSqlOf } from './sql.ts';
import { WRITER_LEASE_PREFIX } from './tables.ts';

type StatusJson = Omit<RowStatus, 'place'> & Readonly<{ place: RowStatus['place'] | null }>;

export function batchedRowCalls(schema: string, query: Statement): Pick<RelayStore, 'look' | 'markSent'> {
  const statusSql = `select id, json_build_object('createdMs', created_ms, 'nowMs', ${NOW_MS_SQL}, 'isSelected', due_ms is not null,
      'isWriters', owner is not null and starts_with(owner, '${WRITER_LEASE_PREFIX}') and until_ms > ${NOW_MS_SQL},
      'place', case when key is not null
        then json_build_object('key', key, 'epoch', epoch, 'number', number, 'after', after) end)::text as answer
    from ${schema}.outbox_row where id = any ($1) and state = 0`;
  const markSentSql = `update ${schema}.outbox_row set ${MARK_SENT_SQL}, version = ${nextVersionSqlOf(schema)} where id = any ($1)`;

  const readStatuses = async (ids: readonly string[]): Promise<ReadonlyMap<unknown, RowStatus>> =>
    new Map(
      (await query('a row', statusSql, [ids])).map((row) => {
        const { place, ...rest } = jsonOf<StatusJson>(row, 'answer');
        return [row['id'], { ...rest, ...(place && { place }) }];
      }),
    );

  return {
    look: tickBatch<string, RowStatus | undefined>(setImmediate, (calls) => {
      const statuses = readStatuses(calls.map(({ item }) => item));
      for (const { item, answer } of calls) answer(statuses.then((statusById) => statusById.get(item)));
    }),
    markSent: tickBatch<readonly string[], void>(setImmediate, (calls) => {
      const update = query('rows', markSentSql, [calls.flatMap(({ item }) => item)]).then(() => {});
      for (const { answer } of calls) answer(update);
    }),
  };
}
