/**
 * Keeps code and output in the docs in sync with the source. A page puts `<!-- KIND: NAME -->` above a fenced block,
 * and a test supplies the block's expected text. With `UPDATE_DOCS=1`, the test rewrites the page instead of failing.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';

export const ROOT = new URL('../../', import.meta.url);

/** Returns the names of the blocks. `page` is a path from the root of the repository. */
export function assertBlocks(
  page: string,
  kind: string,
  textOf: (name: string) => string,
): readonly string[] {
  const file = new URL(page, ROOT);
  const text = readFileSync(file, 'utf8');
  const names: string[] = [];
  const block = new RegExp(`(<!-- ${kind}: (\\S+) -->\\n+\`{3}\\w*\\n)[^]*?^\`{3}$`, 'gm');
  const expected = text.replace(block, (_whole, head: string, name: string) => {
    names.push(name);
    return `${head}${textOf(name)}\n\`\`\``;
  });
  if (process.env['UPDATE_DOCS'] === undefined) assert.equal(text, expected);
  else if (text !== expected) writeFileSync(file, expected);
  return names;
}

/**
 * Returns the quoted source. `PATH` selects a whole file without its lint directives. `PATH#NAME` selects the code
 * between `#region NAME` and `#endregion`.
 */
export function quote(name: string): string {
  const [path = '', region] = name.split('#');
  const text = readFileSync(new URL(path, ROOT), 'utf8');
  if (region === undefined)
    return text.replace(/^.*(?:oxlint-disable|#region|#endregion).*\n/gm, '').trimEnd();
  const [, indent, code] =
    new RegExp(`^( *)// #region ${region}\\n([^]*?)\\n *// #endregion`, 'm').exec(text) ?? [];
  assert.ok(code !== undefined, `${path} has no region ${region}`);
  return code.replace(new RegExp(`^${indent}`, 'gm'), '');
}
