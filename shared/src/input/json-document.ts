/** Parses JSON as people write it, with comments and trailing commas. */
import { createRequire } from 'node:module';
import type * as Jsonc from 'jsonc-parser';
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
import { InputError, unifyLineEndings } from './text.ts';

let jsonc: typeof Jsonc | undefined;

/** The package's main file cannot run in a bundle, and its ES modules run only in a bundle. */
function loadJsonc(): typeof Jsonc {
  try {
    // A CommonJS bundle has no import.meta.url.
    return createRequire(import.meta.url || __filename)('jsonc-parser') as typeof Jsonc;
  } catch (error) {
    if (typeof require !== 'function') throw error;
    return require('jsonc-parser/lib/esm/main.js') as typeof Jsonc;
  }
}

/** The text is not JSON at all, so it may still be YAML. */
export class JsonSyntaxError extends InputError {}

/** Throws an InputError that names the line. It quotes keys but never values, which may be customers' data. */
export function parseJsonDocument(source: string, name: string, firstLine = 1): Document {
  // A JSON string cannot span lines, so a line that starts with # is never part of one.
  const text = unifyLineEndings(source).replaceAll(/(?<=^|\n)[ \t]*#[^\n]*/g, '');
  rejectCodeFence(text, name, firstLine);
  const root: unknown[] = [];
  const openContainers: object[] = [root];
  const lines: MemberLines = new Map();
  let key = '';
  let valueCount = 0;

  const reject = (line: number, problem: string): never => {
    throw new InputError(name, firstLine + line, problem);
  };
  const addMember = (member: string, line: number): void => {
    const members = lines.get(openContainers.at(-1)) ?? new Map<string, number>();
    const firstSeenLine = members.get(member);
    if (firstSeenLine !== undefined) reject(line, duplicateKeyMessage(member, firstSeenLine));
    lines.set(openContainers.at(-1), members.set(member, firstLine + line));
    key = member;
  };
  const addValue = (value: unknown, line: number): void => {
    if (++valueCount > MAX_DOCUMENT_VALUES) reject(line, TOO_MANY_VALUES_MESSAGE);
    const container = openContainers.at(-1);
    if (Array.isArray(container)) addMember(String(container.length), line);
    // Assignment would treat the key __proto__ as the prototype.
    Object.defineProperty(container, key, { value, enumerable: true, writable: true, configurable: true });
  };
  const beginContainer = (container: object, line: number): void => {
    addValue(container, line);
    if (openContainers.push(container) > MAX_DOCUMENT_DEPTH + 1) reject(line, TOO_DEEP_MESSAGE);
  };

  const { printParseErrorCode, visit } = (jsonc ??= loadJsonc());
  visit(
    text,
    {
      onObjectBegin: (_offset, _length, line) => beginContainer({}, line),
      onArrayBegin: (_offset, _length, line) => beginContainer([], line),
      onObjectEnd: () => void openContainers.pop(),
      onArrayEnd: () => void openContainers.pop(),
      onObjectProperty: (property, _offset, _length, line) => addMember(property, line),
      onLiteralValue(value: unknown, offset, length, line) {
        const problem =
          typeof value === 'number' && numberProblem(text.slice(offset, offset + length), value);
        if (problem) reject(line, problem);
        addValue(value, line);
      },
      onError(code, offset, _length, line, column) {
        const cause = syntaxProblem(printParseErrorCode(code), text.slice(offset, offset + 1));
        throw new JsonSyntaxError(name, firstLine + line, `not JSON (column ${column + 1}: ${cause})`);
      },
    },
    { allowTrailingComma: true, allowEmptyContent: true },
  );
  return documentOf(root[0], lines);
}

const SYNTAX_PROBLEMS: Readonly<Record<string, string>> = {
  InvalidSymbol: 'expected a string in double quotes, a number, true, false or null',
  EndOfFileExpected: 'more text follows the end of the value',
  InvalidCharacter: 'a string contains a tab or another control character that is not escaped',
  InvalidEscapeCharacter: 'invalid escape. Write a backslash as \\\\',
  UnexpectedEndOfString: 'a string has no closing quote on its line',
};

function syntaxProblem(code: string, character: string): string {
  if (character === '') return 'the text ends before the value is complete';
  if (/['‘’“”„]/.test(character)) return `use straight double quotes instead of ${character}`;
  if (/[\p{C}\p{Z}]/u.test(character)) {
    return `invisible character U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`;
  }
  return SYNTAX_PROBLEMS[code] ?? code.replaceAll(/\B[A-Z]/g, ' $&').toLowerCase();
}

/** Yields the value of each line that is not blank or a comment, with its line number. Throws an InputError. */
export function* jsonLines(text: string, name: string): Generator<readonly [value: unknown, line: number]> {
  let line = 0;
  for (const [content] of unifyLineEndings(text).matchAll(/[^\n]*\n|[^\n]+/g)) {
    line += 1;
    if (content.trim() === '') continue;
    if (/^[[{]$/.test(content.trim())) {
      throw new InputError(
        name,
        line,
        'the JSON continues on the next line. Put each object on one line, without a surrounding array',
      );
    }
    const { value } = parseJsonDocument(content.trimEnd(), name, line);
    if (value !== undefined) yield [value, line];
  }
}
