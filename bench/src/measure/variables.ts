/**
 * What a source keeps in memory beyond one turn of the event loop, read off its formatted text: the variables and mutable
 * collections of a function that waits or returns closures, and the fields of a type that is not read-only.
 */

/** By the name of the function or type that holds them. */
export type Variables = Readonly<Record<string, readonly string[]>>;

const FUNCTION = /^(?:export )?(async )?function (\w+)([\s\S]*?)^\}$/gm;
const VARIABLE =
  /^ {2}(?:let (\w+|\[.*?\])|const (\w+)(?::.*?)? = new (?:\w*Map|\w*Set|AbortController)\b)/gm;
/** A return with a function as its value, or among the members of its object. */
const RETURNS_CLOSURE =
  /^ {2}return (?:(?:async )?\(.*\) =>|\{[\s\S]*^ {4}(?:async )?\w+(?:\(|: (?:async )?\(.*=>))/m;
const MUTABLE_TYPE = /^(?:export )?type (\w+) = \{\n([\s\S]*?)^\};$/gm;
const FIELD = /^ {2}(?:readonly )?(\w+)\??:/gm;

export function variablesOf(text: string): Variables {
  const ofFunctions = [...text.matchAll(FUNCTION)]
    .filter(([, waits, , body = '']) => waits !== undefined || RETURNS_CLOSURE.test(body))
    .map(([, , name = '', body = '']) => [name, namesIn(body, VARIABLE)] as const);
  const ofTypes = [...text.matchAll(MUTABLE_TYPE)].map(
    ([, name = '', body = '']) => [name, namesIn(body, FIELD)] as const,
  );
  return Object.fromEntries([...ofFunctions, ...ofTypes].filter(([, names]) => names.length > 0));
}

const namesIn = (body: string, declaration: RegExp): readonly string[] =>
  [...body.matchAll(declaration)].flatMap(([, one, other]) => (one ?? other ?? '').match(/\w+/g) ?? []);
