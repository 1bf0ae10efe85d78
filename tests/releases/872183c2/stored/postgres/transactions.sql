SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('52kbir2pVus0Yj6dDpXSyhakYlNap2axVgAboupkyio', 1, 1, '18e92ae5-68b7-4a12-994b-386f9133c8d4', 'ifgazubu-YRpPiZ9o3VJQK8O9ZhmFzPGWlAjf2izSY4', '1799443721750094614', 30000, 691200000, 0, 1799443722247, 1800138522205, 1799443711351684);

INSERT INTO outbox.outbox_bound (one, bound_ms) VALUES (true, 1799443422045);

INSERT INTO outbox.outbox_counter (key, epoch, next, outboxed, topic, alias, name) VALUES ('invoices:customer', '76bc454d-dcc8-47a6-9e83-d07420c4b12f', 3, 2, 'projects/test-project/topics/invoices', NULL, 'invoices:customer');

INSERT INTO outbox.outbox_row (id, topic, message, key, epoch, number, after, payload, slot_group, slot_count, shard, state, created_ms, due_ms, owner, until_ms, attempts, next_try_ms, failure, sent_ms, version) VALUES ('nqhx4p7K5ufAK0YYKG9AXVpSkbMVErb78u9EXoaXDT4', 'projects/test-project/topics/invoices', '\x01000001297b226964223a226e7168783470374b357566414b3059594b473941585670536b624d564572623738753945586f6158445434222c227075626c69736854696d654d73223a313739393434333732323034312c2261747472696275746573223a7b2264656475704964223a2265663639373566342d396161322d343734322d626532342d306439613761316339646332222c226f726967696e5075626c69736854696d65223a22323032372d30312d30385432313a32383a34322e3031385a222c2273657175656e6365223a2231222c2273657175656e63654b6579223a22696e766f696365733a637573746f6d6572222c2273657175656e636545706f6368223a2237366263343534642d646363382d343761362d396538332d643037343230633462313266227d7d226465706f73697422', 'invoices:customer', '76bc454d-dcc8-47a6-9e83-d07420c4b12f', 1, 0, NULL, NULL, 1, 6, 0, 1799443722048, 1799443722048, NULL, 0, 0, 0, NULL, NULL, 1);
INSERT INTO outbox.outbox_row (id, topic, message, key, epoch, number, after, payload, slot_group, slot_count, shard, state, created_ms, due_ms, owner, until_ms, attempts, next_try_ms, failure, sent_ms, version) VALUES ('8nHRxgn4c4zjBk5jOq-BzfSrx1tPVtD6pjHO07SHmwg', 'projects/test-project/topics/invoices', '\x01000001297b226964223a22386e485278676e3463347a6a426b356a4f712d427a6653727831745056744436706a484f303753486d7767222c227075626c69736854696d654d73223a313739393434333732323232372c2261747472696275746573223a7b2264656475704964223a2230313765373339662d313137662d343838322d396436332d626462363166366439313539222c226f726967696e5075626c69736854696d65223a22323032372d30312d30385432313a32383a34322e3231345a222c2273657175656e6365223a2232222c2273657175656e63654b6579223a22696e766f696365733a637573746f6d6572222c2273657175656e636545706f6368223a2237366263343534642d646363382d343761362d396538332d643037343230633462313266227d7d2274656122', 'invoices:customer', '76bc454d-dcc8-47a6-9e83-d07420c4b12f', 2, 1, NULL, NULL, 1, 6, 0, 1799443722244, 1799443722244, NULL, 0, 0, 0, NULL, NULL, 4);

INSERT INTO outbox.outbox_stream (key, epoch, sent, owner, until_ms, attempts, next_try_ms, blocked, parked_ms, watch_due_ms, version) VALUES ('invoices:customer', '76bc454d-dcc8-47a6-9e83-d07420c4b12f', 0, NULL, 0, 1, 1799443732191, NULL, NULL, NULL, 3);

SELECT pg_catalog.setval('inbox.inbox_revision', 1799443711351684, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 4, true);
