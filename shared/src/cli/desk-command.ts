/** The command line of `pubsub-guarantees desk`, derived from the declarations of the actions. Pure. */
import { parseArgs, type ParseArgsOptionsConfig } from 'node:util';
import type { Action } from '../desk/core/action.ts';
import { type Parameter, parseInput } from '../desk/core/parameters.ts';
import { ACTIONS } from '../desk/perform.ts';
import type { Call } from '../desk/core/view.ts';
import { textOf } from '../core/errors.ts';
import { fitsShellWord, shellWord } from '../input/shell-word.ts';
import { columns, CommandLineError, noCommand } from './usage.ts';

export type DeskLine = Readonly<{
  action: Action;
  input: Readonly<Record<string, unknown>>;
  config: string | undefined;
  json: boolean;
  /** With `--yes`: the reason for which the draft is applied at once. */
  applyFor: string | undefined;
}>;

const COMMON = {
  config: { type: 'string' },
  json: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
} as const;

const COMMON_HELP = [
  [
    '  --config FILE',
    'the description (default: that of the local stack at LOCAL_STACK_CONTROL, or guarantees.json)',
  ],
  ['  --json', 'one JSON object, as the HTTP API answers'],
];

const APPLY = { yes: { type: 'boolean' }, reason: { type: 'string' } } as const;
const APPLY_HELP = [['  --yes --reason TEXT', 'apply the plan at once, and follow it to its end']];

const optionOf = (name: string): string => name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);

/** Answers a text where the line asks for help. Throws CommandLineError. */
export function readDeskLine(args: readonly string[], readFile: (path: string) => Buffer): DeskLine | string {
  const named = (words: number) => ACTIONS.find(({ name }) => name === args.slice(0, words).join(' '));
  const action = named(2) ?? named(1);
  if (action === undefined) {
    const area = ACTIONS.filter(({ name }) => name.startsWith(`${args[0]} `));
    const offered = area.length > 0 ? area : ACTIONS;
    if (args.length === 0 || args.includes('--help') || args.includes('-h')) return listOf(offered);
    throw noCommand('desk', args.slice(0, 2).join(' '), offered.map(({ name }) => name).join(', '));
  }
  try {
    return read(action, args.slice(action.name.split(' ').length), readFile);
  } catch (error) {
    throw new CommandLineError(`${textOf(error).split('\n')[0]} (see desk ${action.name} --help)`);
  }
}

function read(
  action: Action,
  args: readonly string[],
  readFile: (path: string) => Buffer,
): DeskLine | string {
  const { parameters, operand } = action;
  const options: ParseArgsOptionsConfig = { ...COMMON, ...(action.isDraft && APPLY) };
  for (const [name, { kind }] of Object.entries(parameters)) {
    if (name === operand) continue;
    options[optionOf(name)] = { type: kind === 'flag' ? 'boolean' : 'string', multiple: kind === 'list' };
  }
  const { values, positionals } = parseArgs({ args, options, allowPositionals: operand !== undefined });
  if (values['help'] === true) return helpOf(action);
  const valueOf = (name: string, { kind }: Parameter): unknown => {
    if (name === operand) return positionals.length > 1 ? positionals : positionals[0];
    const value = values[optionOf(name)];
    return kind === 'bytes' && typeof value === 'string' ? readFile(value).toString('base64') : value;
  };
  const input = Object.fromEntries(
    Object.entries(parameters).map(([name, one]) => [name, valueOf(name, one)]),
  );
  // An unset variable of the shell must not widen a selection, as an empty field of a form does.
  const empty = Object.keys(input).find((name) => input[name] === '' && parameters[name]?.kind !== 'bytes');
  if (empty !== undefined) throw new CommandLineError(`${optionOf(empty)} is empty; accepted: a value`);
  parseInput(parameters, input);
  const applyFor = values['yes'] === true ? String(values['reason'] ?? '') : undefined;
  if (applyFor === '')
    throw new CommandLineError('--reason is not given; accepted: with --yes, why you make this change');
  return {
    action,
    input,
    applyFor,
    config: values['config'] as string | undefined,
    json: values['json'] === true,
  };
}

const listOf = (actions: readonly Action[]): string =>
  [
    'Usage: pubsub-guarantees desk <command> [options]',
    '',
    ...columns(actions.map(({ name, summary }) => [`  ${name}`, summary])).toSorted(),
    '',
    'Each command has --help. Exit code 0: done; 1: refused or failed; 2: the command line is wrong; 3: a plan is drafted and not applied.',
  ].join('\n');

const PLACEHOLDERS = { text: ' VALUE', list: ' VALUE…', bytes: ' FILE', flag: '' } as const;

function helpOf({ name: command, summary, parameters, operand, isDraft }: Action): string {
  const rows = Object.entries(parameters).map(([name, { kind, help, choices, isRequired }]) => [
    name === operand ? `  ${name.toUpperCase()}` : `  --${optionOf(name)}${PLACEHOLDERS[kind]}`,
    `${help}${choices === undefined ? '' : `: ${choices.join(', ')}`}${isRequired ? ' (required)' : ''}`,
  ]);
  const usage = `Usage: pubsub-guarantees desk ${command}${operand === undefined ? '' : ` ${operand.toUpperCase()}`}`;
  return [
    `${usage} [options]`,
    '',
    summary,
    '',
    ...columns([...rows, ...(isDraft ? APPLY_HELP : []), ...COMMON_HELP]),
  ].join('\n');
}

/** The command line of a call, safe to paste into bash or zsh. It has a placeholder for each needed value that is missing. */
export function commandOf({ action: command, input }: Call): string {
  const { parameters = {}, operand } = ACTIONS.find(({ name }) => name === command) ?? {};
  const operands: string[] = [];
  const options: string[] = [];
  for (const [name, parameter] of Object.entries(parameters)) {
    const value = input[name] ?? (parameter.isRequired ? name.toUpperCase() : parameter.placeholder);
    if (value === undefined || (!parameter.isRequired && value === parameter.parse(name, undefined)))
      continue;
    const texts = [value].flat().map(String);
    if (!texts.every(fitsShellWord)) return `(no shell can pass this ${name}; use Desk in a browser)`;
    const words = texts.map(shellWord);
    if (name === operand) operands.push(...words);
    else options.push(...words.map((word) => `--${optionOf(name)}${value === true ? '' : `=${word}`}`));
  }
  const isLikeOption = operands.some((word) => /^\$?'?-/.test(word));
  const rest = isLikeOption ? [...options, '--', ...operands] : [...operands, ...options];
  return ['npx pubsub-guarantees desk', command, ...rest].join(' ');
}
