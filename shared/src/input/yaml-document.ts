/** Parses a file that may be YAML or JSON. */
import { createRequire } from 'node:module';
import { getHeapStatistics } from 'node:v8';
import type * as Yaml from 'yaml';
import {
  type Document,
  documentOf,
  duplicateKeyMessage,
  MAX_DOCUMENT_DEPTH,
  MAX_DOCUMENT_VALUES,
  type MemberLines,
  numberProblem,
  rejectCodeFence,
  TOO_DEEP_MESSAGE,
  TOO_MANY_VALUES_MESSAGE,
} from './document.ts';
import { JsonSyntaxError, parseJsonDocument } from './json-document.ts';
import { InputError, unifyLineEndings } from './text.ts';

/** Most processes read no YAML, and they start sooner without the library. */
const loadYaml = (): typeof Yaml => createRequire(import.meta.url)('yaml') as typeof Yaml;

/** Tokens are keys, values, punctuation, spaces and line breaks. The YAML library needs about 1 KB for each. */
const maxYamlTokens = (): number =>
  Math.min(500_000, Math.floor(getHeapStatistics().heap_size_limit / 3_000));

/** Half of V8's longest string, so that the expanded value can be written as JSON. */
const MAX_EXPANDED_CHARACTERS = 250_000_000;

