SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('52kbir2pVus0Yj6dDpXSyhakYlNap2axVgAboupkyio', 1, 1, 'd1ab6320-ac9a-4153-ad49-817280534ab2', 'ifgazubu-YRpPiZ9o3VJQK8O9ZhmFzPGWlAjf2izSY4', '1799566315650615414', 30000, 691200000, 0, 1799566316140, 1800261116118, 1799566308532219);

INSERT INTO outbox.outbox_bound (one, bound_ms) VALUES (true, 1799566015917);

INSERT INTO outbox.outbox_counter (key, epoch, next, outboxed, topic, alias, name) VALUES ('invoices:customer', '02c46a72-41f8-41dc-9e05-31fc9b7c747b', 3, 2, 'projects/test-project/topics/invoices', NULL, 'invoices:customer');

INSERT INTO outbox.outbox_row (id, topic, message, key, epoch, number, after, payload, slot_group, slot_count, shard, state, created_ms, due_ms, owner, until_ms, attempts, next_try_ms, failure, sent_ms, version) VALUES ('TyJqXfwwUf2GM0DM8J3zKufSHo9WfHGNZIrXDgEqTv0', 'projects/test-project/topics/invoices', '\x01000001297b226964223a2254794a7158667777556632474d30444d384a337a4b756653486f39576648474e5a49725844674571547630222c227075626c69736854696d654d73223a313739393536363331353931342c2261747472696275746573223a7b2264656475704964223a2235323664323963382d646363612d343461312d386239382d626638346234386239333138222c226f726967696e5075626c69736854696d65223a22323032372d30312d31305430373a33313a35352e3839315a222c2273657175656e6365223a2231222c2273657175656e63654b6579223a22696e766f696365733a637573746f6d6572222c2273657175656e636545706f6368223a2230326334366137322d343166382d343164632d396530352d333166633962376337343762227d7d226465706f73697422', 'invoices:customer', '02c46a72-41f8-41dc-9e05-31fc9b7c747b', 1, 0, NULL, NULL, 1, 2, 0, 1799566315920, 1799566315920, NULL, 0, 0, 0, NULL, NULL, 1);
INSERT INTO outbox.outbox_row (id, topic, message, key, epoch, number, after, payload, slot_group, slot_count, shard, state, created_ms, due_ms, owner, until_ms, attempts, next_try_ms, failure, sent_ms, version) VALUES ('Frz0YjIV-t0dLZ5-ijQ_bDlgvHIQNss00UPNeXYYa7o', 'projects/test-project/topics/invoices', '\x01000001297b226964223a2246727a30596a49562d7430644c5a352d696a515f62446c67764849514e7373303055504e6558595961376f222c227075626c69736854696d654d73223a313739393536363331363133362c2261747472696275746573223a7b2264656475704964223a2231613734376336642d313864632d343066632d393834632d383133653038316431373766222c226f726967696e5075626c69736854696d65223a22323032372d30312d31305430373a33313a35362e3133315a222c2273657175656e6365223a2232222c2273657175656e63654b6579223a22696e766f696365733a637573746f6d6572222c2273657175656e636545706f6368223a2230326334366137322d343166382d343164632d396530352d333166633962376337343762227d7d2274656122', 'invoices:customer', '02c46a72-41f8-41dc-9e05-31fc9b7c747b', 2, 1, NULL, NULL, 1, 2, 0, 1799566316138, 1799566316138, NULL, 0, 0, 0, NULL, NULL, 4);

INSERT INTO outbox.outbox_stream (key, epoch, sent, owner, until_ms, attempts, next_try_ms, blocked, parked_ms, watch_due_ms, version) VALUES ('invoices:customer', '02c46a72-41f8-41dc-9e05-31fc9b7c747b', 0, NULL, 0, 1, 1799566326083, NULL, NULL, NULL, 3);

SELECT pg_catalog.setval('inbox.inbox_revision', 1799566308532219, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 4, true);
