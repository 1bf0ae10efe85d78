/** Checks a page's accessibility: axe's rules for names, roles and contrast, plus page width and focus order. */
import axe from 'axe-core';
import type { Page } from 'playwright-core';

export const DISPLAYS = [
  { colorScheme: 'light', width: 1_280 },
  { colorScheme: 'dark', width: 360 },
  { colorScheme: 'dark', width: 1_280 },
  { colorScheme: 'light', width: 360 },
] as const;

export async function useDisplay(
  page: Page,
  { colorScheme, width }: (typeof DISPLAYS)[number],
): Promise<void> {
  await Promise.all([page.emulateMedia({ colorScheme }), page.setViewportSize({ width, height: 900 })]);
}

/**
 * This script runs in the page. axe rejects a positive `tabindex`, so focus follows document order. An element is out
 * of order if it is neither below nor to the right of the previous focusable element.
 */
const INSPECT = `(async () => {
  const closed = [...document.querySelectorAll('details:not([open])')];
  for (const each of closed) each.open = true;
  const { violations } = await axe.run({ resultTypes: ['violations'] });
  const problems = violations.flatMap(({ id, nodes }) => nodes.map((node) => id + ': ' + node.html + ' ' + node.failureSummary));
  const { scrollWidth } = document.documentElement;
  if (scrollWidth > innerWidth) problems.push('the page is ' + scrollWidth + ' pixels wide');
  let before;
  for (const stop of document.querySelectorAll('a, button, input, select, textarea, summary, [tabindex="0"]')) {
    const [box] = stop.getClientRects();
    if (box === undefined) continue;
    if (box.width === 0) problems.push('no width: ' + stop.outerHTML);
    if (before !== undefined && box.top <= before.top && box.left <= before.left) problems.push('focus order: ' + stop.outerHTML);
    before = box;
  }
  for (const each of closed) each.open = false;
  return problems;
})()`;

export async function problemsOf(page: Page): Promise<readonly string[]> {
  if (await page.evaluate('globalThis.axe === undefined')) await page.evaluate(axe.source);
  return page.evaluate(INSPECT);
}
