SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('L70dyA--pz2FKkO730Tkcb_LIaxS7vZKluif7S8fXEw', 1, 1, '06e10c9b-4d1f-4361-a384-daef7ae1574c', '-_KyLBtOspqEVvUHp1M2FPzmK5IACJ1QQ1Yo09zPH6U', 'first', 30000, 691200000, 0, 1799443716984, 1800138516958, 1799443711351684);
INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('GkWqprk-4y4Oxoh-kOOFyCpkjf9wjLQvk92r5QtOXAk', 1, 1, '09fe64dd-6cbd-4514-8179-1a7225a51d37', 'd91e-sNydKt8B_hchksTnEmq9zRnwSzudOahViCAiVo', 'last', 30000, 691200000, 0, 1799443717010, 1800138516996, 1799443711351686);

INSERT INTO sagas.saga_step (id, v, consumer, saga, saga_id, step, state, reply, code, body, written_ms, expires_ms) VALUES ('ZClvwAT0YrFXBBsnLuHyWHKUikirwsRy9YtRVfSS28k', 1, 'shop', 'choreography', 'open', 'reserve', 'done', '', NULL, NULL, 1799443716981, 1807219716981);
INSERT INTO sagas.saga_step (id, v, consumer, saga, saga_id, step, state, reply, code, body, written_ms, expires_ms) VALUES ('-UGyjHproDM9Lv7X8SpcBJH0CubEEYfn7oHcnID7lAs', 1, 'shop', 'choreography', 'ended', 'reserve', 'done', '', NULL, NULL, 1799443717007, 1807219717007);

INSERT INTO sagas.saga_trace (id, v, correlation_id, began_ms, ended_ms, ending, expires_ms) VALUES ('LH2FIssgm4A15m_vJAusf6Gb9x2kpVQsF3mxUKF_da4', 1, 'open', 1799443716981, NULL, NULL, 1807219716981);
INSERT INTO sagas.saga_trace (id, v, correlation_id, began_ms, ended_ms, ending, expires_ms) VALUES ('zsoNkUWrkuMCbRdzWyuG2x3-ifViZn2-WZUIjKrQbKg', 1, 'ended', 1799443717008, 1799443717009, 'completed', 1807219717009);

INSERT INTO sagas.saga_trace_row (id, v, trace, consumer, dedup_id, causation_id, outcome, sent, at_ms, expires_ms) VALUES ('LH2FIssgm4A15m_vJAusf6Gb9x2kpVQsF3mxUKF_da4.yrZWm-0RANSObLnTrJFWMVZrVbGX3PMGBpzkrCZ-BLw', 1, 'LH2FIssgm4A15m_vJAusf6Gb9x2kpVQsF3mxUKF_da4', 'shop', 'projects/test-project/subscriptions/shop/first', NULL, 'handled', '["projects/test-project/topics/events"]', 1799443716982, 1807219716982);
INSERT INTO sagas.saga_trace_row (id, v, trace, consumer, dedup_id, causation_id, outcome, sent, at_ms, expires_ms) VALUES ('zsoNkUWrkuMCbRdzWyuG2x3-ifViZn2-WZUIjKrQbKg.BKjTLtPh0WM5wFzg8e43kpWWbvbf54kXCdVFAAdheBQ', 1, 'zsoNkUWrkuMCbRdzWyuG2x3-ifViZn2-WZUIjKrQbKg', 'shop', 'projects/test-project/subscriptions/shop/last', NULL, 'handled', '[]', 1799443717010, 1807219717010);

SELECT pg_catalog.setval('inbox.inbox_revision', 1799443711351686, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 1, true);
