import { defineSaga, done, guarantees } from 'pubsub-guarantees/app';

const bookTrip = defineSaga<{ id: string }>('book-trip', { version: 1 })
  .compensable('hotel', { topic: 'hotels', do: ({ id }) => id, undo: ({ id }) => id })
  .pivot('flight', { topic: 'flights', do: ({ id }) => id });

guarantees().saga(bookTrip, {
  hotel: {
    call: async (id: string) => done(`booking-${id}`),
    refund: async (_id, { reply }) => console.log('canceling', reply),
  },
});
