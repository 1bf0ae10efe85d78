/**
 * A process that pulls messages, one at a time, until it is terminated. Its handler reports its start and end to the
 * parent, and finishes when the parent sends a message. pubsub-process.test.ts starts the process, and it exits with
 * its parent.
 */
import { once } from 'node:events';
import { PubSub } from '@google-cloud/pubsub';
import { ack } from '#shared/core/outcome.ts';
import { receive } from '#shared/receive/pubsub.ts';

const [address = '', name = '', isOwn = ''] = process.argv.slice(2);

process.once('disconnect', () => process.exit(1));
if (isOwn === 'own listener') {
  process.once('SIGTERM', () => {
    process.send?.('told');
    process.on('message', (word) => word === 'exit' && process.exit(7));
  });
}

receive(
  new PubSub({ apiEndpoint: address, projectId: 'test-project' }).subscription(name),
  async ({ data }) => {
    process.send?.(`begin ${data.toString()}`);
    await once(process, 'message');
    process.send?.(`end ${data.toString()}`);
    return ack();
  },
  { consumer: 'c', concurrency: 1 },
);
