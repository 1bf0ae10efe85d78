SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('gSEkib-MSxMHmD0afFMmXDqKK7yQo9udlTv0LGKBLDA', 1798722588215367, '2027-01-08 13:09:48.222714+00', '2027-01-09 13:10:18.215436+00', 1, 2, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('wi6bJyPwdBwGdXeAJkMXfWHr9UfPj-wG_PvUkYuz7Og', 1798722588224679, '2027-01-08 13:09:48.225786+00', '2027-01-09 13:10:18.224686+00', 1, 2, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('j8ItxpRtNOwDf3ST6oXswyFEhMG9-OW1DqelsjjCEnc', 1798722588230710, '2027-01-08 13:09:48.231937+00', '2027-01-09 13:10:18.230717+00', 1, 2, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('au7qcB_KnAVHTuqBxLy8VPB0_X_939VyAVaqNaVNE3w', 1798722588233001, '2026-12-31 13:10:18.233005+00', '2027-01-09 13:10:18.233006+00', 1, 1, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('C1ZQ_YHXUMmXraWX0FlytRJq687GiJhZMTGbUKyPLVw', 1798722588237392, '2026-12-31 14:09:48.237398+00', '2027-01-09 14:09:48.237399+00', 1, 1, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');

SELECT pg_catalog.setval('inbox.inbox_revision', 1798722587425228, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);
