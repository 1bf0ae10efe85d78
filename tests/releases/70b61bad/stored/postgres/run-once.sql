SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('gSEkib-MSxMHmD0afFMmXDqKK7yQo9udlTv0LGKBLDA', 1799566309564947, '2027-01-18 07:31:49.568493+00', '2027-01-19 07:32:19.565035+00', 1, 2, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('wi6bJyPwdBwGdXeAJkMXfWHr9UfPj-wG_PvUkYuz7Og', 1799566309570609, '2027-01-18 07:31:49.572141+00', '2027-01-19 07:32:19.570616+00', 1, 2, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('j8ItxpRtNOwDf3ST6oXswyFEhMG9-OW1DqelsjjCEnc', 1799566309573914, '2027-01-18 07:31:49.575468+00', '2027-01-19 07:32:19.573919+00', 1, 2, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('au7qcB_KnAVHTuqBxLy8VPB0_X_939VyAVaqNaVNE3w', 1799566309576709, '2027-01-10 07:32:19.576714+00', '2027-01-19 07:32:19.576714+00', 1, 1, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('C1ZQ_YHXUMmXraWX0FlytRJq687GiJhZMTGbUKyPLVw', 1799566309578452, '2027-01-10 08:31:49.578456+00', '2027-01-19 08:31:49.578457+00', 1, 1, 'owner', 'unaLMx_YbOyAO-BOVqsrPUwOmO9O5PzU5yrXzOYaHR8', '-');

SELECT pg_catalog.setval('inbox.inbox_revision', 1799566308532217, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);
