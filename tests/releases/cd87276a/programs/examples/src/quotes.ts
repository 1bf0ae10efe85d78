/**
 * Keeps code and output in the docs equal to what runs. A page puts `<!-- KIND: NAME -->` above a fenced block, and a test
 * says what the block must hold. With `UPDATE_DOCS=1` the test writes the page instead of failing.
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

/** `PATH` is a whole file without its lint directives; `PATH#NAME` is what stands between `#region NAME` and `#endregion`. */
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
