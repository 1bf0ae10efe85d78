/** `pubsub-guarantees`: the current API and its deprecated aliases. */
export * from '../index.ts';
