/** A handler that takes five steps when wrapped in `once`: claim, charge, mail, complete and ack. */
import { ack, type Handler } from 'pubsub-guarantees';

export type Keyed = Readonly<{ send(key: string): Promise<void> }>;
export type Shop = Readonly<{ card: Keyed; mail: Keyed }>;

export const sell =
  ({ card, mail }: Shop): Handler =>
  async ({ id }) => {
    await card.send(id);
    await mail.send(id);
    return ack();
  };
