/** Follows dropped duplicates from a publish under `pubsub-guarantees dev` to Desk's pages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { startDev } from '../../../tests/src/app/dev-stack.ts';
import { chromiumPath, openChromium } from './chromium.ts';

const CONFIG = `
functions:
  payments: { kind: dedup, from: payments-in, to: payments-out }
`;

const executable = chromiumPath();
const skip = executable === undefined && 'no Chromium is on this machine';

test('Desk counts the duplicates of a payment that is published three times', { skip }, async (t) => {
  const [dev, browser] = await Promise.all([startDev(CONFIG), openChromium(executable!)]);
  t.after(() => Promise.all([browser.close(), dev.close()]));
  const { LOCAL_STACK_CONTROL: control, GOOGLE_CLOUD_PROJECT: project } = dev.environment;
  const post = async (path: string, body: object): Promise<void> => {
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(control + path, { method: 'POST', body: JSON.stringify(body), headers });
    assert.ok(response.ok, await response.text());
  };
  const readOverview = async () => (await fetch(`${control}/desk/api/v1/overview`)).text();
  const page = await browser.newPage();
  page.setDefaultTimeout(60_000);
  const main = page.getByRole('main');

  const payment = { data: btoa('{"cents":1200}'), attributes: { dedupId: 'payment-1' } };
  for (let copy = 0; copy < 3; copy += 1)
    await post(`/v1/projects/${project}/topics/payments-in:publish`, { messages: [payment] });
  let overview = '';
  await until(
    async () => /"backlog":0,.*"droppedDuplicates":2,/.test((overview = await readOverview())),
    () => overview,
    200,
  );

  await t.test('the overview shows two dropped duplicates, and links to their chart', async () => {
    await page.goto(`${control}/desk/overview`);
    await main.getByRole('link', { name: '2 duplicates dropped in the last hour', exact: true }).click();
    await main
      .getByRole('figure')
      .filter({ hasText: 'Dropped duplicates' })
      .getByText('2 in total')
      .waitFor();
  });

  await t.test('a reset of the stack clears the count', async () => {
    await post('/reset', {});
    assert.doesNotMatch(await readOverview(), /droppedDuplicates/);
  });
});
