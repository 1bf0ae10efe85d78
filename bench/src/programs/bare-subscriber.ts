/** A pull subscriber with the client's default settings, or with those of `guarantees()`. */
import { type Message, PubSub } from '@google-cloud/pubsub';
import { isNew } from './parts/is-new.ts';
import { countHandled } from './parts/probe.ts';

const { SUBSCRIBER = '', ONCE, SAME_FLOW_CONTROL } = process.env;
const APP_OPTIONS = {
  flowControl: { maxMessages: 150 },
  streamingOptions: { maxStreams: 1 },
  batching: { maxMilliseconds: 10 },
};

async function handle(message: Message): Promise<void> {
  if (ONCE === undefined || (await isNew(message.id))) countHandled();
  message.ack();
}

new PubSub()
  .subscription(SUBSCRIBER, SAME_FLOW_CONTROL ? APP_OPTIONS : {})
  .on('message', (message: Message) => void handle(message));
