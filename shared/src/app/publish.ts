/** Turns a body and its options into an outgoing message. */
import { type BodySchema, standardSchema, validateBody } from '../body-schema.ts';
import type { OutgoingMessage } from '../core/message.ts';
import { anything, checkOptions } from '../core/options.ts';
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
    attributes: anything,
    orderingKey: anything,
    dedupId: anything,
    delay: anything,
    deliverAt: anything,
    scheduleKey: anything,
    cancel: anything,
    sequence: anything,
    sequenceKey: anything,
    sequenceEpoch: anything,
  });
  const { schema, ...parts } = options;
  const data = body === undefined || body instanceof Uint8Array ? body : jsonOf('body', body);
  const message = outgoing(topic, { ...parts, data }, { clock });
  // The schema's output is not sent, because the subscriber applies the same transformations.
  if (schema !== undefined) await validateBody(schema, message.data);
  return message;
}
