import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { PubSub } from '@google-cloud/pubsub';

const topic = new PubSub().topic(process.env['TARGET_TOPIC'] ?? '', { batching: { maxMilliseconds: 1 } });

createServer((request, response) => {
  void buffer(request)
    .then((data) => topic.publishMessage({ data }))
    .then(() => response.writeHead(204).end());
}).listen(Number(process.env['PORT']), '127.0.0.1');
