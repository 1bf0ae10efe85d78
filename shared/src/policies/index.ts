/** `pubsub-guarantees/policies`: stages that a consumer switches on without any change to its publishers. */
export type { Selector } from './selector.ts';
