/** The baseline function. It only forwards each push, in the style of Google's samples. */
import { http } from '@google-cloud/functions-framework';
import { PubSub } from '@google-cloud/pubsub';

type Push = Readonly<{ message: Readonly<{ data: string; attributes: Record<string, string> }> }>;

// Uses the same batching delay as the packaged functions. The default of 10 ms would make the baseline unfairly slow.
const topic = new PubSub().topic(process.env['TARGET_TOPIC'] ?? '', { batching: { maxMilliseconds: 1 } });

http('bare', async (request, response) => {
  const { data, attributes } = (request.body as Push).message;
  await topic.publishMessage({ data: Buffer.from(data, 'base64'), attributes });
  response.status(204).send();
});
