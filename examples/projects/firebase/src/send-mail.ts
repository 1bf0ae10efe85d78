/** Replace this with a call to your mail service. It must reject if the mail was not sent. */
export async function sendMail(order: { id: string; email: string }): Promise<void> {
  console.log(`Sent the receipt for order ${order.id}`);
}
