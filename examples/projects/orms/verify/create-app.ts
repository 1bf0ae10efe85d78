import { type App, guarantees } from 'pubsub-guarantees/app';
import type { AppClient } from './client.ts';
import { pool } from './pool.ts';

export const createApp = ({ transaction }: AppClient): App<unknown> =>
  transaction
    ? guarantees({ postgres: pool, transaction })
    : (guarantees({ postgres: pool }) as App<unknown>);
