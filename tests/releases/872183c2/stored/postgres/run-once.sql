SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('gSEkib-MSxMHmD0afFMmXDqKK7yQo9udlTv0LGKBLDA', 1799443713420705, '2027-01-16 21:28:33.425241+00', '2027-01-17 21:29:03.420774+00', 1, 2, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('wi6bJyPwdBwGdXeAJkMXfWHr9UfPj-wG_PvUkYuz7Og', 1799443713429410, '2027-01-16 21:28:33.432321+00', '2027-01-17 21:29:03.429418+00', 1, 2, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('j8ItxpRtNOwDf3ST6oXswyFEhMG9-OW1DqelsjjCEnc', 1799443713433162, '2027-01-16 21:28:33.436033+00', '2027-01-17 21:29:03.433166+00', 1, 2, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('au7qcB_KnAVHTuqBxLy8VPB0_X_939VyAVaqNaVNE3w', 1799443713439417, '2027-01-08 21:29:03.439422+00', '2027-01-17 21:29:03.439423+00', 1, 1, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('C1ZQ_YHXUMmXraWX0FlytRJq687GiJhZMTGbUKyPLVw', 1799443713446060, '2027-01-08 22:28:33.446067+00', '2027-01-17 22:28:33.446068+00', 1, 1, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');

SELECT pg_catalog.setval('inbox.inbox_revision', 1799443711351682, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);
