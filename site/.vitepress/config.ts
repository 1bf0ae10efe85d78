import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitepress';
import { markdown } from '../src/markdown.ts';
import { sidebar } from '../src/sidebar.ts';

const pages = fileURLToPath(new URL('../build/pages', import.meta.url));

export default defineConfig({
  title: 'Pub/Sub guarantees',
  description: 'Deduplication, delayed delivery and ordering for Google Cloud Pub/Sub',
  srcDir: pages,
  cacheDir: 'build/cache',
  head: [['link', { rel: 'icon', href: '/icon.svg' }]],
  metaChunk: true,
  // site.check.ts checks links and anchors. A broken link must not stop the rest of the site from building.
  ignoreDeadLinks: true,
  markdown,
  // The search index is one large file, which is loaded at the first search.
  vite: { build: { chunkSizeWarningLimit: 4_000 } },
  themeConfig: {
    nav: [
      { text: 'Guide', link: '/' },
      { text: 'API', link: '/api/' },
    ],
    sidebar: sidebar(pages),
    outline: [2, 3],
    search: { provider: 'local' },
  },
});
