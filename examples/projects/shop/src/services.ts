/**
 * Stand-ins for other companies' APIs, which only print. A call can be repeated after a crash, so each takes the
 * idempotency key that a real API uses to drop the repeat.
 */
export const mailer = {
  send: async (mail: { key: string; to: string; text: string }) =>
    console.log(`mail to ${mail.to}: ${mail.text}`),
};
export type Mailer = typeof mailer;

export const bank = {
  charge: async (payment: { key: string; cents: number }) => console.log(`bank: charged ${payment.cents}`),
  refund: async (payment: { key: string; cents: number }) => console.log(`bank: refunded ${payment.cents}`),
};

export const courier = {
  /** Resolves to false if the courier cannot carry the product. */
  async book(parcel: { key: string; sku: string }): Promise<boolean> {
    const isAccepted = parcel.sku !== 'piano';
    console.log(`courier: ${isAccepted ? 'accepted' : 'rejected'} a ${parcel.sku}`);
    return isAccepted;
  },
};

export const analytics = {
  track: async (sale: { key: string; sku: string }) => console.log(`analytics: sold a ${sale.sku}`),
};

export const ledger = {
  append: async (entry: { key: string; cents: number }) =>
    console.log(`ledger: ${entry.key} is ${entry.cents}`),
};
