/** Writes data as HCL, in the layout of `terraform fmt`. */

/** Converts a value to an HCL literal, omitting undefined attributes. */
export function toHcl(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(toHcl).join(', ')}]`;
  if (typeof value !== 'object' || value === null)
    return JSON.stringify(value).replaceAll(/([$%])\{/g, '$1$1{');
  const attributes = Object.entries(value).filter(([, member]) => member !== undefined);
  return `{ ${attributes.map(([name, member]) => `${name} = ${toHcl(member)}`).join(', ')} }`;
}

/** Formats a list as HCL with one item per line, indented for use in a `locals` block. */
export const rows = (list: readonly unknown[]): string =>
  `[\n${list.map((row) => `    ${toHcl(row)},\n`).join('')}  ]`;

/** Writes a `locals` block. The values are HCL expressions. */
export const locals = (expressions: Readonly<Record<string, string>>): string =>
  `locals {\n${Object.entries(expressions)
    .map(([name, expression]) => `  ${name} = ${expression}\n`)
    .join('\n')}}\n`;
