import { guarantees } from 'pubsub-guarantees/app';
import { ORDER } from './parts/order.ts';
import { setOperation } from './parts/probe.ts';

const app = guarantees();
setOperation(() => app.publish('orders', ORDER));
