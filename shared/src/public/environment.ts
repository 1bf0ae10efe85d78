/** `pubsub-guarantees/environment`: the current API and its deprecated aliases. */
export * from '../environment/index.ts';
export { hostAndPort } from '../legacy/environment.ts';
