SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('Pbkv2nHYE3MXSro35KBX5sxMZXMkohBwYsJsKDpnR1s', 1, 1, '85eaf948-b28c-4d33-9e06-ae10072228a9', 'xxITOZ3PKCmcTam2ACC8Bqgv3b3Kt2bPI-C9lkZ2FMU', '1', 30000, 691200000, 0, 1799566316972, 1800261116960, 1799566308532219);
INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('FcaLooVUnPNXMg2JnKZ_Y5Zj3lmVXPZ4iOaRQCD_Yy4', 1, 1, '4297f93c-4f5d-4a8c-b34f-c6833338ba79', 'xxITOZ3PKCmcTam2ACC8Bqgv3b3Kt2bPI-C9lkZ2FMU', '1', 30000, 691200000, 0, 1799566316995, 1800261116987, 1799566308532221);
INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('v5YCIHvGFE6hbhv4Svxy5qNNlDen7g5b4-auADzsqYc', 1, 1, '8e697ed1-f88b-43b2-95bc-473df476f0a2', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '1', 30000, 691200000, 0, 1799566317018, 1800261117005, 1799566308532223);

INSERT INTO sagas.saga (id, v, consumer, saga, saga_id, state, version, started_ms, instance, written_ms, wake, by_state, expires_ms) VALUES ('19IxnqkMJyc9uoSiy6wVIjiuNGiFl0gJj4GHiOzzPlI', 1, 'sagas', 'order', 'canceled', 'compensating', 1, 1799566316967, '{"ref":{"consumer":"sagas","saga":"order","id":"canceled"},"version":1,"startHash":"xxITOZ3PKCmcTam2ACC8Bqgv3b3Kt2bPI-C9lkZ2FMU","state":"compensating","plan":[{"name":"reserve","kind":"compensable","group":0,"topic":"projects/test-project/topics/stock","timeoutMs":60000,"attempts":3},{"name":"charge","kind":"pivot","group":1,"topic":"projects/test-project/topics/payments","timeoutMs":60000,"attempts":3}],"steps":{"reserve":{"status":"undoing","attempt":0,"body":"not stored","sentAtMs":"commit","waitMs":60000,"withdrawalAttempt":1}},"data":"{\"total\":5}","exactJson":true,"deadlineAtMs":1799652716967,"arm":1,"history":[{"atMs":1799566316967,"event":"start","id":"TatxUeUVc5ipz8yGeHEcUDAymWE-OUob9HNogVJXl2g"},{"atMs":1799566317011,"event":"cancel","id":"9c2524f0-7160-4495-ae46-4a865b81cc1f","answer":"cancelling"}],"startedAtMs":1799566316967,"atMs":1799566317011,"reason":"CANCELLED","armedAtMs":1799566376967,"wakeAtMs":1799566377011}', 1799566317013, 'uwXUbyEU1tjKZBdWYeTVaRlC5fhdzNjfflRODk_TbP4/000/0001799566377011/19IxnqkMJyc9uoSiy6wVIjiuNGiFl0gJj4GHiOzzPlI', 'uwXUbyEU1tjKZBdWYeTVaRlC5fhdzNjfflRODk_TbP4/0/0001799566316967/19IxnqkMJyc9uoSiy6wVIjiuNGiFl0gJj4GHiOzzPlI', NULL);

INSERT INTO sagas.saga_step (id, v, consumer, saga, saga_id, step, state, reply, code, body, written_ms, expires_ms) VALUES ('Yn7jP96W5gv7-MXFxl97oubM1JUV2hGKiAjVCGyccI4', 1, 'stock', 'order', 'canceled', 'reserve', 'done', '{"shelf":7}', NULL, NULL, 1799566316993, 1807342316993);

SELECT pg_catalog.setval('inbox.inbox_revision', 1799566308532223, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 4, true);
