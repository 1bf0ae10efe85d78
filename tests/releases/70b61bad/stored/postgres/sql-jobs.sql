SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO jobs.job (id, v, role, kind, payload, key, state, priority, run_at, attempts, crashes, max_attempts, token, owner, call, claimed_at, lease_until, cancel_asked, error, traceparent, created_at, limit_key, uncounted_failures) OVERRIDING SYSTEM VALUE VALUES (1, 1, 'mail', 'send', '"single"', '\x947f187506f7629c81c81879a2cb2256455038e4ac770091d897fa0a8b945e3b', 0, 5, '2027-01-10 07:31:54.155897+00', 0, 0, 3, 0, NULL, NULL, NULL, NULL, false, NULL, NULL, '2027-01-10 07:31:54.155897+00', NULL, 0);
INSERT INTO jobs.job (id, v, role, kind, payload, key, state, priority, run_at, attempts, crashes, max_attempts, token, owner, call, claimed_at, lease_until, cancel_asked, error, traceparent, created_at, limit_key, uncounted_failures) OVERRIDING SYSTEM VALUE VALUES (2, 1, 'mail', 'send', '"listed"', NULL, 0, 5, '2027-01-10 07:31:54.168352+00', 0, 0, 3, 0, NULL, NULL, NULL, NULL, false, NULL, NULL, '2027-01-10 07:31:54.168352+00', NULL, 0);

INSERT INTO jobs.job_key (key, role, fingerprint, job_id, expires_at) VALUES ('\x947f187506f7629c81c81879a2cb2256455038e4ac770091d897fa0a8b945e3b', 'mail', '\x08443e45986d6f835edf55c378fc0888c5b16377b3986250ef83fceabcd3b746', 1, NULL);

SELECT pg_catalog.setval('inbox.inbox_revision', 1799566308532217, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 2, true);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);
