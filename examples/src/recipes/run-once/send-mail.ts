// oxlint-disable no-console
export type Order = Readonly<{ id: string; email?: string }>;

/** Replace this with a call to your mail service. It must reject if the mail was not sent. */
export async function sendMail({ id, email }: Order): Promise<void> {
  if (email === undefined) throw new Error(`Order ${id} has no address.`);
  console.log(`Sent the receipt for order ${id}`);
}
