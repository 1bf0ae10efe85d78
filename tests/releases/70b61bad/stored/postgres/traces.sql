SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('L70dyA--pz2FKkO730Tkcb_LIaxS7vZKluif7S8fXEw', 1, 1, 'f52cf6a3-a4e4-4da4-b895-e45d57a1c38b', '-_KyLBtOspqEVvUHp1M2FPzmK5IACJ1QQ1Yo09zPH6U', 'first', 30000, 691200000, 0, 1799566311370, 1800261111358, 1799566308532219);
INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('GkWqprk-4y4Oxoh-kOOFyCpkjf9wjLQvk92r5QtOXAk', 1, 1, '9cfaf468-d0b3-4fb8-87d2-37d8081cf623', 'd91e-sNydKt8B_hchksTnEmq9zRnwSzudOahViCAiVo', 'last', 30000, 691200000, 0, 1799566311387, 1800261111376, 1799566308532221);

INSERT INTO sagas.saga_step (id, v, consumer, saga, saga_id, step, state, reply, code, body, written_ms, expires_ms) VALUES ('ZClvwAT0YrFXBBsnLuHyWHKUikirwsRy9YtRVfSS28k', 1, 'shop', 'choreography', 'open', 'reserve', 'done', '', NULL, NULL, 1799566311367, 1807342311367);
INSERT INTO sagas.saga_step (id, v, consumer, saga, saga_id, step, state, reply, code, body, written_ms, expires_ms) VALUES ('-UGyjHproDM9Lv7X8SpcBJH0CubEEYfn7oHcnID7lAs', 1, 'shop', 'choreography', 'ended', 'reserve', 'done', '', NULL, NULL, 1799566311383, 1807342311383);

INSERT INTO sagas.saga_trace (id, v, correlation_id, began_ms, ended_ms, ending, expires_ms) VALUES ('LH2FIssgm4A15m_vJAusf6Gb9x2kpVQsF3mxUKF_da4', 1, 'open', 1799566311368, NULL, NULL, 1807342311368);
INSERT INTO sagas.saga_trace (id, v, correlation_id, began_ms, ended_ms, ending, expires_ms) VALUES ('zsoNkUWrkuMCbRdzWyuG2x3-ifViZn2-WZUIjKrQbKg', 1, 'ended', 1799566311385, 1799566311386, 'completed', 1807342311386);

INSERT INTO sagas.saga_trace_row (id, v, trace, consumer, dedup_id, causation_id, outcome, sent, at_ms, expires_ms) VALUES ('LH2FIssgm4A15m_vJAusf6Gb9x2kpVQsF3mxUKF_da4.yrZWm-0RANSObLnTrJFWMVZrVbGX3PMGBpzkrCZ-BLw', 1, 'LH2FIssgm4A15m_vJAusf6Gb9x2kpVQsF3mxUKF_da4', 'shop', 'projects/test-project/subscriptions/shop/first', NULL, 'handled', '["projects/test-project/topics/events"]', 1799566311369, 1807342311369);
INSERT INTO sagas.saga_trace_row (id, v, trace, consumer, dedup_id, causation_id, outcome, sent, at_ms, expires_ms) VALUES ('zsoNkUWrkuMCbRdzWyuG2x3-ifViZn2-WZUIjKrQbKg.BKjTLtPh0WM5wFzg8e43kpWWbvbf54kXCdVFAAdheBQ', 1, 'zsoNkUWrkuMCbRdzWyuG2x3-ifViZn2-WZUIjKrQbKg', 'shop', 'projects/test-project/subscriptions/shop/last', NULL, 'handled', '[]', 1799566311386, 1807342311386);

SELECT pg_catalog.setval('inbox.inbox_revision', 1799566308532221, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 1, true);
