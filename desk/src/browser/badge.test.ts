import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { chromiumPath, openChromium } from './chromium.ts';

const executable = chromiumPath();
const skip = executable === undefined && 'no Chromium is on this machine';

test('the badge of a growing count stays on one line in a narrow column', { skip }, async (t) => {
  const browser = await openChromium(executable!);
  t.after(() => browser.close());
  const page = await browser.newPage();
  const cells = ['2', '2, growing'].map(
    (text) => `<td data-column="Count"><strong class="warning">${text}</strong></td>`,
  );
  await page.setContent(`<table style="width: 1px"><tr>${cells.join('')}</tr></table>`);
  await page.addStyleTag({ path: join(import.meta.dirname, '../../assets/desk.css') });
  const heightOf = async (text: string) =>
    (await page.getByText(text, { exact: true }).boundingBox())!.height;
  assert.equal(await heightOf('2, growing'), await heightOf('2'));
});
