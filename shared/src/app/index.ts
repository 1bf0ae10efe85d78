/** `pubsub-guarantees/app`: one object for your subscribers, publishers and sagas. */
export { PermanentError, TransientError } from '../core/errors.ts';
export { ack, deadLetter, retry } from '../core/outcome.ts';
export { defineSaga } from '../sagas/definition.ts';
export { voided } from '../sagas/outside-participant.ts';
export { done, refused, undone } from '../sagas/participant.ts';
export { type Guarantees, guarantees, type GuaranteesOptions } from './guarantees.ts';
export type { PublishOptions } from './publish.ts';
export type { AppSaga } from './saga-client.ts';
export type { AppStep } from './saga-steps.ts';
export type {
  AppBatchHandler,
  AppHandler,
  AppMessage,
  BatchSubscribeOptions,
  SubscribeOptions,
} from './subscribe.ts';
