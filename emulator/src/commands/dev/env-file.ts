/** Formats env files from which `node --env-file` and a POSIX shell read the same values. The shell executes none of them. */
import { isDeepStrictEqual, parseEnv } from 'node:util';

/** JSON without an apostrophe fits in single quotes, whatever else it contains. */
export const toQuotableJson = (value: unknown): string => JSON.stringify(value).replaceAll("'", '\\u0027');

/** Leaves out a value that has no form that both readers accept, with a warning. */
export const envFileText = (environment: Readonly<Record<string, string>>): string =>
  Object.entries(environment)
    .map(([name, value]) => `${formatVariable(name, value)}\n`)
    .join('');

function formatVariable(name: string, value: string): string {
  if (/^[\w./:-]*$/.test(value)) return `${name}=${value}`;
  if (!value.includes("'")) return `${name}='${value}'`;
  if (!/["$`\\]/.test(value)) return `${name}="${value}"`;
  // Node has no escape for a quote, so each reader gets its own line. Node keeps the last assignment, which the shell
  // skips as a here-document.
  const shellLine = `${name}='${value.replaceAll("'", "'\\''")}'; : <<'#end'`;
  const lines = ['`', '"', '']
    .map((quote) => `${shellLine}\n${name}=${quote}${value}${quote}\n#end`)
    .find((candidate) => isDeepStrictEqual({ ...parseEnv(candidate) }, { [name]: value }));
  if (lines !== undefined && !value.includes('\n#end')) return lines;
  const warning = `dev.env lacks ${name}, because its value cannot be quoted. In a URL, write an apostrophe as %27.`;
  process.emitWarning(warning);
  return `# ${warning}`;
}
