/**
 * `npm run screens [NAME…]`: opens every screen of the desk on each display, checks its accessibility, and writes one image
 * with all four displays to `docs/desk`. Of the forms, which differ only in their fields, one is kept. Ends 1 on a problem.
 * `--png FOLDER` also keeps each display at its full size. It needs Chromium, and Postgres for the jobs.
 */
import { writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import type { Page } from 'playwright-core';
import { startToolkit } from 'pubsub-guarantees-emulator';
import { DISPLAYS, problemsOf, useDisplay } from './accessibility.ts';
import { chromiumPath, openChromium } from './chromium.ts';
import { setScene } from './scene.ts';
import { addTroubles } from './troubles.ts';

/** A wide and a narrow display in each of two rows, at 75 % of their size. */
async function sheetOf(blank: Page, shots: readonly Buffer[]): Promise<Buffer> {
  const base64: string = await blank.evaluate(`(async (shots) => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 1245, height: 1365 });
    const context = Object.assign(canvas.getContext('2d'), { imageSmoothingQuality: 'high' });
    context.fillStyle = 'gray';
    context.fillRect(0, 0, canvas.width, canvas.height);
    context.scale(0.75, 0.75);
    for (const [index, shot] of shots.entries()) {
      const image = Object.assign(new Image(), { src: 'data:image/png;base64,' + shot });
      await image.decode();
      context.drawImage(image, (index % 2) * 1300, index < 2 ? 0 : 920);
    }
    return canvas.toDataURL('image/webp', 0.3).split(',')[1];
  })(${JSON.stringify(shots.map((shot) => shot.toString('base64')))})`);
  return Buffer.from(base64, 'base64');
}

const executable = chromiumPath();
if (executable === undefined) {
  console.error('error: no Chromium is on this machine');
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
  const [blank, page] = [await browser.newPage(), await browser.newPage()];
  page.setDefaultTimeout(600_000);
  // A page that renews itself would change under the checks.
  await page.route('**/desk.js', (route) => route.abort());
  let problems = 0;
  let troubles: Promise<void> | undefined;
  for (const [name, path] of screens) {
    // The stack's own pages come first, and show what a new user sees.
    if (!name.startsWith('stack-')) await (troubles ??= addTroubles(toolkit));
    await page.goto(toolkit.addresses.control + path);
    const isKept = !name.startsWith('form-') || name === 'form-dead-letters-relaunch';
    const shots: Buffer[] = [];
    for (const display of DISPLAYS) {
      await useDisplay(page, display);
      const file = `${png}/${name}-${display.colorScheme}-${display.width}.png`;
      if (isKept) shots.push(await page.screenshot(png === undefined ? {} : { path: file }));
      for (const problem of await problemsOf(page)) {
        console.log(`${name}, ${display.colorScheme} at ${display.width}: ${problem}`);
        problems += 1;
      }
    }
    if (isKept)
      await writeFile(
        new URL(`../../../docs/desk/${name}.webp`, import.meta.url),
        await sheetOf(blank, shots),
      );
  }
  console.log(`${screens.length} screens on ${DISPLAYS.length} displays: ${problems} problems`);
  process.exitCode = problems === 0 && screens.length > 0 ? 0 : 1;
} finally {
  await Promise.all([browser.close(), toolkit.close()]);
}
