/** Mutants of batch publishing. The simulation must detect each mutant. */
import { PermanentError } from '#shared/core/errors.ts';
import type { Mutation } from './mutation.ts';

/** A rejected request is split, and the messages after the rejected one are sent. */
export const continuesPastRejection: Mutation = {
  publishBatch: (send) => (messages) =>
    send(messages).catch(async (error: unknown) => {
      if (error instanceof PermanentError)
        for (const one of messages) await send([one]).catch(() => undefined);
      throw error;
    }),
};

/** A rejected request counts as an attempt of its first message. */
export const blamesFirst: Mutation = {
  publishBatch: (send) => (messages) =>
    send(messages).catch((error: unknown) => {
      throw error instanceof PermanentError ? new Error(error.message) : error;
    }),
};

/** An unknown outcome is handled as a rejection, so the batch continues. */
export const continuesPastUnknown: Mutation = {
  publishBatch: (send) => (messages) =>
    send(messages).catch((cause: unknown) => {
      throw new PermanentError('PUBLISH_REFUSED', 'assumed to be rejected', { cause });
    }),
};

/** The messages of a failed request count as published. */
export const ignoresFailure: Mutation = {
  publishBatch: (send) => (messages) => send(messages).catch(() => messages.map(() => 'id')),
};

/** Each message gets its own request, and all requests start together. */
export const sendsConcurrently: Mutation = {
  publishBatch: (send) => async (messages) => (await Promise.all(messages.map((one) => send([one])))).flat(),
};

/** The last message is left out of the request. */
export const dropsLast: Mutation = {
  publishBatch: (send) => async (messages) => [...(await send(messages.slice(0, -1))), 'id'],
};
