/** Delivers a message to a function as a push subscription does. Unlike a publisher, the caller sees the ack. */
import { request } from 'node:http';

type Envelope = Readonly<{
  subscription: string;
  message: Readonly<{
    messageId: string;
    publishTime: string;
    /** In base64. */
    data: string;
    attributes: Readonly<Record<string, string>>;
  }>;
}>;

/** Resolves to whether the function acknowledged the message. A failed or aborted request counts as a nack. */
export function push(url: string, envelope: Envelope, signal: AbortSignal): Promise<boolean> {
  // The default agent could use the environment's proxy.
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, agent: false, signal };
  return new Promise((resolve) => {
    request(url, options, (response) => {
      response.resume();
      resolve(response.statusCode !== undefined && response.statusCode < 300);
    })
      .on('error', () => resolve(false))
      .end(JSON.stringify(envelope));
  });
}
