SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('QTmPQkCXcbb0czZbvLOxdLA-DgmOfLD6gcZ1Rjz_Xw0', 1799566309213760, '2027-01-18 07:31:49.225401+00', '2027-01-19 07:32:19.213867+00', 1, 2, 'owner', 'XxHsDEJdllgVQkZ4YxFL0MSR898cFU-RA8-g7ZsIuTA', '12345678901234567');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('xhx4NCqS_5yYeOEdMHYa7uCAJS43fZifbw9TvGiMXPo', 1799566309227440, '2027-01-18 07:31:49.229074+00', '2027-01-19 07:32:19.227448+00', 1, 2, 'owner', 'uOvh4seYGNNJaWoh3AklkNBaRC2zpPFvlDilq9FtB18', '0b0e4f0e-6c1d-4f6b-9a53-7d2f3c1a8e90');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('lggiTBXyNcan7sewoszBoapSNRKSSsK8f6w5gVDavuc', 1799566309230867, '2027-01-18 07:31:49.232086+00', '2027-01-19 07:32:19.230874+00', 1, 2, 'owner', 'KssRyRzW-Y3AjvZW0aPIA3AjcloFZvuDQF75Vtw6aTI', 'handled');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('2w2Wy7TRBwcC1eEgYxiZL29JAmF1jh79nF_N2e5gep8', 1799566309233482, '2027-01-18 07:31:49.234741+00', '2027-01-19 07:32:19.233488+00', 1, 2, 'owner', 'b1FcMZSPPkFyZYz2hNoJYsAPOrs88HYpxIvy1MCeqvY', 'order');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('plain', 1799566309235874, '2027-01-11 07:31:49.236969+00', '2027-01-12 07:32:19.235879+00', 1, 2, 'owner', 'plain', '1');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('udz7iPJ3j089cdmGn_bMi8ZOiRFVRvpmp88cX8Hwpxs', 1799566309238622, '2027-01-10 07:32:19.238627+00', '2027-01-19 07:32:19.238628+00', 1, 1, 'owner', 'BXhoXz4yCpS5C2OCwUhe0vXb9Cn-c6aEd2gJ8f7UtS0', 'expired');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('eFFO_DwHBuDR0Q-csPqzsPH3S8awxYjN220HSmMljS8', 1799566309240219, '2027-01-10 08:31:49.240224+00', '2027-01-19 08:31:49.240224+00', 1, 1, 'owner', 'fKr5cJQA6f66BvsAu8vwG61sSCYW9Fd6kAaue1EZ7_Y', 'live');

SELECT pg_catalog.setval('inbox.inbox_revision', 1799566308532217, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);
