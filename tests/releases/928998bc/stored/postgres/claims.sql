SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('QTmPQkCXcbb0czZbvLOxdLA-DgmOfLD6gcZ1Rjz_Xw0', 1798456091423302, '2027-01-05 11:08:11.427428+00', '2027-01-06 11:08:41.423364+00', 1, 2, 'owner', 'XxHsDEJdllgVQkZ4YxFL0MSR898cFU-RA8-g7ZsIuTA', '12345678901234567');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('xhx4NCqS_5yYeOEdMHYa7uCAJS43fZifbw9TvGiMXPo', 1798456091429537, '2027-01-05 11:08:11.430291+00', '2027-01-06 11:08:41.429544+00', 1, 2, 'owner', 'uOvh4seYGNNJaWoh3AklkNBaRC2zpPFvlDilq9FtB18', '0b0e4f0e-6c1d-4f6b-9a53-7d2f3c1a8e90');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('lggiTBXyNcan7sewoszBoapSNRKSSsK8f6w5gVDavuc', 1798456091430799, '2027-01-05 11:08:11.432571+00', '2027-01-06 11:08:41.430803+00', 1, 2, 'owner', 'KssRyRzW-Y3AjvZW0aPIA3AjcloFZvuDQF75Vtw6aTI', 'handled');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('2w2Wy7TRBwcC1eEgYxiZL29JAmF1jh79nF_N2e5gep8', 1798456091433153, '2027-01-05 11:08:11.435709+00', '2027-01-06 11:08:41.433156+00', 1, 2, 'owner', 'b1FcMZSPPkFyZYz2hNoJYsAPOrs88HYpxIvy1MCeqvY', 'order');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('plain', 1798456091436603, '2026-12-29 11:08:11.437327+00', '2026-12-30 11:08:41.436607+00', 1, 2, 'owner', 'plain', '1');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('udz7iPJ3j089cdmGn_bMi8ZOiRFVRvpmp88cX8Hwpxs', 1798456091437922, '2026-12-28 11:08:41.437924+00', '2027-01-06 11:08:41.437925+00', 1, 1, 'owner', 'BXhoXz4yCpS5C2OCwUhe0vXb9Cn-c6aEd2gJ8f7UtS0', 'expired');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('eFFO_DwHBuDR0Q-csPqzsPH3S8awxYjN220HSmMljS8', 1798456091440792, '2026-12-28 12:08:11.440795+00', '2027-01-06 12:08:11.440796+00', 1, 1, 'owner', 'fKr5cJQA6f66BvsAu8vwG61sSCYW9Fd6kAaue1EZ7_Y', 'live');

SELECT pg_catalog.setval('inbox.inbox_revision', 1798456090767742, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);
