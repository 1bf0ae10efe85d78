/** Builds an outgoing message from a body and its options. */
import { type BodySchema, standardSchema, validateBody } from '../body-schema.ts';
import { TransientError } from '../core/errors.ts';
import type { OutgoingMessage } from '../core/message.ts';
import { acceptAnyValue, checkOptions } from '../core/options.ts';
import { propertyOf } from '../core/format-value.ts';
import { type MessageParts, outgoing } from '../publish/compose-message.ts';
import { jsonOf } from '../sagas/json.ts';
import type { AppClock } from './time.ts';

/** The guarantees that a message asks for, its attributes and its schema. */
export type PublishOptions<Body = unknown> = Omit<MessageParts, 'data'> &
  Readonly<{
    /** A Standard Schema that types the body and validates its JSON before it is sent (default: none). */
    schema?: BodySchema<unknown> &
      Readonly<{ '~standard': Readonly<{ types?: Readonly<{ input: Body }> | undefined }> }>;
  }>;

export async function composeMessage<Body>(
  topic: string,
  body: unknown,
  options: PublishOptions<Body>,
  clock: AppClock,
): Promise<OutgoingMessage> {
  // `outgoing` checks the values.
  checkOptions<PublishOptions>(options, {
    schema: standardSchema,
    attributes: acceptAnyValue,
    orderingKey: acceptAnyValue,
    dedupId: acceptAnyValue,
    delay: acceptAnyValue,
    deliverAt: acceptAnyValue,
    scheduleKey: acceptAnyValue,
    cancel: acceptAnyValue,
    sequence: acceptAnyValue,
    sequenceKey: acceptAnyValue,
    sequenceEpoch: acceptAnyValue,
  });
  const { schema, ...messageParts } = options;
  const data = body === undefined || body instanceof Uint8Array ? body : jsonOf('body', body);
  const message = outgoing(topic, { ...messageParts, data }, { clock });
  // The schema's output is not sent, because the subscriber applies the same transformations.
  if (schema !== undefined) await validateBody(schema, message.data);
  return message;
}

/** https://grpc.io/docs/guides/status-codes/ */
const NOT_FOUND = 5;

/** Rethrows the error of a publish, with advice if its topic does not exist. */
export function explainMissingTopic(error: unknown): never {
  if (!(error instanceof TransientError) || propertyOf(error.cause, 'code') !== NOT_FOUND) throw error;
  const advice =
    'Check the name, or declare it under "topics" in pubsub-guarantees.yaml, then restart `dev` or deploy again.';
  // The messages of one request share their error, so it is copied.
  const { code, message, cause, retryAfterMs } = error;
  const options = { cause, ...(retryAfterMs !== undefined && { retryAfterMs }) };
  throw new TransientError(code, `${message.replace(/\.$/, '')}. ${advice}`, options);
}
