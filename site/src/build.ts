/** Builds the site into `build/site`, and serves it. */
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { preview, type PreviewServer } from 'vite';
import { build } from 'vitepress';
import { writeApi } from './api.ts';
import { type Files, repositoryPages, ROOT } from './pages.ts';

const SITE = join(ROOT, 'site');
const PAGES = join(SITE, 'build/pages');
export const BUILT = join(SITE, 'build/site');

/**
 * Builds the site and returns the problems found in its source files. These problems do not stop the build. A test can
 * pass extra pages in `more`.
 */
export async function buildSite(more: Files = new Map()): Promise<readonly string[]> {
  const problems: string[] = [];
  rmSync(PAGES, { recursive: true, force: true });
  for (const [path, content] of [...repositoryPages((problem) => problems.push(problem)), ...more]) {
    mkdirSync(dirname(join(PAGES, path)), { recursive: true });
    writeFileSync(join(PAGES, path), content);
  }
  cpSync(join(SITE, 'node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js'), join(PAGES, 'public/mermaid.js'));
  cpSync(join(ROOT, 'desk/assets/desk.svg'), join(PAGES, 'public/icon.svg'));
  const warnings = await writeApi(join(PAGES, 'api'));
  if (warnings > 0) problems.push(`TypeDoc gave ${warnings} warnings, printed above`);
  await build(SITE, { outDir: BUILT });
  return problems;
}

/**
 * Serves the site on loopback, at the first free port from 4173. VitePress's own server would listen on every
 * interface.
 */
export const serveSite = (): Promise<PreviewServer> =>
  preview({ root: SITE, appType: 'mpa', build: { outDir: BUILT }, preview: { host: '127.0.0.1' } });
