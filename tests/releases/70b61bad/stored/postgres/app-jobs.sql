SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO jobs.job (id, v, role, kind, payload, key, state, priority, run_at, attempts, crashes, max_attempts, token, owner, call, claimed_at, lease_until, cancel_asked, error, traceparent, created_at, limit_key, uncounted_failures) OVERRIDING SYSTEM VALUE VALUES (1, 1, 'receipt', 'receipt', '"original"', '\x4523540f1504cd17100c4835e85b7eefd49911580f8efff0599a8f283be6b9e3', 0, 5, '2027-01-10 07:31:56.531698+00', 0, 0, 3, 0, NULL, NULL, NULL, NULL, false, NULL, NULL, '2027-01-10 07:31:56.531698+00', NULL, 0);

INSERT INTO jobs.job_key (key, role, fingerprint, job_id, expires_at) VALUES ('\x4523540f1504cd17100c4835e85b7eefd49911580f8efff0599a8f283be6b9e3', 'receipt', '\x29250dc4f3ac5f36f419136cb953dc6d05951ad78bd94d5c7110b81271d7b151', 1, NULL);

INSERT INTO outbox.outbox_bound (one, bound_ms) VALUES (true, 1799566016558);

SELECT pg_catalog.setval('inbox.inbox_revision', 1799566308532217, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, true);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);
