/** What the function `saga` runs for the screenshots: a definition with a fault, which parks its instances. */
import { defineSaga } from 'pubsub-guarantees/sagas';

export default [
  defineSaga<Readonly<{ country: string }>>('shipment', { version: 1 }).pivot('book-carrier', {
    topic: 'carriers',
    do({ country }) {
      throw new Error(`no carrier is configured for ${country}`);
    },
  }),
] as const;
