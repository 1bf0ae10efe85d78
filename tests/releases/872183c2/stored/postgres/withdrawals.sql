SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('Pbkv2nHYE3MXSro35KBX5sxMZXMkohBwYsJsKDpnR1s', 1, 1, 'f17b7f61-9241-492b-9bee-4961bd5d7e4c', 'xxITOZ3PKCmcTam2ACC8Bqgv3b3Kt2bPI-C9lkZ2FMU', '1', 30000, 691200000, 0, 1799443723992, 1800138523958, 1799443711351684);
INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('FcaLooVUnPNXMg2JnKZ_Y5Zj3lmVXPZ4iOaRQCD_Yy4', 1, 1, '9d963c79-854b-4ff1-8a5d-b2f62cefaedc', 'xxITOZ3PKCmcTam2ACC8Bqgv3b3Kt2bPI-C9lkZ2FMU', '1', 30000, 691200000, 0, 1799443724040, 1800138524018, 1799443711351686);
INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('cm23dLwPGZPuuuBUOpW5H-L-zW1Aw6lAM5ycvuBBlPs', 1, 1, 'fb7133ac-4c8b-4de6-8283-a26e23453f0c', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '1', 30000, 691200000, 0, 1799443724065, 1800138524061, 1799443711351688);

INSERT INTO sagas.saga (id, v, consumer, saga, saga_id, state, version, started_ms, instance, written_ms, wake, by_state, expires_ms) VALUES ('19IxnqkMJyc9uoSiy6wVIjiuNGiFl0gJj4GHiOzzPlI', 1, 'sagas', 'order', 'canceled', 'compensating', 1, 1799443723979, '{"ref":{"consumer":"sagas","saga":"order","id":"canceled"},"version":1,"startHash":"xxITOZ3PKCmcTam2ACC8Bqgv3b3Kt2bPI-C9lkZ2FMU","state":"compensating","plan":[{"name":"reserve","kind":"compensable","group":0,"topic":"projects/test-project/topics/stock","timeoutMs":60000,"attempts":3},{"name":"charge","kind":"pivot","group":1,"topic":"projects/test-project/topics/payments","timeoutMs":60000,"attempts":3}],"steps":{"reserve":{"status":"undoing","attempt":0,"body":"not stored","sentAtMs":"commit","waitMs":60000,"withdrawalAttempt":1}},"data":"{\"total\":5}","exactJson":true,"deadlineAtMs":1799530123979,"arm":1,"history":[{"atMs":1799443723979,"event":"start","id":"TatxUeUVc5ipz8yGeHEcUDAymWE-OUob9HNogVJXl2g"},{"atMs":1799443724062,"event":"cancel","id":"91d0a674-caf5-4629-84a8-cc2d6984dcd7","answer":"cancelling"}],"startedAtMs":1799443723979,"atMs":1799443724062,"reason":"CANCELLED","armedAtMs":1799443783979,"wakeAtMs":1799443784062}', 1799443724065, 'uwXUbyEU1tjKZBdWYeTVaRlC5fhdzNjfflRODk_TbP4/000/0001799443784062/19IxnqkMJyc9uoSiy6wVIjiuNGiFl0gJj4GHiOzzPlI', 'uwXUbyEU1tjKZBdWYeTVaRlC5fhdzNjfflRODk_TbP4/0/0001799443723979/19IxnqkMJyc9uoSiy6wVIjiuNGiFl0gJj4GHiOzzPlI', NULL);

INSERT INTO sagas.saga_step (id, v, consumer, saga, saga_id, step, state, reply, code, body, written_ms, expires_ms) VALUES ('Yn7jP96W5gv7-MXFxl97oubM1JUV2hGKiAjVCGyccI4', 1, 'stock', 'order', 'canceled', 'reserve', 'done', '{"shelf":7}', NULL, NULL, 1799443724039, 1807219724039);

SELECT pg_catalog.setval('inbox.inbox_revision', 1799443711351688, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 4, true);
