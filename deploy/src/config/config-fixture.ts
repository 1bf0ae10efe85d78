import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { checkConfig, type Config, loadConfig } from './index.ts';

export const FOLDER = mkdtempSync(join(tmpdir(), 'config-'));
after(() => rmSync(FOLDER, { recursive: true }));

export function load(contents: string | Buffer, name = 'topology.yaml'): Config {
  writeFileSync(join(FOLDER, name), contents);
  return loadConfig(join(FOLDER, name));
}

/** Asserts that loading and checking the file reports exactly these problems, each as `LINE: PROBLEM`. */
export async function assertProblems(contents: string, ...expected: readonly RegExp[]): Promise<void> {
  await assert.rejects(
    async () => checkConfig(load(contents)),
    ({ message }: Error) => {
      const lines = message.split('\n').map((line) => line.replace(`${join(FOLDER, 'topology.yaml')}:`, ''));
      assert.equal(lines.length, expected.length, message);
      for (const [index, pattern] of expected.entries()) assert.match(lines[index] ?? '', pattern);
      return true;
    },
  );
}
