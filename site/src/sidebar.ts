/** The navigation, from the pages that are there: a new page or folder of `docs/` needs no entry here. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DefaultTheme } from 'vitepress';
import { titleOf } from './pages.ts';

/** A page stands in the first section with a pattern that matches it. */
const SECTIONS: Readonly<Record<string, readonly string[]>> = {
  Start: [
    'index',
    'docs/first-project',
    'docs/config-file',
    'docs/app',
    'docs/demo',
    'docs/local',
    'docs/desk',
    'emulator/index',
    'emulator/firebase/index',
  ],
  Recipes: ['docs/recipes/index', 'docs/recipes/*'],
  Guides: [
    'docs/guarantees',
    'docs/wire-contract',
    'docs/policies',
    'docs/library',
    'docs/transactions',
    'docs/{sagas,jobs,testing}*',
  ],
  Production: [
    'docs/deploy',
    'docs/{costs,data,doctor,operations,organisations,performance,scale,upgrades}',
    'SECURITY',
  ],
  Reference: ['api/index', 'docs/{reference,glossary}', 'CHANGELOG'],
  Contributing: ['CONTRIBUTING', 'docs/{architecture,protocols}'],
  More: ['docs/*'],
};

export function sidebar(pages: string): DefaultTheme.SidebarMulti {
  const placed = new Set<string>();
  const section = (text: string, patterns: readonly string[]): DefaultTheme.SidebarItem => {
    const found = patterns.flatMap((pattern) => globSync(`${pattern}.md`, { cwd: pages }).toSorted());
    const paths = [...new Set(found)].filter((path) => !placed.has(path));
    for (const path of paths) placed.add(path);
    const items = paths.map((path) => ({
      text: (titleOf(readFileSync(join(pages, path), 'utf8')) ?? path).replaceAll('<', '&lt;'),
      link: `/${path.replaceAll('\\', '/')}`,
    }));
    return { text, items };
  };
  const named = Object.entries(SECTIONS).map(([text, patterns]) => section(text, patterns));
  const folders = globSync('*/', { cwd: join(pages, 'docs') }).map((name) => ({
    ...section(name.charAt(0).toUpperCase() + name.slice(1), [`docs/${name}/index`, `docs/${name}/**/*`]),
    collapsed: true,
  }));
  const entryPoints = (section('', ['api/**/*']).items ?? [])
    .filter(({ text }) => text?.startsWith('pubsub-guarantees'))
    .toSorted((a, b) => String(a.text).localeCompare(String(b.text)))
    .map((item) => ({ ...item, text: String(item.text).replace('pubsub-guarantees/', '…/') }));
  return {
    '/': [...named, ...folders].filter(({ items = [] }) => items.length > 0),
    '/api/': [{ text: 'Entry points', items: entryPoints }],
  };
}
