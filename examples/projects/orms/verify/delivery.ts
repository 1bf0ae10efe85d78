import type { Handler } from 'pubsub-guarantees';
import { deliver } from 'pubsub-guarantees/receive';

const OPTIONS = {
  consumer: 'orders',
  source: 'projects/shop/subscriptions/orders',
  handlerTimeout: '60s',
} as const;

/** Delivers a message whose ID and data are `id`. */
export const deliverOnce = (handler: Handler, id: string) =>
  deliver(handler, { id, data: Buffer.from(id), attributes: {}, publishTime: new Date() }, OPTIONS);
