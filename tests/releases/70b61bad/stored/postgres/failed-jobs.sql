SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO jobs.job (id, v, role, kind, payload, key, state, priority, run_at, attempts, crashes, max_attempts, token, owner, call, claimed_at, lease_until, cancel_asked, error, traceparent, created_at, limit_key, uncounted_failures) OVERRIDING SYSTEM VALUE VALUES (1, 1, 'hooks', 'unreachable', 'null', NULL, 2, 5, '2027-01-10 07:34:57.657908+00', 0, 0, 3, 1799566317646630, '695ea37b-196a-44d7-b2cc-48f502ac1dfd', 4, '2027-01-10 07:31:57.646637+00', '2027-01-10 07:32:27.646637+00', false, '{"code": "TypeError", "text": "fetch failed: refused"}', NULL, '2027-01-10 07:31:57.58239+00', NULL, 2);
INSERT INTO jobs.job (id, v, role, kind, payload, key, state, priority, run_at, attempts, crashes, max_attempts, token, owner, call, claimed_at, lease_until, cancel_asked, error, traceparent, created_at, limit_key, uncounted_failures) OVERRIDING SYSTEM VALUE VALUES (2, 1, 'hooks', 'failing', 'null', NULL, 2, 5, '2027-01-10 07:34:57.664124+00', 2, 0, 3, 1799566317657254, '695ea37b-196a-44d7-b2cc-48f502ac1dfd', 5, '2027-01-10 07:31:57.65726+00', '2027-01-10 07:32:27.65726+00', false, '{"code": "Error", "text": "HTTP 500"}', NULL, '2027-01-10 07:31:57.582402+00', NULL, 0);

INSERT INTO jobs.job_dead (id, role, code, text, died_at, job) VALUES (3, 'hooks', 'Error', 'HTTP 500', '2027-01-10 07:31:57.689478+00', '{"v": 1, "id": 3, "key": null, "call": 9, "kind": "exhausted", "role": "hooks", "error": {"code": "Error", "text": "HTTP 500"}, "owner": "695ea37b-196a-44d7-b2cc-48f502ac1dfd", "state": 1, "token": 1799566317685525, "run_at": "2027-01-10T07:31:57.680379+00:00", "crashes": 0, "payload": null, "attempts": 3, "priority": 5, "limit_key": null, "claimed_at": "2027-01-10T07:31:57.685529+00:00", "created_at": "2027-01-10T07:31:57.582406+00:00", "lease_until": "2027-01-10T07:32:27.685529+00:00", "traceparent": null, "cancel_asked": false, "max_attempts": 3, "uncounted_failures": 0}');

INSERT INTO jobs.job_log (id, role, kind, outcome, key, token, attempts, crashes, picked_up_ms, ran_ms, created_at, finished_at) VALUES (3, 'hooks', 'exhausted', 'dead', NULL, 1799566317685525, 3, 0, 5, 5, '2027-01-10 07:31:57.582406+00', '2027-01-10 07:31:57.690191+00');

SELECT pg_catalog.setval('inbox.inbox_revision', 1799566308532217, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 3, true);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);