/** Throws an InputError that names the line. */
export function parseYamlOrJson(source: string, name: string): Document {
  const text = unifyLineEndings(source);
  rejectCodeFence(text, name);
  const firstCharacters = /^[ \t]*([^#\s].?)/m.exec(text)?.[1] ?? '';
  if (/^(?:[[{]|\/[/*])/.test(firstCharacters)) {
    try {
      return parseJsonDocument(text, name);
    } catch (error) {
      // YAML would read many mistakes in JSON as strings: None, curly quotes, or a comment before a key.
      const isJson = /\.jsonc?$/i.test(name) || /^[ \t]*\/[/*]/m.test(text);
      if (isJson || !(error instanceof JsonSyntaxError)) throw error;
    }
  }
  return parseYaml(text, name);
}

type YamlSource = Readonly<{
  yaml: typeof Yaml;
  lineAt(offset: number): number;
  reject(offset: number, problem: string): never;
}>;

function parseYaml(text: string, name: string): Document {
  const yaml = loadYaml();
  const lineCounter = new yaml.LineCounter();
  const lineAt = (offset: number): number => lineCounter.linePos(offset).line;
  const reject = (offset: number, problem: string): never => {
    throw new InputError(name, lineAt(offset), problem);
  };
  const source = { yaml, lineAt, reject };
  // The library's own check for duplicate keys takes quadratic time.
  const composer = new yaml.Composer({ merge: true, stringKeys: true, uniqueKeys: false });
  const [document, secondDocument] = composer.compose(tokensOf(text, lineCounter, source));
  if (document !== undefined) checkSpaces(document, text, source);
  const [problem] = [...(document?.errors ?? []), ...(document?.warnings ?? [])];
  if (problem !== undefined) reject(problem.pos[0], problem.message.replaceAll(/\s+/g, ' '));
  if (
    secondDocument !== undefined &&
    !(yaml.isScalar(secondDocument.contents) && secondDocument.contents.source === '')
  ) {
    reject(secondDocument.range[0], 'a second YAML document starts here. Remove the --- line');
  }
  if (document === undefined) return documentOf(undefined, new Map());
  checkNodes(document, source);
  checkExpandedSize(document, source);
  let value: unknown;
  try {
    value = document.toJS({ maxAliasCount: -1 }) ?? undefined;
  } catch (error) {
    // For example, a merge key whose value is not a map.
    throw new InputError(name, undefined, error instanceof Error ? error.message : String(error));
  }
  return documentOf(value, memberLines(document.contents, value, source));
}

/** Drives the parser token by token, to enforce the limits before the memory is spent. */
function* tokensOf(
  text: string,
  lineCounter: Yaml.LineCounter,
  source: YamlSource,
): Generator<Yaml.CST.Token> {
  const parser = new source.yaml.Parser(lineCounter.addNewLine);
  const maxTokens = maxYamlTokens();
  let tokenCount = 0;
  lineCounter.addNewLine(0);
  for (const lexeme of new source.yaml.Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) {
      if (token.type === 'error') source.reject(token.offset, token.message);
      yield token;
    }
    // The stack also holds the document and the current scalar.
    if (parser.stack.length > MAX_DOCUMENT_DEPTH + 2) source.reject(parser.offset, TOO_DEEP_MESSAGE);
    if (++tokenCount > maxTokens) {
      source.reject(parser.offset, `there are more than ${maxTokens} YAML tokens. Use JSON instead`);
    }
  }
  yield* parser.end();
}

/** Rejects the nodes that would not become the plain data that their text shows. */
function checkNodes(document: Yaml.Document, { yaml, lineAt, reject }: YamlSource): void {
  const anchors = new Set<string | undefined>();
  yaml.visit(document, {
    Node(_key, node) {
      const [offset = 0] = node.range ?? [];
      if (yaml.isAlias(node) && !anchors.has(node.source)) {
        reject(offset, `the alias *${node.source} has no anchor before it. Quote text that starts with *`);
      }
      anchors.add(node.anchor);
      const isObject = yaml.isScalar(node) && typeof node.value === 'object' && node.value !== null;
      if (isObject || /:(?:set|omap|pairs)$/.test(node.tag ?? '')) {
        reject(offset, 'YAML timestamps, binary values, sets and ordered maps are not supported');
      }
      const problem =
        yaml.isScalar(node) && typeof node.value === 'number' && numberProblem(node.source ?? '', node.value);
      if (problem) reject(offset, problem);
      if (!yaml.isMap(node)) return;
      const firstLines = new Map<string, number>();
      for (const key of node.items.map((pair) => pair.key).filter(yaml.isScalar)) {
        const [keyOffset = offset] = key.range ?? [];
        const firstLine = firstLines.get(String(key.value));
        if (firstLine !== undefined) reject(keyOffset, duplicateKeyMessage(String(key.value), firstLine));
        firstLines.set(String(key.value), lineAt(keyOffset));
      }
    },
  });
}

type ExpandedSize = Readonly<{ values: number; characters: number }>;

/** Measures the document as if every alias were written out, without expanding any. Also rejects circular aliases. */
function checkExpandedSize(document: Yaml.Document, { yaml, reject }: YamlSource): void {
  const anchors = new Map<string, unknown>();
  const sizes = new Map<unknown, ExpandedSize>();
  function measureNode(node: unknown): ExpandedSize {
    if (yaml.isPair(node)) {
      const [key, value] = [measureNode(node.key), measureNode(node.value)];
      return { values: value.values, characters: key.characters + value.characters };
    }
    if (!yaml.isNode(node)) return { values: 1, characters: 0 };
    const [offset = 0] = node.range ?? [];
    // An anchor has no size until its node ends, so an alias without a size is inside its own anchor.
    if (yaml.isAlias(node)) return sizes.get(anchors.get(node.source)) ?? reject(offset, TOO_DEEP_MESSAGE);
    if (node.anchor !== undefined) anchors.set(node.anchor, node);
    const size = { values: 1, characters: yaml.isScalar(node) ? (node.source?.length ?? 0) : 0 };
    for (const item of yaml.isCollection(node) ? node.items : []) {
      const { values, characters } = measureNode(item);
      size.values += values;
      size.characters += characters;
    }
    if (size.values > MAX_DOCUMENT_VALUES)
      reject(offset, `${TOO_MANY_VALUES_MESSAGE} when aliases are expanded`);
    if (size.characters > MAX_EXPANDED_CHARACTERS) {
      reject(offset, `there are more than ${MAX_EXPANDED_CHARACTERS} characters when aliases are expanded`);
    }
    if (node.anchor !== undefined) sizes.set(node, size);
    return size;
  }
  measureNode(document.contents);
}

/** A no-break space after a colon or a dash, or as indentation, joins the structure around it into one string. */
function checkSpaces(document: Yaml.Document, text: string, { yaml, reject }: YamlSource): void {
  yaml.visit(document, {
    Scalar(_key, { type, range }) {
      if (type !== 'PLAIN' || !range) return;
      const matchIndex = text.slice(range[0], range[1]).search(/^ *(?:-|[^\s:]+:)?(?! )[\p{Zs}\u200B]/mu);
      if (matchIndex >= 0)
        reject(range[0] + matchIndex, 'a no-break space or another invisible character is used as a space');
    },
  });
}

/** Walks the value beside its nodes. Aliases are expanded here, so this also limits their depth. */
function memberLines(contents: unknown, root: unknown, { yaml, lineAt, reject }: YamlSource): MemberLines {
  const lines: MemberLines = new Map();
  const offsetOf = (node: unknown): number | undefined => (yaml.isNode(node) ? node.range?.[0] : undefined);
  const membersOf = (
    node: unknown,
  ): readonly (readonly [string, readonly [start: unknown, node: unknown]])[] => {
    if (yaml.isSeq(node)) return node.items.map((item, index) => [String(index), [item, item]]);
    return yaml.isMap(node) ? node.items.map(({ key, value }) => [String(key), [key, value]]) : [];
  };
  function recordMemberLines(node: unknown, value: unknown, offset: number, depth: number): void {
    if (typeof value !== 'object' || value === null) return;
    if (depth > MAX_DOCUMENT_DEPTH) reject(offset, TOO_DEEP_MESSAGE);
    const nodes = new Map(membersOf(node));
    const members = new Map<string, number>();
    if (!lines.has(value)) lines.set(value, members);
    for (const [key, member] of Object.entries(value)) {
      const [start, child] = nodes.get(key) ?? [];
      members.set(key, lineAt(offsetOf(start) ?? offset));
      recordMemberLines(child, member, offsetOf(start) ?? offset, depth + 1);
    }
  }
  recordMemberLines(contents, root, 0, 1);
  return lines;
}
