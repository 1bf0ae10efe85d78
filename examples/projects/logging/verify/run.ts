/** Fails one message twice, so that the recipe logs a requested retry and a dead letter. */
import * as Sentry from '@sentry/node';
import { retry } from 'pubsub-guarantees/app';
import { startProject } from 'pubsub-guarantees-emulator';

const project = await startProject({ config: 'pubsub-guarantees.yaml' });
const { app } = await import('../src/app.ts');
app.subscribe('billing', function chargeCard(message, { log }) {
  log.info('charging', { order: 17 });
  log.error('The bank declined the card.');
  return retry(new Error('declined', { cause: new Error(message.json<string>()) }), '1m');
});
await app.publish('orders', process.env['BANK_URL']);
await project.advance('5m');
await app.close();
await Sentry.close(10_000);
await project.close();
