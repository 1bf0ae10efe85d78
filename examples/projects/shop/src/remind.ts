import type { AppHandler } from 'pubsub-guarantees/app';
import type { Order } from './schemas.ts';
import type { Mailer } from './services.ts';

/** The mailer is an argument, so that `explore` can replace it and crash around each call. */
export const remind =
  (mailer: Mailer): AppHandler<Order> =>
  ({ body: { id, customer } }) =>
    mailer.send({ key: `reminder-${id}`, to: customer, text: `Please pay ${id}.` });
