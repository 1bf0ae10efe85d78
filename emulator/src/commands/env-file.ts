/** Formats env files from which `node --env-file` and a POSIX shell read the same values. The shell executes none of them. */
import { parseEnv } from 'node:util';

/** JSON without an apostrophe fits in single quotes, whatever else it contains. */
export const toQuotableJson = (value: unknown): string => JSON.stringify(value).replaceAll("'", '\\u0027');

/** Throws if a value has no form that both readers accept. */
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
    .find((candidate) => parseEnv(candidate)[name] === value);
  if (lines !== undefined && !value.includes('\n')) return lines;
  throw new Error(
    `Cannot quote the value of ${name} for dev.env. Remove its apostrophes, or write them as %27 in a URL.`,
  );
}
