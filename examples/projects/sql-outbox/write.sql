-- Commits 125 order events, and rolls back 25. Usage: psql -v writer=WRITER_NAME -f write.sql
-- It does not lock the order, so only the outbox orders concurrent writers.
select
  'begin',
  format(
    $$insert into outbox.outbox (id, aggregate_type, aggregate_id, type, payload)
      values (gen_random_uuid(), 'order', %s, 'OrderChanged', %L)$$,
    step % 10, json_build_object('writer', :'writer', 'step', step)),
  'select pg_sleep(random() * 0.01)',
  case when step % 6 = 5 then 'rollback' else 'commit' end
from generate_series(0, 149) step \gexec
