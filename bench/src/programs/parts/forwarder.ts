/** A function in the style of Google's samples, which forwards the messages that `accepts` selects. */
import { http } from '@google-cloud/functions-framework';
import { PubSub } from '@google-cloud/pubsub';

export type Push = Readonly<{
  message: Readonly<{ messageId: string; data: string; attributes: Record<string, string> }>;
}>;

// Uses the same batching delay as the packaged functions. The default of 10 ms would make the control unfairly slow.
const topic = new PubSub().topic(process.env['TARGET_TOPIC'] ?? '', { batching: { maxMilliseconds: 1 } });

export function serveForwarder(name: string, accepts: (message: Push['message']) => Promise<boolean>): void {
  http(name, async (request, response) => {
    const { message } = request.body as Push;
    const { data, attributes } = message;
    if (await accepts(message)) await topic.publishMessage({ data: Buffer.from(data, 'base64'), attributes });
    response.status(204).send();
  });
}
