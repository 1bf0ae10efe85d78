/**
 * The rule for the Terraform state that `deploy` appends to a `.gitignore`. The upload has that file without the rule,
 * so that the edit causes no new image or migration. The rest is uploaded, because build tools read it.
 */
import { posix } from 'node:path';
import type { ArchiveEntry } from './tarball.ts';

/** It also covers the state's backup, and the state that Terraform could not save. */
export const STATE_FILES = '*.tfstate*';

const createRule = (newline: string): string =>
  `# Added by pubsub-guarantees deploy${newline}${STATE_FILES}${newline}`;

/** Returns the text to append to a `.gitignore`. `text` is undefined if the file does not exist. */
export function stateRuleFor(text: string | undefined): string {
  if (text === undefined) return createRule('\n');
  const newline = text.includes('\r\n') ? '\r\n' : '\n';
  return newline + createRule(newline);
}

/** Restores each `.gitignore` that ends with the rule, and removes one that `deploy` created. */
export function removeStateRule(entries: Map<string, ArchiveEntry>): void {
  for (const [path, entry] of entries) {
    if (posix.basename(path) !== '.gitignore' || !('content' in entry)) continue;
    // Latin-1 has one character for each byte.
    const text = Buffer.from(entry.content).toString('latin1');
    const rule = ['\n', '\r\n'].map(stateRuleFor).find((each) => text.endsWith(each));
    if (text === stateRuleFor(undefined)) entries.delete(path);
    else if (rule !== undefined)
      entries.set(path, { ...entry, content: entry.content.subarray(0, -rule.length) });
  }
}
