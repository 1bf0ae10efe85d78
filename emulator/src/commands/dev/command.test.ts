import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { classifyCommand } from './command.ts';

test('a command runs compiled code only if a script compiles', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'dev-command-'));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const [name, expected] of Object.entries({ build: true, compile: true, test: false })) {
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ scripts: { [name]: 'tsc' } }));
    assert.equal(classifyCommand(['node', 'build/index.js'], folder).runsBuildOutput, expected, name);
  }
});

test("a watcher is recognized by its program or flag, and not by a file's name", () => {
  const mayWatch = (command: string) => classifyCommand(command.split(' '), import.meta.dirname).mayWatch;
  for (const command of ['tsx watch a.ts', 'node --watch a.js', 'ts-node-dev a.ts', 'nest start -w'])
    assert.ok(mayWatch(command), command);
  for (const command of ['node watch-orders.js', 'node src/watch/a.js', 'node watch.js'])
    assert.ok(!mayWatch(command), command);
});

test("a package manager's -w selects a workspace, unless it is passed on to a program", () => {
  const mayWatch = (command: string) => classifyCommand(command.split(' '), import.meta.dirname).mayWatch;
  for (const command of [
    'npm start -w api',
    'npm -w a -w b start',
    'pnpm -w start',
    'pnpm run -w start',
    'npx -w api tsx a.ts',
  ])
    assert.ok(!mayWatch(command), command);
  for (const command of [
    'npm start -w api -- -w',
    'npm ci && tsc -w',
    'pnpm exec nest start -w',
    'npx nest start -w',
  ])
    assert.ok(mayWatch(command), command);
});
