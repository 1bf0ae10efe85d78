/** Parses a folder of `.tf` files with hcl2json. Expressions are represented as strings with `${…}`. */
import { parse } from '@cdktf/hcl2json';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

export type Json = null | boolean | number | string | readonly Json[] | JsonObject;
export type JsonObject = Readonly<{ [name: string]: Json }>;

export type Resource = Readonly<{ kind: 'resource' | 'data'; type: string; name: string; body: JsonObject }>;

export type Module = Readonly<{
  /** The module's name in error messages. */
  name: string;
  folder: string;
  resources: readonly Resource[];
  variables: ReadonlyMap<string, JsonObject>;
  outputs: ReadonlyMap<string, JsonObject>;
  locals: ReadonlyMap<string, Json>;
  calls: ReadonlyMap<string, JsonObject>;
  checks: ReadonlyMap<string, JsonObject>;
}>;

/**
 * Caches parse results by file content. The parser is slow, and each test that inserts a defect changes only one file.
 */
const parsedTexts = new Map<string, Promise<JsonObject>>();
function parseOnce(file: string, text: string): Promise<JsonObject> {
  const parsed = parsedTexts.get(text) ?? (parse(file, text) as Promise<JsonObject>);
  parsedTexts.set(text, parsed);
  return parsed;
}

/** Rejects if a file is not valid HCL. */
export async function readModule(folder: string, name: string): Promise<Module> {
  const files = (await readdir(folder)).filter((file) => file.endsWith('.tf')).toSorted();
  const parsed = await Promise.all(
    files.map(async (file) => parseOnce(file, await readFile(join(folder, file), 'utf8'))),
  );
  const named = (kind: string): Map<string, JsonObject> =>
    new Map(
      parsed.flatMap((file) =>
        Object.entries(objectOf(file[kind])).map(([key, value]) => [key, body(value)]),
      ),
    );
  const resources = (['resource', 'data'] as const).flatMap((kind) =>
    parsed.flatMap((file) =>
      Object.entries(objectOf(file[kind])).flatMap(([type, byName]) =>
        Object.entries(objectOf(byName)).map(([own, value]) => ({
          kind,
          type,
          name: own,
          body: body(value),
        })),
      ),
    ),
  );
  const locals = parsed.flatMap((file) =>
    listOf(file['locals']).flatMap((block) => Object.entries(objectOf(block))),
  );
  return {
    name,
    folder,
    resources,
    variables: named('variable'),
    outputs: named('output'),
    locals: new Map(locals),
    calls: named('module'),
    checks: named('check'),
  };
}

/** Skips files, such as Finder's `.DS_Store`. */
export async function listFolders(parent: string): Promise<string[]> {
  const entries = await readdir(parent, { withFileTypes: true });
  return entries.flatMap((entry) => (entry.isDirectory() ? entry.name : [])).toSorted();
}

/** All modules and examples under the `terraform` folder, by `modules/NAME` and `examples/NAME`. */
export async function readModules(terraform: string): Promise<ReadonlyMap<string, Module>> {
  const modules = new Map<string, Module>();
  for (const part of ['modules', 'examples']) {
    for (const name of await listFolders(join(terraform, part))) {
      modules.set(`${part}/${name}`, await readModule(join(terraform, part, name), `${part}/${name}`));
    }
  }
  return modules;
}

const body = (value: Json): JsonObject => objectOf(listOf(value)[0]);

/** Returns a string unchanged, and any other value as JSON. */
export const textOf = (value: Json | undefined): string =>
  typeof value === 'string' ? value : value === undefined ? '' : JSON.stringify(value);

export const isObject = (value: Json | undefined): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const objectOf = (value: Json | undefined): JsonObject => (isObject(value) ? value : {});

export const listOf = (value: Json | undefined): readonly Json[] =>
  value === undefined || value === null ? [] : Array.isArray(value) ? value : [value as Json];

/** Returns the nested blocks with this name, including `dynamic` blocks. */
export function blocksOf(of: JsonObject, name: string): readonly JsonObject[] {
  const dynamic = listOf(objectOf(of['dynamic'])[name]).flatMap((block) =>
    listOf(objectOf(block)['content']),
  );
  return [...listOf(of[name]), ...dynamic].map(objectOf);
}
