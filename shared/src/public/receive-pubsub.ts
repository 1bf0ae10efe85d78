/** `pubsub-guarantees/receive/pubsub`: the current API and its deprecated aliases. */
export * from '../receive/pubsub.ts';
