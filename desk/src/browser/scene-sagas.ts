/**
 * The sagas in the screenshots. The `shipment` step always throws, so its sagas are parked until an operator
 * intervenes.
 */
import { defineSaga } from 'pubsub-guarantees/sagas';

export default [
  defineSaga<Readonly<{ country: string }>>('shipment', { version: 1 }).pivot('book-carrier', {
    topic: 'carriers',
    do({ country }) {
      throw new Error(`no carrier is configured for ${country}`);
    },
  }),
  defineSaga<Readonly<{ cents: number }>>('place-order', { version: 1 })
    .compensable('reserve-stock', { topic: 'shop', do: (order) => order, undo: (order) => order })
    .compensable('book-courier', { topic: 'shop', do: (order) => order, undo: (order) => order })
    .pivot('charge-card', { topic: 'shop', do: (order) => order }),
] as const;
