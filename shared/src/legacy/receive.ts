/** Deprecated root exports for receiving messages. */
import type { Duration } from '../core/duration.ts';
import type { Handler } from '../core/handler.ts';
import type { Message } from '../core/message.ts';
import { isObject } from '../core/options.ts';
import type { Outcome } from '../core/outcome.ts';
import type { Publisher } from '../publish/publisher.ts';
import * as current from '../receive/deliver.ts';
import { type HttpEndpointOptions, httpEndpoint } from '../receive/http-endpoint.ts';
import { renameOptions, withRenamedOptions } from './rename.ts';

const RENAMED_OPTIONS = { timeout: 'handlerTimeout' };

/** @deprecated Import it from `pubsub-guarantees/receive`, where `timeout` is `handlerTimeout`. */
export type DeliverOptions = Omit<current.DeliverOptions, 'handlerTimeout'> & Readonly<{ timeout: Duration }>;

/** @deprecated Import it from `pubsub-guarantees/receive`. */
export const deliver: (handler: Handler, message: Message, options: DeliverOptions) => Promise<Outcome> =
  withRenamedOptions(current.deliver, 2, RENAMED_OPTIONS);

/** @deprecated Use `HttpEndpointOptions` from `pubsub-guarantees/receive`. */
export type HttpDoorOptions = Pick<HttpEndpointOptions, 'consumer' | 'source' | 'clock' | 'log'> &
  Readonly<{ timeout: Duration; deadLetters?: Readonly<{ publisher: Publisher; topic: string }> }>;

/** @deprecated Use `httpEndpoint` from `pubsub-guarantees/receive`. */
export function httpDoor(handler: Handler, options: HttpDoorOptions): ReturnType<typeof httpEndpoint> {
  isObject('options', options);
  const { deadLetters, ...rest } = options;
  return httpEndpoint(handler, {
    ...renameOptions<HttpEndpointOptions>(rest, RENAMED_OPTIONS),
    ...(deadLetters && { publisher: deadLetters.publisher, deadLetterTopic: deadLetters.topic }),
  });
}
