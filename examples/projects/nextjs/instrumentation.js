/** Next.js calls this once when the server starts. */
export async function register() {
  if (process.env.NEXT_RUNTIME === 'nodejs') {
    const { guarantees } = await import('pubsub-guarantees/app');
    globalThis.app = guarantees();
    globalThis.app.subscribe('reminders', (message) => {
      console.log(`reminded ${message.json()} ${'deliveredAfter' in message.attributes ? 'later' : 'now'}`);
    });
  }
}
