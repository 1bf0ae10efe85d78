SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;

INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('QTmPQkCXcbb0czZbvLOxdLA-DgmOfLD6gcZ1Rjz_Xw0', 1799443712703020, '2027-01-16 21:28:32.714227+00', '2027-01-17 21:29:02.703089+00', 1, 2, 'owner', 'XxHsDEJdllgVQkZ4YxFL0MSR898cFU-RA8-g7ZsIuTA', '12345678901234567');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('xhx4NCqS_5yYeOEdMHYa7uCAJS43fZifbw9TvGiMXPo', 1799443712715512, '2027-01-16 21:28:32.716671+00', '2027-01-17 21:29:02.715518+00', 1, 2, 'owner', 'uOvh4seYGNNJaWoh3AklkNBaRC2zpPFvlDilq9FtB18', '0b0e4f0e-6c1d-4f6b-9a53-7d2f3c1a8e90');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('lggiTBXyNcan7sewoszBoapSNRKSSsK8f6w5gVDavuc', 1799443712717632, '2027-01-16 21:28:32.720348+00', '2027-01-17 21:29:02.717637+00', 1, 2, 'owner', 'KssRyRzW-Y3AjvZW0aPIA3AjcloFZvuDQF75Vtw6aTI', 'handled');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('2w2Wy7TRBwcC1eEgYxiZL29JAmF1jh79nF_N2e5gep8', 1799443712723470, '2027-01-16 21:28:32.724745+00', '2027-01-17 21:29:02.723476+00', 1, 2, 'owner', 'b1FcMZSPPkFyZYz2hNoJYsAPOrs88HYpxIvy1MCeqvY', 'order');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('plain', 1799443712726139, '2027-01-09 21:28:32.843649+00', '2027-01-10 21:29:02.726144+00', 1, 2, 'owner', 'plain', '1');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('udz7iPJ3j089cdmGn_bMi8ZOiRFVRvpmp88cX8Hwpxs', 1799443712849605, '2027-01-08 21:29:02.849612+00', '2027-01-17 21:29:02.849613+00', 1, 1, 'owner', 'BXhoXz4yCpS5C2OCwUhe0vXb9Cn-c6aEd2gJ8f7UtS0', 'expired');
INSERT INTO claims.claim (key, token, counts_until, kept_until, v, state, owner, fingerprint, message_id) VALUES ('eFFO_DwHBuDR0Q-csPqzsPH3S8awxYjN220HSmMljS8', 1799443712856433, '2027-01-08 22:28:32.85644+00', '2027-01-17 22:28:32.856441+00', 1, 1, 'owner', 'fKr5cJQA6f66BvsAu8vwG61sSCYW9Fd6kAaue1EZ7_Y', 'live');

SELECT pg_catalog.setval('inbox.inbox_revision', 1799443711351682, true);

SELECT pg_catalog.setval('jobs.job_id_seq', 1, false);

SELECT pg_catalog.setval('outbox.outbox_write', 1, false);
