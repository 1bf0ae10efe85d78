SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('L70dyA--pz2FKkO730Tkcb_LIaxS7vZKluif7S8fXEw', 1, 1, '3045f293-a974-494a-b642-ada17f58de3e', '-_KyLBtOspqEVvUHp1M2FPzmK5IACJ1QQ1Yo09zPH6U', 'first', 30000, 691200000, 0, 1798256905378, 1798951705336, 1798256900523629);
INSERT INTO inbox.inbox_message (key, v, state, owner, fingerprint, message_id, lease_ms, retention_ms, nonce, since_ms, expires_ms, revision) VALUES ('GkWqprk-4y4Oxoh-kOOFyCpkjf9wjLQvk92r5QtOXAk', 1, 1, 'b5a96444-0f48-44a0-9e9e-9879116792d7', 'd91e-sNydKt8B_hchksTnEmq9zRnwSzudOahViCAiVo', 'last', 30000, 691200000, 0, 1798256905425, 1798951705386, 1798256900523631);

INSERT INTO sagas.saga_step (id, v, consumer, saga, saga_id, step, state, reply, code, body, written_ms, expires_ms) VALUES ('ZClvwAT0YrFXBBsnLuHyWHKUikirwsRy9YtRVfSS28k', 1, 'shop', 'choreography', 'open', 'reserve', 'done', '', NULL, NULL, 1798256905368, 1806032905368);
INSERT INTO sagas.saga_step (id, v, consumer, saga, saga_id, step, state, reply, code, body, written_ms, expires_ms) VALUES ('-UGyjHproDM9Lv7X8SpcBJH0CubEEYfn7oHcnID7lAs', 1, 'shop', 'choreography', 'ended', 'reserve', 'done', '', NULL, NULL, 1798256905413, 1806032905413);

INSERT INTO sagas.saga_trace (id, v, correlation_id, began_ms, ended_ms, ending, expires_ms) VALUES ('LH2FIssgm4A15m_vJAusf6Gb9x2kpVQsF3mxUKF_da4', 1, 'open', 1798256905375, NULL, NULL, 1806032905375);
INSERT INTO sagas.saga_trace (id, v, correlation_id, began_ms, ended_ms, ending, expires_ms) VALUES ('zsoNkUWrkuMCbRdzWyuG2x3-ifViZn2-WZUIjKrQbKg', 1, 'ended', 1798256905419, 1798256905422, 'completed', 1806032905422);

INSERT INTO sagas.saga_trace_row (id, v, trace, consumer, dedup_id, causation_id, outcome, sent, at_ms, expires_ms) VALUES ('LH2FIssgm4A15m_vJAusf6Gb9x2kpVQsF3mxUKF_da4.yrZWm-0RANSObLnTrJFWMVZrVbGX3PMGBpzkrCZ-BLw', 1, 'LH2FIssgm4A15m_vJAusf6Gb9x2kpVQsF3mxUKF_da4', 'shop', 'projects/test-project/subscriptions/shop/first', NULL, 'handled', '["projects/test-project/topics/events"]', 1798256905376, 1806032905376);
INSERT INTO sagas.saga_trace_row (id, v, trace, consumer, dedup_id, causation_id, outcome, sent, at_ms, expires_ms) VALUES ('zsoNkUWrkuMCbRdzWyuG2x3-ifViZn2-WZUIjKrQbKg.BKjTLtPh0WM5wFzg8e43kpWWbvbf54kXCdVFAAdheBQ', 1, 'zsoNkUWrkuMCbRdzWyuG2x3-ifViZn2-WZUIjKrQbKg', 'shop', 'projects/test-project/subscriptions/shop/last', NULL, 'handled', '[]', 1798256905423, 1806032905423);

SELECT pg_catalog.setval('inbox.inbox_revision', 1798256900523631, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 1, true);
