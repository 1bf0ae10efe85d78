/**
 * Lists this repository's workspaces, and resolves imports of them through the `source` export condition. It uses their
 * folders instead of the links in node_modules, so a bundle always contains the sources of this checkout.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Exports, listExports } from './entry-points.ts';

type Manifest = Readonly<{
  name: string;
  version: string;
  license?: string;
  description?: string;
  dependencies?: Readonly<Record<string, string>>;
  exports: Exports;
}>;

export type Workspace = Readonly<{ folder: string; manifest: Manifest }>;

/** The workspaces, keyed by package name. */
export type Workspaces = ReadonlyMap<string, Workspace>;

export async function readWorkspaces(root: string): Promise<Workspaces> {
  const { workspaces } = (await readJson(join(root, 'package.json'))) as Readonly<{
    workspaces: readonly string[];
  }>;
  const found = await Promise.all(
    workspaces.map(async (folder) => {
      const manifest = (await readJson(join(root, folder, 'package.json'))) as Manifest;
      return [
        manifest.name,
        { folder, manifest: { ...manifest, exports: listExports(join(root, folder)) } },
      ] as const;
    }),
  );
  return new Map(found);
}

export async function readJson(path: string): Promise<unknown> {
  return JSON.parse(await readFile(path, 'utf8'));
}

/** The package that an import names: `@scope/name/file` is `@scope/name`. */
export function packageOf(specifier: string): string {
  const parts = specifier.split('/');
  return parts.slice(0, specifier.startsWith('@') ? 2 : 1).join('/');
}

/** Returns the workspace file that an import refers to, or undefined for a third-party package. */
export function sourceOf(workspaces: Workspaces, root: string, specifier: string): string | undefined {
  const name = packageOf(specifier);
  const workspace = workspaces.get(name);
  if (workspace === undefined) return undefined;
  const source = workspace.manifest.exports[`.${specifier.slice(name.length)}`]?.['source'];
  if (source === undefined) throw new Error(`${specifier} is not among the exports of ${workspace.folder}`);
  return join(root, workspace.folder, source);
}
