/** The API reference: a page for each entry point of the library, written by TypeDoc from the doc comments. */
import { readFileSync } from 'node:fs';
import { join, normalize } from 'node:path';
import {
  Application,
  Comment,
  type DeclarationReflection,
  type Reflection,
  ReflectionKind,
  Converter,
  type ProjectReflection,
  type SomeType,
  type TypeDocOptions,
} from 'typedoc';
import type { PluginOptions } from 'typedoc-plugin-markdown';
import { currentModules } from '../../packaging/src/entry-points.ts';
import { ROOT } from './pages.ts';

/** That plugin has no declarations. */
type MissingExportsOptions = Readonly<{ internalModule: string }>;

/** Of each entry point, the page of the types that it refers to and does not export. */
const SUPPORTING = 'supporting-types';

/** Writes Markdown into `folder`. TypeDoc prints its warnings; resolves with their number. */
export async function writeApi(folder: string): Promise<number> {
  const names = entryPoints();
  // oxlint-disable-next-line typescript/no-redundant-type-constituents -- the linter also runs without these packages
  const options: TypeDocOptions & PluginOptions & MissingExportsOptions = {
    name: 'API reference',
    entryPoints: [...names.keys()].map((path) => path.replaceAll('\\', '/')),
    tsconfig: join(ROOT, 'site/tsconfig.api.json'),
    plugin: ['typedoc-plugin-markdown', 'typedoc-plugin-missing-exports'],
    internalModule: SUPPORTING,
    out: folder,
    readme: 'none',
    // `npm run check` does that, with the repository's own compiler.
    skipErrorChecking: true,
    disableSources: true,
    excludeExternals: true,
    excludeInternal: true,
    sort: ['source-order'],
    groupOrder: ['Functions', 'Classes', 'Variables', '*'],
    router: 'module',
    entryFileName: 'index',
    hidePageHeader: true,
    hideBreadcrumbs: true,
    // TypeDoc and VitePress number equal headings differently.
    useHTMLAnchors: true,
    anchorPrefix: 'api-',
    useCodeBlocks: true,
    useHTMLEncodedBrackets: true,
    parametersFormat: 'table',
    typeDeclarationFormat: 'table',
    typeAliasPropertiesFormat: 'table',
    classPropertiesFormat: 'table',
  };
  const app = await Application.bootstrapWithPlugins(options);
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, (context) => {
    const fileOf = (each: Reflection): string =>
      normalize(context.getSymbolFromReflection(each)?.declarations?.[0]?.getSourceFile().fileName ?? '');
    for (const module of context.project.children ?? [])
      module.name = names.get(fileOf(module)) ?? module.name;
    for (const each of exportsOf(context.project)) {
      // TypeDoc takes the header of an index.ts for the comment of the first names that it exports.
      if (normalize(each.comment?.sourcePath ?? '') !== fileOf(each)) delete each.comment;
    }
    const functions = exportsOf(context.project).filter((each) => each.kindOf(ReflectionKind.Function));
    for (const [file, declared] of Map.groupBy(functions, fileOf)) addHeader(file, declared);
    for (const each of functions) describeOptions(each);
    showMembers(context.project);
  });
  const project = await app.convert();
  if (project === undefined) throw new Error('TypeDoc could not read the library');
  app.validate(project);
  // TypeDoc's own check would also ask for a comment on each method of each type.
  for (const each of exportsOf(project)) {
    if (![each, ...(each.signatures ?? [])].some((part) => part.hasComment())) {
      app.logger.warn(`${each.getFriendlyFullName()} has no doc comment`);
    }
  }
  await app.generateOutputs(project);
  return app.logger.warningCount + app.logger.errorCount;
}

/** The name that a program imports, by source file. `/environment` and `/internal` are only for the deployables. */
function entryPoints(): ReadonlyMap<string, string> {
  const documented = [...currentModules()].filter(([entry]) => entry !== './environment');
  return new Map(documented.map(([entry, file]) => [file, entry.replace('.', 'pubsub-guarantees')]));
}

const exportsOf = ({ children = [] }: ProjectReflection): readonly DeclarationReflection[] =>
  children
    .flatMap((module) => module.children ?? [])
    .filter((each) => each.name !== SUPPORTING && !each.kindOf(ReflectionKind.Reference));

/** A file's header says what it guarantees, and what a crash does: the file's first function shows it. */
function addHeader(file: string, functions: readonly DeclarationReflection[]): void {
  const source = readFileSync(file, 'utf8');
  const text = /^\/\*\*(.*?)\*\/\n(?!export)/s
    .exec(source)?.[1]
    ?.replaceAll(/^ \* ?/gm, '')
    .trim();
  const position = ({ name }: Reflection): number => source.search(`(?:function|const) ${name}\\b`);
  const [first] = functions.toSorted((a, b) => position(a) - position(b));
  const comment = first?.signatures?.[0]?.comment;
  if (text !== undefined) comment?.summary.unshift({ kind: 'text', text: `${text}\n\n` });
}

/** A type of options has comments on its members. As a whole it gets a link to its function. */
function describeOptions(target: DeclarationReflection): void {
  for (const { type } of target.signatures?.flatMap(({ parameters = [] }) => parameters) ?? []) {
    const options = type?.type === 'reference' ? type.reflection : undefined;
    if (options?.name.endsWith('Options') !== true) continue;
    options.comment ??= new Comment([
      { kind: 'text', text: 'The options of ' },
      { kind: 'inline-tag', tag: '@link', text: target.name, target },
      { kind: 'text', text: '.' },
    ]);
  }
}

/** Nearly every type is a `Readonly<{ … }>`, of which TypeDoc would show neither the members nor their comments. */
function showMembers(project: ProjectReflection): void {
  for (const each of Object.values(project.reflections)) {
    if ((each.isDeclaration() || each.isParameter()) && each.type) each.type = unwrapped(each.type);
  }
}

function unwrapped(type: SomeType): SomeType {
  if (type.type === 'union' || type.type === 'intersection') type.types = type.types.map(unwrapped);
  return (type.type === 'reference' && type.name === 'Readonly' && type.typeArguments?.[0]) || type;
}
