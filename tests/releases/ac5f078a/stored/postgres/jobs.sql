SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO jobs.job (id, v, role, kind, payload, key, state, priority, run_at, attempts, crashes, max_attempts, token, owner, call, claimed_at, lease_until, cancel_asked, error, traceparent, created_at, limit_key) OVERRIDING SYSTEM VALUE VALUES (4, 1, 'mail', 'crashed', '{"for": "crashed"}', NULL, 1, 5, '2026-12-26 03:48:25.860055+00', 1, 0, 3, 1798256906036412, 'd9685350-da77-4c39-aefe-df8d7f40ab88', 1, '2026-12-26 03:48:26.036412+00', '2026-12-26 03:48:56.036412+00', false, NULL, NULL, '2026-12-26 03:48:25.860055+00', NULL);
INSERT INTO jobs.job (id, v, role, kind, payload, key, state, priority, run_at, attempts, crashes, max_attempts, token, owner, call, claimed_at, lease_until, cancel_asked, error, traceparent, created_at, limit_key) OVERRIDING SYSTEM VALUE VALUES (2, 1, 'mail', 'failed', '{"for": "failed"}', NULL, 2, 5, '2026-12-26 03:51:10.334732+00', 1, 0, 3, 1798256906036366, 'd9685350-da77-4c39-aefe-df8d7f40ab88', 1, '2026-12-26 03:48:26.036367+00', '2026-12-26 03:48:56.036367+00', false, '{"code": "MAIL_DOWN", "text": "The mail server is down."}', NULL, '2026-12-26 03:48:25.860048+00', NULL);
INSERT INTO jobs.job (id, v, role, kind, payload, key, state, priority, run_at, attempts, crashes, max_attempts, token, owner, call, claimed_at, lease_until, cancel_asked, error, traceparent, created_at, limit_key) OVERRIDING SYSTEM VALUE VALUES (5, 1, 'print', 'normal', '{"for": "normal"}', NULL, 0, 5, '2026-12-26 03:48:26.112406+00', 0, 0, 3, 0, NULL, NULL, NULL, NULL, false, NULL, NULL, '2026-12-26 03:48:26.112406+00', NULL);
INSERT INTO jobs.job (id, v, role, kind, payload, key, state, priority, run_at, attempts, crashes, max_attempts, token, owner, call, claimed_at, lease_until, cancel_asked, error, traceparent, created_at, limit_key) OVERRIDING SYSTEM VALUE VALUES (6, 1, 'print', 'urgent', '{"for": "urgent"}', '\x2677d5ef43d18f526e071ca19656e02a9dbdc2dfa2cbc1b9745e976361bb0945', 0, 9, '2026-12-26 03:48:26.112747+00', 0, 0, 3, 0, NULL, NULL, NULL, NULL, false, NULL, NULL, '2026-12-26 03:48:26.112747+00', NULL);
INSERT INTO jobs.job (id, v, role, kind, payload, key, state, priority, run_at, attempts, crashes, max_attempts, token, owner, call, claimed_at, lease_until, cancel_asked, error, traceparent, created_at, limit_key) OVERRIDING SYSTEM VALUE VALUES (7, 1, 'print', 'delayed', '{"for": "delayed"}', NULL, 2, 0, '2026-12-26 03:51:26.112754+00', 0, 0, 3, 0, NULL, NULL, NULL, NULL, false, NULL, NULL, '2026-12-26 03:48:26.116608+00', NULL);
INSERT INTO jobs.job (id, v, role, kind, payload, key, state, priority, run_at, attempts, crashes, max_attempts, token, owner, call, claimed_at, lease_until, cancel_asked, error, traceparent, created_at, limit_key) OVERRIDING SYSTEM VALUE VALUES (8, 1, 'print', 'future', '{"for": "future"}', NULL, 2, 5, '2027-01-25 03:48:26.112759+00', 0, 0, 3, 0, NULL, NULL, NULL, NULL, false, NULL, NULL, '2026-12-26 03:48:26.11664+00', NULL);

INSERT INTO jobs.job_dead (id, role, code, text, died_at, job) VALUES (3, 'mail', 'NO_ADDRESS', 'The address is unknown.', '2026-12-26 03:48:26.070974+00', '{"v": 1, "id": 3, "key": null, "call": 1, "kind": "dead", "role": "mail", "error": null, "owner": "d9685350-da77-4c39-aefe-df8d7f40ab88", "state": 1, "token": 1798256906036394, "run_at": "2026-12-26T03:48:25.86005+00:00", "crashes": 0, "payload": {"for": "dead"}, "attempts": 1, "priority": 5, "limit_key": null, "claimed_at": "2026-12-26T03:48:26.036394+00:00", "created_at": "2026-12-26T03:48:25.86005+00:00", "lease_until": "2026-12-26T03:48:56.036394+00:00", "traceparent": null, "cancel_asked": false, "max_attempts": 3}');

INSERT INTO jobs.job_key (key, role, fingerprint, job_id, expires_at) VALUES ('\x5aaf1dc9a54f3f0ad8d10c0cac545c086f3ec5e6d130fd6220de0741d52c0261', 'mail', '\x06578b07690292632a203d7b8b9803b85a19ed9e8276a0e289431facdeb4b57a', 1, '2027-01-02 03:48:26.070894+00');
INSERT INTO jobs.job_key (key, role, fingerprint, job_id, expires_at) VALUES ('\x2677d5ef43d18f526e071ca19656e02a9dbdc2dfa2cbc1b9745e976361bb0945', 'print', '\xe205b4d6a596022b2c608b8ab2a8e9dc68cb81349edc1a67314d078b4c8e03a8', 6, NULL);

INSERT INTO jobs.job_log (id, role, kind, outcome, key, token, attempts, crashes, picked_up_ms, ran_ms, created_at, finished_at) VALUES (1, 'mail', 'done', 'done', '\x5aaf1dc9a54f3f0ad8d10c0cac545c086f3ec5e6d130fd6220de0741d52c0261', 1798256906036103, 1, 0, 176, 35, '2026-12-26 03:48:25.860024+00', '2026-12-26 03:48:26.071238+00');
INSERT INTO jobs.job_log (id, role, kind, outcome, key, token, attempts, crashes, picked_up_ms, ran_ms, created_at, finished_at) VALUES (3, 'mail', 'dead', 'dead', NULL, 1798256906036394, 1, 0, 176, 35, '2026-12-26 03:48:25.86005+00', '2026-12-26 03:48:26.071423+00');

INSERT INTO jobs.job_recurrence (role, name, cron, made_at) VALUES ('cron', 'tick', '* * * * * UTC', '2026-12-26 03:48:26.024+00');

INSERT INTO jobs.job_start (role, limit_key, n, at, expires_at) VALUES ('mail', NULL, 3, '2026-12-26 03:48:26.036484+00', '2026-12-26 04:48:26.036484+00');
INSERT INTO jobs.job_start (role, limit_key, n, at, expires_at) VALUES ('mail', 'tenant', 1, '2026-12-26 03:48:26.036608+00', '2026-12-26 04:48:26.036608+00');

SELECT pg_catalog.setval('inbox.inbox_revision', 1798256900523627, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 8, true);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);
