import { z } from 'zod';

const id = z.string().regex(/^[\w-]{1,64}$/);
const cents = z.int32().positive();

export const NewOrder = z.object({ id, customer: id, sku: id });
export const Order = NewOrder.extend({ cents });
export type Order = z.infer<typeof Order>;

/** The body of each topic and job. */
export const schemas = {
  orders: Order,
  reminders: Order,
  invoices: z.object({ orderId: id, cents }),
  prices: z.object({ sku: id, version: z.int(), cents }),
  'mail-invoice': Order,
  'sales-report': z.null(),
};
