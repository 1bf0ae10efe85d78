SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('QTmPQkCXcbb0czZbvLOxdLA-DgmOfLD6gcZ1Rjz_Xw0', 1798256901914714, '2027-01-03 03:48:21.922835+00', '2027-01-04 03:48:51.91479+00', 1, 2, 'owner', 'XxHsDEJdllgVQkZ4YxFL0MSR898cFU-RA8-g7ZsIuTA', '12345678901234567');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('xhx4NCqS_5yYeOEdMHYa7uCAJS43fZifbw9TvGiMXPo', 1798256901924666, '2027-01-03 03:48:21.926028+00', '2027-01-04 03:48:51.924673+00', 1, 2, 'owner', 'uOvh4seYGNNJaWoh3AklkNBaRC2zpPFvlDilq9FtB18', '0b0e4f0e-6c1d-4f6b-9a53-7d2f3c1a8e90');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('lggiTBXyNcan7sewoszBoapSNRKSSsK8f6w5gVDavuc', 1798256901928832, '2027-01-03 03:48:21.931678+00', '2027-01-04 03:48:51.928838+00', 1, 2, 'owner', 'KssRyRzW-Y3AjvZW0aPIA3AjcloFZvuDQF75Vtw6aTI', 'handled');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('2w2Wy7TRBwcC1eEgYxiZL29JAmF1jh79nF_N2e5gep8', 1798256901942383, '2027-01-03 03:48:21.950263+00', '2027-01-04 03:48:51.942391+00', 1, 2, 'owner', 'b1FcMZSPPkFyZYz2hNoJYsAPOrs88HYpxIvy1MCeqvY', 'order');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('plain', 1798256901952587, '2026-12-27 03:48:21.953552+00', '2026-12-28 03:48:51.952594+00', 1, 2, 'owner', 'plain', '1');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('udz7iPJ3j089cdmGn_bMi8ZOiRFVRvpmp88cX8Hwpxs', 1798256901956130, '2026-12-26 03:48:51.956136+00', '2027-01-04 03:48:51.956136+00', 1, 1, 'owner', 'BXhoXz4yCpS5C2OCwUhe0vXb9Cn-c6aEd2gJ8f7UtS0', 'expired');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('eFFO_DwHBuDR0Q-csPqzsPH3S8awxYjN220HSmMljS8', 1798256901958723, '2026-12-26 04:48:21.958728+00', '2027-01-04 04:48:21.958728+00', 1, 1, 'owner', 'fKr5cJQA6f66BvsAu8vwG61sSCYW9Fd6kAaue1EZ7_Y', 'live');

SELECT pg_catalog.setval('inbox.inbox_revision', 1798256900523627, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);
