/** Usage errors, and the output format that all commands share. */
import { escapeControls } from '../core/format-value.ts';

/** A failure whose message is written for the user and printed whole, without a code. Exit code 1. */
export class CommandError extends Error {
  override name = 'CommandError';
}

/** A usage error. It is printed as one line, with exit code 2. */
export class CommandLineError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'CommandLineError';
  }
}

/** Escapes terminal control characters, because keys and error messages can come from any publisher. */
export const escapeForTerminal = escapeControls;

/** Columns as wide as their widest cell. */
export function formatColumns(rows: readonly (readonly string[])[]): readonly string[] {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}

/** A command's result: `object` for `--json`, and `lines` otherwise. `hasOpenClient` forces the process to exit. */
export type CommandOutput = Readonly<{
  object: object;
  lines: readonly string[];
  exitCode?: number;
  hasOpenClient?: true;
}>;

/** Escapes all of it, so that no command can forget a field. JSON keeps its value. */
export const formatOutput = ({ object, lines }: CommandOutput, isJson: boolean): string =>
  (isJson ? [JSON.stringify(object)] : lines).map(escapeForTerminal).join('\n');
