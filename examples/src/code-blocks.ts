/**
 * Reads the fenced code blocks of the manual, so that tests can compile or run them. A comment on the line before a
 * block tells how it is checked:
 *
 * - none: `code-blocks.test.ts` compiles a `ts` block, and loads a `yaml` block as a config file.
 * - `<!-- continues -->`: the `ts` block is compiled together with the previous one.
 * - `<!-- quote: FILE -->`: the block is a copy of tested source (see `quotes.ts`).
 * - `<!-- run: TEST -->`: that test file gets the block from `blocksRunBy` and runs it.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { ROOT } from './quotes.ts';

export type CodeBlock = Readonly<{
  /** `PAGE:LINE`, for failure messages. */
  location: string;
  language: string;
  code: string;
  /** The first word of the comment before the block. */
  marker: string | undefined;
  /** The text after the marker's colon. */
  argument: string | undefined;
}>;

const BLOCK = /(?:^ *<!-- (\w+)(?:: (\S+))? -->\n+)?^( *)`{3}(\w*)\n([^]*?)^\3`{3}$/dgm;

/** `page` is a path from the root of the repository. */
export function codeBlocks(page: string): readonly CodeBlock[] {
  const text = readFileSync(new URL(page, ROOT), 'utf8');
  return [...text.matchAll(BLOCK)].map((match) => {
    const [, marker, argument, indent = '', language = '', code = ''] = match;
    const line = text.slice(0, match.indices?.[4]?.[0]).split('\n').length;
    const unindented = code.replaceAll(new RegExp(`^${indent}`, 'gm'), '');
    return { location: `${page}:${line}`, language, code: unindented, marker, argument };
  });
}

/**
 * Returns the code of the blocks whose `run` marker names the calling test file. Pass `import.meta.url` as `testUrl`.
 */
export function blocksRunBy(page: string, testUrl: string): readonly string[] {
  const blocks = codeBlocks(page).filter(
    ({ marker, argument = '' }) => marker === 'run' && new URL(argument, ROOT).href === testUrl,
  );
  assert.notDeepEqual(blocks, [], `No block of ${page} names ${testUrl}.`);
  return blocks.map(({ code }) => code);
}
