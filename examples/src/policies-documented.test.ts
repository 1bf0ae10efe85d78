/** Every code block of docs/policies.md compiles, or is a valid config file. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { checkConfig, loadConfig } from '../../emulator/src/config/index.ts';

const ROOT = join(import.meta.dirname, '../..');
/** Inside the workspace, so that imports resolve. Git ignores it. */
const FOLDER = join(ROOT, 'examples/dist/policies-documented');

/** The names that a block may use without declaring them. */
const GIVEN = `
declare const app: import('pubsub-guarantees/app').Guarantees;
declare const claims: import('pubsub-guarantees/dedup').ClaimStore;
declare const firestore: import('@google-cloud/firestore').Firestore;
declare const handler: import('pubsub-guarantees').Handler;
declare const ledger: import('pubsub-guarantees/schedules').Ledger;
declare const pool: import('pg').Pool;
declare const publisher: import('pubsub-guarantees').Publisher;
declare const pubsub: import('@google-cloud/pubsub').PubSub;
declare const queue: import('pubsub-guarantees/tasks').TaskQueue;
`;

const page = readFileSync(join(ROOT, 'docs/policies.md'), 'utf8');
const blocks = [...page.matchAll(/^```(\w*)\n([^]*?)^```$/gm)].map(
  ({ 1: language, 2: code = '', index }) => ({
    language,
    code,
    name: `line-${page.slice(0, index).split('\n').length}`,
  }),
);

test('every section has code, in a language that this file checks', () => {
  const sections = page.split(/^## /m).slice(1);
  assert.equal(sections.length, 5);
  for (const section of sections) assert.match(section, /```/);
  assert.deepEqual(new Set(blocks.map(({ language }) => language)), new Set(['ts', 'yaml']));
});

test('every YAML block is a valid config file', async () => {
  mkdirSync(FOLDER, { recursive: true });
  for (const { name, code } of blocks.filter(({ language }) => language === 'yaml')) {
    const file = join(FOLDER, `${name}.yaml`);
    writeFileSync(file, code);
    await assert.doesNotReject(async () => checkConfig(loadConfig(file)));
  }
});

test('every TypeScript block compiles', () => {
  mkdirSync(FOLDER, { recursive: true });
  const modules = blocks.filter(({ language }) => language === 'ts');
  for (const { name, code } of modules) writeFileSync(join(FOLDER, `${name}.ts`), `${code}export {};\n`);
  writeFileSync(join(FOLDER, 'given.d.ts'), GIVEN);
  const config = {
    extends: '../../../tsconfig.base.json',
    compilerOptions: { rootDir: ROOT, composite: false, noEmit: true, noUnusedLocals: false },
    files: ['given.d.ts', ...modules.map(({ name }) => `${name}.ts`)],
  };
  writeFileSync(join(FOLDER, 'tsconfig.json'), JSON.stringify(config));
  const args = [join(ROOT, 'node_modules/typescript/bin/tsc'), '-p', FOLDER];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    encoding: 'utf8',
    timeout: 280_000,
  });
  assert.equal(status, 0, stdout + stderr);
});
