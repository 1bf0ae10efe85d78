import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { canShare, kindOf, type Kind, units } from './units.ts';
import { JOBS } from './jobs.ts';
import { select } from './select.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const UNITS = units(
  ROOT,
  select(
    ROOT,
    Object.keys(JOBS).filter((name) => !JOBS[name]!.repeats),
    [],
  ).flatMap(({ files }) => files.filter((file) => file.endsWith('.test.ts'))),
);

test('the test runner assigns every test file in the repository to exactly one process', () => {
  const everywhere = globSync('**/*.test.ts', {
    cwd: ROOT,
    // The projects in examples/projects have their own test runners.
    exclude: (name) => /node_modules|dist|releases|^build$|examples\/projects/.test(name),
  });
  const planned = UNITS.flatMap(({ files }) => files);
  assert.ok(planned.length > 200);
  assert.deepEqual(planned.toSorted(), everywhere.toSorted());
});

test('the test runner puts at most 20 files in a shared process, and one file in an isolated process', () => {
  for (const { isShared, files } of UNITS) {
    assert.ok(files.length > 0 && files.length <= (isShared ? 20 : 1), files.join(' '));
  }
});

const kinds: readonly (readonly [what: string, modules: readonly string[], kind: Kind])[] = [
  ['starts processes', ['node:assert/strict', 'node:child_process'], 'children'],
  ['starts processes and opens sockets', ['node:net', 'node:child_process'], 'children'],
  ['opens sockets', ['node:http'], 'sockets'],
  ['calls Google', ['@google-cloud/pubsub'], 'sockets'],
  ['calls Redis', ['ioredis'], 'sockets'],
  ['reads a file', ['node:fs', 'node:path'], 'memory'],
];

for (const [what, modules, kind] of kinds) {
  test(`a test file that ${what} is classified as ${kind}`, () => {
    assert.equal(kindOf({ sources: ['/a.test.ts'], modules: new Set(modules) }), kind);
  });
}

const sharing: readonly (readonly [what: string, text: string, shares: boolean])[] = [
  ['changes the environment when it is loaded', "process.env['X'] ??= 'none';\n", false],
  ['cuts stack traces when it is loaded', 'const a = 1;\nError.stackTraceLimit = 0;\n', false],
  ['searches before its first test', 'const [found] = await Promise.allSettled([search()]);\n', false],
  ['starts a server if it is installed', 'const server = skip ? undefined : await start();\n', false],
  ['loads the HCL parser', "import { parse } from '@cdktf/hcl2json';\n", false],
  ['only switches the metadata server off', "process.env['METADATA_SERVER_DETECTION'] = 'none';\n", true],
  ['has a hook', 'before(() => {});\n', true],
  ['awaits inside a test', "test('x', async () => {\n  await read();\n});\n", true],
];

for (const [what, text, shares] of sharing) {
  test(`a file that ${what} ${shares ? 'shares a process' : 'has a process of its own'}`, () => {
    assert.equal(
      canShare({ sources: ['/a.test.ts'], modules: new Set() }, () => text),
      shares,
    );
  });
}

test('a test file cannot share a process if an imported module registers a hook', () => {
  const reached = { sources: ['/a.test.ts', '/testing/fixture.ts'], modules: new Set<string>() };
  assert.ok(!canShare(reached, (file) => (file === '/a.test.ts' ? '' : 'after(() => {});\n')));
});
