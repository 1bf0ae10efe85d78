/**
 * Finds YAML that Terraform's `yamldecode` reads differently from this package, or cannot read. Terraform mixes YAML 1.1
 * with YAML 1.2, so the same file could otherwise run one topology locally and deploy another.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  isCollection,
  isMap,
  isPair,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  parseAllDocuments,
  type Scalar,
  visit,
} from 'yaml';
import { BOOLEAN_KEYS } from './validate-schema.ts';

export type LineProblem = Readonly<{ line: number; text: string }>;

/** The kind of value that is expected at a node. It only affects the advice in the error. */
type NodeRole = 'key' | 'boolean' | 'text';

/**
 * `value` must be the result of parsing `source` with `parseYamlOrJson`. An extending file must also spell out each
 * null. Otherwise, deleting the last line under a subscriber's name would remove the subscriber.
 */
export function portabilityProblems(source: string, value: unknown, isExtending: boolean): LineProblem[] {
  const lines = source.split(/\r\n?|\n/);
  const lineCounter = new LineCounter();
  const [document, secondDocument] = parseAllDocuments(lines.join('\n'), {
    lineCounter,
    merge: true,
    uniqueKeys: false,
  });
  const isFlowStyle = isMap(document?.contents) && document.contents.flow === true;
  const problems = lines.flatMap((line, index) => {
    const text = checkLine(line, isFlowStyle);
    return text === undefined ? [] : [{ line: index + 1, text }];
  });
  const reportProblem = (offset = 0, text?: string): void => {
    if (text !== undefined) problems.push({ line: lineCounter.linePos(offset).line, text });
  };
  if (secondDocument !== undefined)
    reportProblem(
      secondDocument.range[0],
      'Terraform cannot read a second YAML document. Remove the --- line',
    );
  if (document === undefined) return problems;
  visit(document, {
    Pair(_role, { key, value: node }) {
      const isBlank = node === null || (isScalar(node) && node.value === null && node.source === '');
      if (isExtending && isBlank && isScalar(key))
        reportProblem(
          key.range?.[0],
          'this key has no value. Write null to remove it, or delete it to inherit it',
        );
    },
    Node(role, node, ancestors) {
      const pair = ancestors.at(-1);
      const isBooleanSetting = role === 'value' && isPair(pair) && BOOLEAN_KEYS.has(String(pair.key));
      const isInFlow = ancestors.some((each) => isCollection(each) && each.flow);
      reportProblem(
        node.range?.[0],
        checkNode(node, role === 'key' ? 'key' : isBooleanSetting ? 'boolean' : 'text', isInFlow),
      );
    },
  });
  const commentLineIndex = lines.findIndex((line) => /(?:^|[\s,{])\/[/*]/.test(line));
  if (commentLineIndex >= 0 && (document.errors.length > 0 || !isDeepStrictEqual(document.toJS(), value))) {
    return [
      { line: commentLineIndex + 1, text: 'Terraform cannot read // or /* comments. Start a comment with #' },
    ];
  }
  return problems;
}

function checkLine(line: string, isFlowStyle: boolean): string | undefined {
  // Rejects invisible characters. For example, Terraform treats U+0085, U+2028 and U+2029 as line breaks, so they would
  // end a comment early.
  const invisibleCharCode = /(?!\t)[\p{Cc}\u2028\u2029\uFEFF\uFFFE\uFFFF]/u.exec(line)?.[0].charCodeAt(0);
  if (invisibleCharCode !== undefined)
    return `the line has the invisible character U+${invisibleCharCode.toString(16).toUpperCase().padStart(4, '0')}. Remove it`;
  if (!isFlowStyle && /^[ -]*\t/.test(line))
    return 'Terraform cannot read a tab at the start of a line. Use spaces';
  if (/"[^"]*(?<!\\)\\\//.test(line)) return 'Terraform cannot read the escape \\/. Remove the backslash';
  return line.startsWith('%') ? 'Terraform cannot read every % directive. Remove this line' : undefined;
}

function checkNode(node: Node, role: NodeRole, isInFlow: boolean): string | undefined {
  if (node.tag !== undefined) return 'Terraform reads YAML tags such as !!str differently. Remove the tag';
  if (/[^\w-]/.test(node.anchor ?? ''))
    return `Terraform cannot read the anchor &${node.anchor}. Use only letters, digits, - and _`;
  if (isScalar(node)) return checkScalar(node, role, isInFlow);
  if (!isMap(node)) return undefined;
  const mergePair = node.items.find(({ key }) => isScalar(key) && key.source === '<<');
  if (mergePair === undefined) return undefined;
  if (isSeq(mergePair.value)) return 'Terraform cannot merge a list of maps. Give << one map';
  return mergePair === node.items[0]
    ? undefined
    : 'in Terraform, << overrides the keys before it. Make << the first key of this map';
}

function checkScalar(
  { type, source = '', value }: Scalar,
  role: NodeRole,
  isInFlow: boolean,
): string | undefined {
  if (type?.startsWith('BLOCK'))
    return 'Terraform may convert text after | or >. Write it on one line, in quotes';
  if (!source.isWellFormed() || source !== source.normalize())
    return 'Terraform would change the Unicode form of this text. Retype its accented letters';
  if (type !== 'PLAIN') return undefined;
  // The message omits the URL, because its query can hold a token.
  if (/^[\w.-]+[:/]\S*\?/.test(source))
    return isInFlow ? 'Terraform cannot read a ? inside { } or [ ]. Write the URL in quotes' : undefined;
  const quoteAdvice = `Write ${JSON.stringify(source.slice(0, 60))} in quotes`;
  if (/^(?:y|n|yes|no|on|off)$/i.test(source)) {
    const booleanValue = /^(?:y|on)/i.test(source);
    return `Terraform reads ${source} as ${booleanValue}, but other YAML parsers read it as text. ${role === 'boolean' ? `Write ${booleanValue}` : quoteAdvice}`;
  }
  if (/^[“”„‘’]/.test(source)) return 'YAML does not read curly quotes as quotes. Use straight quotes';
  if (/^\d{4}-\d\d?-\d\d?(?:$|[Tt ])/.test(source))
    return `Terraform reads this value as a date. ${quoteAdvice}`;
  if (source.includes('?')) return `Terraform cannot read a ? everywhere. ${quoteAdvice}`;
  if (role === 'key')
    return typeof value === 'string' || source === '<<'
      ? undefined
      : `this key is not read as text. ${quoteAdvice}`;
  const isReformatted = typeof value === 'number' && !(/^-?[\d.]+$/.test(source) && String(value) === source);
  return isReformatted
    ? `this number would be passed on in another spelling. Use plain digits, or put it in quotes`
    : undefined;
}
