import { PubSub } from '@google-cloud/pubsub';
import { guarantees } from 'pubsub-guarantees/app';

guarantees().subscribe('ledger', ({ orderingKey, attributes }) =>
  console.log(`${orderingKey} ${attributes['dedupId']}`),
);

const accounts = new PubSub().topic('accounts', { messageOrdering: true });
for (const dedupId of ['opened', 'paid', 'paid', 'closed'])
  await accounts.publishMessage({ json: {}, orderingKey: 'ada', attributes: { dedupId } });
