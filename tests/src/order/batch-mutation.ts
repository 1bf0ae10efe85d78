/** Mutants of batch publishing. The simulation must detect each mutant. */
import { PermanentError } from '#shared/core/errors.ts';
import type { Mutation } from './mutation.ts';

/** A mutant that splits a rejected request and still sends the messages after the rejected message. */
export const continuesPastRejection: Mutation = {
  publishBatch: (send) => (messages) =>
    send(messages).catch(async (error: unknown) => {
      if (error instanceof PermanentError)
        for (const one of messages) await send([one]).catch(() => undefined);
      throw error;
    }),
};

/** A mutant that counts a rejected request as a failed attempt of the request's first message. */
export const blamesFirst: Mutation = {
  publishBatch: (send) => (messages) =>
    send(messages).catch((error: unknown) => {
      throw error instanceof PermanentError ? new Error(error.message) : error;
    }),
};

/** A mutant that treats a publish with an unknown outcome as rejected, so the batch continues. */
export const continuesPastUnknown: Mutation = {
  publishBatch: (send) => (messages) =>
    send(messages).catch((cause: unknown) => {
      throw new PermanentError('PUBLISH_REFUSED', 'assumed to be rejected', { cause });
    }),
};

/** A mutant that reports the messages of a failed request as published. */
export const ignoresFailure: Mutation = {
  publishBatch: (send) => (messages) => send(messages).catch(() => messages.map(() => 'id')),
};

/** A mutant that sends each message in its own request and starts all requests at once. */
export const sendsConcurrently: Mutation = {
  publishBatch: (send) => async (messages) => (await Promise.all(messages.map((one) => send([one])))).flat(),
};

/** A mutant that omits the last message from the request. */
export const dropsLast: Mutation = {
  publishBatch: (send) => async (messages) => [...(await send(messages.slice(0, -1))), 'id'],
};
