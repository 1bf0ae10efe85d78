/**
 * The commands of `claims`: the table of `once` in Postgres. What they do and print stands here too, over ports.
 */
import type { Environment } from '../environment/index.ts';
import { IDENTIFIER_RULE, isIdentifier } from '../postgres/names.ts';
import { type Database, databaseOf } from './database-options.ts';
import { CommandLineError, checkOperands, noCommand, type Printed } from './usage.ts';

export const CLAIMS_HELP = `Claims in Postgres:

  claims migrate                  makes the table of once, or brings it to this version
  claims tidy                     deletes all expired rows; claims also do this by themselves

  --url URL, --schema NAME        as for jobs (default claims)
  --grant ACCOUNT                 of migrate, for each account that owns nothing and is to claim`;

export type ClaimsCommand =
  | Readonly<{ kind: 'tidy' }>
  | Readonly<{ kind: 'migrate'; grants: readonly string[] }>;

export type ClaimsLine = Database & Readonly<{ area: 'claims'; command: ClaimsCommand; json: boolean }>;

export type ClaimsPorts = Readonly<{
  migrate(grants: readonly string[]): Promise<void>;
  tidy(): Promise<number>;
}>;

type Values = Readonly<{ url?: string; schema?: string; grant?: readonly string[]; json?: boolean }>;

export const CLAIMS_OPTIONS: readonly string[] = ['url', 'schema', 'grant', 'json', 'help'];

/** Throws CommandLineError. */
export function claimsLine(
  [name = '', ...operands]: readonly string[],
  values: Values,
  environment: Environment,
): ClaimsLine {
  const command = claimsCommand(name, operands, values);
  return {
    area: 'claims',
    command,
    json: values.json === true,
    ...databaseOf(values, environment, 'claims'),
  };
}

function claimsCommand(name: string, operands: readonly string[], { grant }: Values): ClaimsCommand {
  switch (name) {
    case 'migrate':
      checkOperands(operands, 0, 'claims migrate');
      return { kind: name, grants: (grant ?? []).map(accountOf) };
    case 'tidy':
      checkOperands(operands, 0, 'claims tidy');
      if (grant !== undefined) throw new CommandLineError('--grant is no option of claims tidy; see --help');
      return { kind: name };
    default:
      throw noCommand('claims', name, 'migrate, tidy');
  }
}

function accountOf(text: string): string {
  if (isIdentifier(text)) return text;
  throw new CommandLineError(
    `--grant is ${JSON.stringify(text)}; accepted: an account of the database, ${IDENTIFIER_RULE}`,
  );
}

/** Nothing is printed before the store has answered. */
export async function runClaims({ migrate, tidy }: ClaimsPorts, command: ClaimsCommand): Promise<Printed> {
  if (command.kind === 'migrate') {
    await migrate(command.grants);
    return { object: { migrated: true }, lines: ['the table is that of this version'] };
  }
  const deleted = await tidy();
  return { object: { deleted }, lines: [`deleted rows: ${deleted}`] };
}
