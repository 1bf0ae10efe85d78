"""Commits 125 order events, and rolls back 25. Usage: python3 write.py WRITER_NAME"""
import os
import sys
import uuid

import psycopg
from psycopg.types.json import Jsonb

with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as connection:
    for step in range(150):
        order = step % 10
        with connection.transaction():
            (version,) = connection.execute(
                "update orders set version = version + 1 where id = %s returning version", [order]
            ).fetchone()
            connection.execute(
                "insert into outbox.outbox (id, aggregate_type, aggregate_id, type, payload)"
                " values (%s, 'order', %s, 'OrderChanged', %s)",
                [uuid.uuid4(), order, Jsonb({"writer": sys.argv[1], "step": step, "version": version})],
            )
            if step % 6 == 5:
                raise psycopg.Rollback
