/** A publisher with the client's default settings. */
import { PubSub } from '@google-cloud/pubsub';
import { ORDER } from './parts/order.ts';
import { setOperation } from './parts/probe.ts';

const topic = new PubSub().topic('orders');
setOperation(() => topic.publishMessage({ json: ORDER }));
