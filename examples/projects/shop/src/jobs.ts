import { app } from './app.ts';
import { db, invoices } from './db.ts';
import { mailer } from './services.ts';

// #region jobs
app.job('mail-invoice', ({ body: { id, customer, cents } }) =>
  mailer.send({ key: `invoice-${id}`, to: customer, text: `${id} costs ${cents}.` }),
);

app.job(
  'sales-report',
  async ({ id }) =>
    mailer.send({ key: `report-${id}`, to: 'owner', text: `Invoices: ${await db.$count(invoices)}` }),
  { cron: '0 6 * * *', timeZone: 'Europe/Berlin' },
);
// #endregion
