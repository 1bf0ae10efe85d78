/** Writes a small project, packs it and reads the archive. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { entries } from 'tar';
import { loadConfig } from '../../config/index.ts';
import type { Manifest, NpmLock } from './dependencies.ts';
import { packProject, type ProjectArchive } from './index.ts';
import { createTarball } from './tarball.ts';

export type Contents = Readonly<Record<string, string | Uint8Array | object>>;

type File = Readonly<{ content: Buffer; mode: number | undefined; linkpath: string | undefined }>;
type Json = Required<Manifest & NpmLock>;
type Unpacked = Readonly<{
  files: ReadonlyMap<string, File>;
  json: (path: string) => Json;
  extraNames: readonly string[];
}>;

const ALWAYS = ['Procfile', 'main.mjs', 'package-lock.json', 'package.json'];

export const config = (command: string): Contents => ({
  'shop.yaml': `services:\n  worker: { command: ${command} }\n`,
});
export const encode = (content: Contents[string]): Uint8Array =>
  content instanceof Uint8Array
    ? content
    : Buffer.from(typeof content === 'string' ? content : JSON.stringify(content));
export const tarballOf = async (files: Contents): Promise<Uint8Array> =>
  createTarball(
    new Map(Object.entries(files).map(([path, each]) => [`package/${path}`, { content: encode(each) }])),
  );

export async function unpack(archive: Uint8Array): Promise<Unpacked> {
  const files = new Map<string, File>();
  for await (const entry of entries(archive)) {
    files.set(entry.path, {
      content: Buffer.from(await entry.bytes()),
      mode: entry.mode,
      linkpath: entry.linkpath,
    });
  }
  const json = (path: string): Json => JSON.parse(String(files.get(path)?.content)) as Json;
  return { files, json, extraNames: [...files.keys()].filter((name) => !ALWAYS.includes(name)) };
}

/** A path may start with `../`, because the project is in a folder of its own. */
export function createProject(
  t: TestContext,
  contents: Contents = {},
  configFile = 'shop.yaml',
): Readonly<{ at: (path: string) => string; pack: () => Promise<ProjectArchive & Unpacked> }> {
  const parent = mkdtempSync(join(tmpdir(), 'source-'));
  t.after(() => rmSync(parent, { recursive: true }));
  const at = (path: string): string => join(parent, 'my shop', path);
  const defaults = {
    ...config('node main.mjs'),
    'main.mjs': '',
    'package.json': {},
    'package-lock.json': {},
  };
  for (const [path, content] of Object.entries({ ...defaults, ...contents })) {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), encode(content));
  }
  const pack = async (): Promise<ProjectArchive & Unpacked> => {
    const packed = (await packProject(loadConfig(at(configFile)))) ?? assert.fail('nothing was packed');
    return { ...packed, ...(await unpack(packed.archive)) };
  };
  return { at, pack };
}
