/**
 * `npm run screens [NAME…]` opens every Desk page in both colour schemes and at both widths, checks its accessibility, and
 * updates the manual's images in `docs/desk`. `--png FOLDER` also saves full-page screenshots of every page. Exits with 1
 * if it finds a problem. Needs Chromium and Postgres.
 */
import { writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import type { Page } from 'playwright-core';
import { startToolkit } from 'pubsub-guarantees-emulator';
import { DISPLAYS, problemsOf, useDisplay } from './accessibility.ts';
import { chromiumPath, openChromium } from './chromium.ts';
import { setScene } from './scene.ts';
import { addTroubles } from './sample-failures.ts';

const IN_MANUAL = new Set(['overview', 'dead-letters-show', 'lookup', 'sagas-show', 'stack-publish']);

/** Playwright cannot write WebP, but Chromium can. */
async function saveForManual(page: Page, name: string): Promise<void> {
  await useDisplay(page, DISPLAYS[0]);
  const session = await page.context().newCDPSession(page);
  const { data } = await session.send('Page.captureScreenshot', { format: 'webp', quality: 80 });
  await session.detach();
  await writeFile(new URL(`../../../docs/desk/${name}.webp`, import.meta.url), data, 'base64');
}

const executable = chromiumPath();
if (executable === undefined) {
  console.error('error: Chromium is not installed');
  process.exit(1);
}
const {
  positionals: wanted,
  values: { png },
} = parseArgs({ allowPositionals: true, options: { png: { type: 'string' } } });
const sagas = fileURLToPath(new URL('scene-sagas.ts', import.meta.url));
const toolkit = await startToolkit({ outcomes: true, keepDeadLetters: true, jobs: true, sagas }).catch(
  (error: Error) => {
    console.error(`error: ${error.message}`);
    process.exit(1);
  },
);
const browser = await openChromium(executable);
try {
  const screens = [...(await setScene(toolkit))].filter(
    ([name]) => wanted.length === 0 || wanted.includes(name),
  );
  const page = await browser.newPage();
  page.setDefaultTimeout(600_000);
  // Blocks the auto-refresh script, which would change the page during the checks.
  await page.route('**/desk.js', (route) => route.abort());
  let problems = 0;
  let troubles: Promise<void> | undefined;
  for (const [name, path] of screens) {
    // The local stack's pages are captured before any failures are added, to show what a new user sees.
    if (!name.startsWith('stack-')) await (troubles ??= addTroubles(toolkit));
    await page.goto(toolkit.addresses.control + path);
    if (IN_MANUAL.has(name)) await saveForManual(page, name);
    for (const display of DISPLAYS) {
      await useDisplay(page, display);
      const file = `${png}/${name}-${display.colorScheme}-${display.width}.png`;
      if (png !== undefined) await page.screenshot({ path: file, fullPage: true });
      for (const problem of await problemsOf(page)) {
        console.log(`${name}, ${display.colorScheme} at ${display.width}: ${problem}`);
        problems += 1;
      }
    }
  }
  console.log(`${screens.length} screens on ${DISPLAYS.length} displays: ${problems} problems`);
  process.exitCode = problems === 0 && screens.length > 0 ? 0 : 1;
} finally {
  await Promise.all([browser.close(), toolkit.close()]);
}
