import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { test } from 'node:test';
import { assertBlocks, quote, ROOT } from './quotes.ts';

test('code quoted in the docs matches its source file (UPDATE_DOCS=1 rewrites the pages)', () => {
  const pages = readdirSync(new URL('docs', ROOT), { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.md'),
  );
  assert.notDeepEqual(
    pages.flatMap((page) => assertBlocks(`docs/${page}`, 'quote', quote)),
    [],
  );
});
