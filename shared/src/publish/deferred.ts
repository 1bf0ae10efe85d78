/**
 * Lets a stream pause a handler at its publish, so that consecutive messages can share one request. The handler runs
 * unchanged, in its own trace and time limit. order/batch/batch-publish.ts decides when the request is sent.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Handler } from '../core/handler.ts';
import type { OutgoingMessage } from '../core/message.ts';
import type { Publisher } from './publisher.ts';

/** A publish that has not been sent. Its handler waits for `resolve` or `reject`. */
export type DeferredPublish = Readonly<{
  message: OutgoingMessage;
  publish: Publisher['publish'];
  /** Undefined if the message needs its own request, as a dead letter does. */
  publishBatch: Publisher['publishBatch'];
  resolve(id: string): void;
  reject(error: unknown): void;
}>;

const currentDeferral = new AsyncLocalStorage<Deferral>();
const deferrableHandlers = new WeakSet<Handler>();

export const isDeferrable = (handler: Handler): boolean => deferrableHandlers.has(handler);

/** Intercepts the first publish of one handler run. */
export class Deferral {
  readonly #firstPublish = Promise.withResolvers<DeferredPublish>();
  #deferredPublish: DeferredPublish | undefined;
  #cancelError: Error | undefined;

  /** Resolves when the handler publishes. */
  readonly reached = this.#firstPublish.promise;

  run<Result>(work: () => Result): Result {
    return currentDeferral.run(this, work);
  }

  /** Rejects the deferred publish and every later publish of the run. */
  cancel(error: Error): void {
    this.#cancelError = error;
    this.#deferredPublish?.reject(error);
  }

  intercept(request: Omit<DeferredPublish, 'resolve' | 'reject'>): Promise<string> {
    if (this.#cancelError !== undefined) return Promise.reject(this.#cancelError);
    if (this.#deferredPublish !== undefined) return request.publish(request.message);
    return new Promise((resolve, reject) => {
      this.#deferredPublish = { ...request, resolve, reject };
      this.#firstPublish.resolve(this.#deferredPublish);
    });
  }
}

export type BatchForwarding = Readonly<{
  /** The handler must publish through this publisher only. */
  publisher: Publisher;
  /**
   * Allows a stream to start `handler` before the preceding messages are confirmed, and to cancel the run. The handler
   * must do no I/O before it publishes, and must publish to `topic` at most once.
   */
  allow(handler: Handler): Handler;
}>;

/** Batches the messages that a stream forwards to `topic`. Has no effect if the publisher has no `publishBatch`. */
export function batchForwarding(publisher: Publisher, topic: string): BatchForwarding {
  const publishBatch = publisher.publishBatch?.bind(publisher);
  if (publishBatch === undefined) return { publisher, allow: (handler) => handler };
  const publish = publisher.publish.bind(publisher);
  return {
    publisher: {
      publish: (message) =>
        currentDeferral.getStore()?.intercept({
          message,
          publish,
          publishBatch: message.topic === topic ? publishBatch : undefined,
        }) ?? publish(message),
    },
    allow(handler) {
      deferrableHandlers.add(handler);
      return handler;
    },
  };
}
