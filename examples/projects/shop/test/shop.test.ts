import { eq } from 'drizzle-orm';
import { effect, explore } from 'pubsub-guarantees/testing';
import { expect, test, vi } from 'vitest';
import { api } from '../src/api.ts';
import { app, redis } from '../src/app.ts';
import { db, invoices, pool, products } from '../src/db.ts';
import { fulfillment } from '../src/fulfillment.ts';
import '../src/jobs.ts';
import { remind } from '../src/remind.ts';
import { analytics, bank, ledger, type Mailer, mailer } from '../src/services.ts';
import '../src/subscribers.ts';
import { project } from './project.ts';

async function post(path: string, body?: object): Promise<number> {
  const headers = { 'content-type': 'application/json' };
  return (await api.request(path, { method: 'POST', headers, body: JSON.stringify(body) })).status;
}

/** Returns a list that receives the text of each later mail to this recipient. */
function mailsTo(recipient: string): string[] {
  const texts: string[] = [];
  vi.spyOn(mailer, 'send').mockImplementation(async ({ to, text }) => {
    if (to === recipient) texts.push(text);
  });
  return texts;
}

const invoicesOf = (id: string) => db.select().from(invoices).where(eq(invoices.orderId, id));
const product = async (sku: string) => (await db.select().from(products).where(eq(products.sku, sku)))[0];

// #region reminder
test('an unpaid order gets a reminder after 24 hours', async () => {
  const mails = mailsTo('ada');
  await post('/orders', { id: 'a1', customer: 'ada', sku: 'book' });
  await project.advance('23h');
  expect(mails).not.toContain('Please pay a1.');
  await project.advance('1h');
  expect(mails).toContain('Please pay a1.');
});
// #endregion

test('a paid order is shipped and gets no reminder', async () => {
  const mails = mailsTo('bo');
  await post('/orders', { id: 'b1', customer: 'bo', sku: 'book' });
  expect([await post('/orders/b1/pay'), await post('/orders/b1/pay')]).toEqual([202, 409]);
  await project.advance('25h');
  expect(mails).toEqual(['b1 costs 1500.', 'Thank you for shopping.']);
  expect(await fulfillment.result('b1')).toMatchObject({ state: 'completed' });
  expect(await product('book')).toMatchObject({ stock: 99 });
});

test.for([
  { id: 'too-heavy', stock: 1 },
  { id: 'sold-out', stock: 0 },
])('an order that is $id is refunded and leaves the stock unchanged', async ({ id, stock }) => {
  const refund = vi.spyOn(bank, 'refund');
  await db.update(products).set({ stock }).where(eq(products.sku, 'piano'));
  await post('/orders', { id, customer: 'cy', sku: 'piano' });
  await post(`/orders/${id}/pay`);
  await project.idle();
  const { state, steps } = await fulfillment.result(id);
  expect(state).toBe('compensated');
  expect(steps.find(({ status }) => status === 'refused')?.name).toBe(stock === 0 ? 'reserve' : 'ship');
  expect(refund).toHaveBeenCalledOnce();
  expect(await product('piano')).toMatchObject({ stock });
});

test('a duplicated message is invoiced once and tracked once', async () => {
  const track = vi.spyOn(analytics, 'track');
  const keysBefore = await redis.dbsize();
  const order = { id: 'd1', customer: 'di', sku: 'book', cents: 1500 };
  await Promise.all([order, order].map((copy) => app.publish('orders', copy, { dedupId: 'd1' })));
  await project.idle();
  expect(await invoicesOf('d1')).toHaveLength(1);
  expect(track).toHaveBeenCalledOnce();
  expect(await redis.dbsize()).toBeGreaterThan(keysBefore);
});

test('a burst of orders gets numbered ledger entries and one confirmation', async () => {
  const mails = mailsTo('eve');
  const append = vi.spyOn(ledger, 'append');
  await Promise.all(['e1', 'e2', 'e3'].map((id) => post('/orders', { id, customer: 'eve', sku: 'book' })));
  await project.advance('5m');
  expect(append.mock.calls.map(([{ key }]) => key)).toEqual(
    [1, 2, 3].map((number) => `invoices:eve/${number}`),
  );
  expect(mails.filter((text) => text.startsWith('Thank you'))).toHaveLength(1);
});

test('a repeated or invalid request places no order', async () => {
  const order = { id: 'f1', customer: 'flo', sku: 'book' };
  expect(await post('/orders', order)).toBe(201);
  expect(await post('/orders', order)).toBe(409);
  expect(await post('/orders', { ...order, sku: 'yacht' })).toBe(400);
  expect(await post('/orders', { id: 'f1' })).toBe(400);
  await project.idle();
  expect(await invoicesOf('f1')).toHaveLength(1);
});

test('an older price does not replace a newer price', async () => {
  await app.publish('prices', { sku: 'piano', version: 2, cents: 800_000 });
  await project.idle();
  await app.publish('prices', { sku: 'piano', version: 1, cents: 700_000 });
  await project.idle();
  expect(await product('piano')).toMatchObject({ cents: 800_000 });
});

test("another publisher's invalid price is a dead letter", async () => {
  await project.publish('prices', { sku: 'book', version: 1, cents: 'free' });
  await project.idle();
  expect(project.deadLetters('catalog')).toMatchObject([
    { attributes: { deadLetterReason: 'INVALID_DATA' } },
  ]);
});

test('the sales report is scheduled and counts the invoices', async () => {
  const mails = mailsTo('owner');
  // Cron follows real time, so the test enqueues the job itself.
  await app.enqueue('sales-report', null);
  await project.idle();
  expect(mails).toContain(`Invoices: ${await db.$count(invoices)}`);
  const { rows } = await pool.query('select role from jobs.job_recurrence');
  expect(rows).toEqual([{ role: 'sales-report' }]);
});

test('the shop is ready', async () => {
  expect((await api.request('/ready')).status).toBe(204);
});

test('a reminder is mailed once, wherever the process crashes', async () => {
  await explore({
    app,
    subscriber: 'reminders',
    effects: { mailer: effect<Mailer>({ idempotentBy: (mail) => mail.key }) },
    handler: (effects) => remind(effects.mailer),
    messages: [
      { data: { id: 'g1', customer: 'gus', sku: 'book', cents: 1500 }, scheduleKey: 'g1', delay: '24h' },
    ],
    invariants: { 'mailed once': ({ effects }) => effects.mailer.applied.length === 1 },
  });
});
