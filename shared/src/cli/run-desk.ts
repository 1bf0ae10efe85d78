/** Runs a Desk command and prints its view. Control characters are escaped before they reach the terminal. */
import { sleep } from '../core/clock.ts';
import type { Actor } from '../desk/core/action.ts';
import type { Desk } from '../desk/core/desk.ts';
import { perform, type Performed } from '../desk/perform.ts';
import { tryToDrive } from '../desk/actions/plan-engine.ts';
import { isActive, progressOf, readPlan } from '../desk/plans/plan.ts';
import type { Report } from '../desk/actions/plan-report.ts';
import type { Block, Cell, Link } from '../desk/core/view.ts';
import { commandOf, type DeskLine } from './desk-command.ts';
import { columns, shown } from './usage.ts';

export type Output = Readonly<{
  isTerminal: boolean;
  write(content: string | Uint8Array): void;
  progress(line: string): void;
}>;

/** Returns the exit code. */
export async function runDesk(desk: Desk, actor: Actor, line: DeskLine, output: Output): Promise<number> {
  const { result, view, download, exitCode } = await performLine(desk, actor, line, output);
  if (download === undefined) print(output, line.json ? [JSON.stringify(result)] : linesOf(view));
  else if (output.isTerminal) print(output, Buffer.from(download.bytes).toString().split(/\r?\n/));
  else output.write(download.bytes);
  return exitCode;
}

const print = (output: Pick<Output, 'write'>, lines: readonly string[]): void =>
  output.write(`${lines.map(shown).join('\n')}\n`);

export const printView = (output: Pick<Output, 'write'>, view: readonly Block[]): void =>
  print(output, linesOf(view));

async function performLine(
  desk: Desk,
  actor: Actor,
  { action, input, applyFor }: DeskLine,
  output: Output,
): Promise<Performed> {
  const performed = await perform(desk, actor, action.name, input);
  if (applyFor === undefined && action.name !== 'plans apply' && action.name !== 'plans resume')
    return performed;
  const { id } = performed.result as Report;
  if (applyFor !== undefined) await perform(desk, actor, 'plans apply', { id, reason: applyFor });
  const isWhole = await follow(desk, id, output);
  return { ...(await perform(desk, actor, 'plans show', { id, pageSize: 20 })), exitCode: isWhole ? 0 : 1 };
}

const DRIVE_MS = 10_000;

/**
 * Runs the plan unless another process is running it, so the command needs no deployed Desk. Returns true if the plan
 * finishes without a failure. If the command is interrupted, the sweep continues the plan.
 */
async function follow(desk: Desk, id: string, { progress }: Output): Promise<boolean> {
  const { clock, records } = desk;
  const { signal } = new AbortController();
  for (let told = ''; ; ) {
    const { value: plan } = await readPlan(records, id);
    if (!isActive(plan)) return plan.state === 'done' && plan.counts.failed === 0;
    if (told === '')
      progress(
        `Ctrl-C leaves the plan running. To stop it: ${commandOf({ action: 'plans stop', input: { id } })}`,
      );
    const line = shown(`plan ${id}: ${progressOf(plan)}${plan.note === undefined ? '' : `; ${plan.note}`}`);
    if (line !== told) progress((told = line));
    const driven = await tryToDrive(desk, plan, { deadline: clock.monotonic() + DRIVE_MS, signal });
    if (driven === undefined || driven.lease !== undefined) await sleep(clock, 1_000);
  }
}

const linesOf = (view: readonly Block[]): readonly string[] =>
  view.flatMap((block) => ['', ...blockLines(block)]).slice(1);

function blockLines(block: Block): readonly string[] {
  switch (block.kind) {
    case 'text':
      return [cellText(block.text)];
    case 'facts': {
      const known = block.facts.filter(([, value]) => value !== undefined);
      return [block.title, ...columns(known.map(([name, value]) => [`  ${shown(name)}`, cellText(value)]))];
    }
    case 'table':
      if (block.rows.length === 0) return [block.empty];
      return columns([
        block.columns.map((name) => name.toUpperCase()),
        ...block.rows.map((row) => row.map(cellText)),
      ]);
    case 'charts':
      return [
        block.title,
        ...block.notes.map((note) => `  ${cellText(note)}`),
        ...columns(block.charts.map(({ title, summary }) => [`  ${title}`, summary])),
      ];
    case 'data':
      return [block.title, ...block.text.split('\n').map((text) => `  | ${text}`)];
    case 'links':
      return [...(block.warning === undefined ? [] : [block.warning]), ...commandLines(block.links)];
    case 'form':
      return commandLines([block.call]);
  }
}

const commandLines = (calls: readonly Link[]): readonly string[] =>
  columns(calls.map((call) => [`${shown(call.text).replace(/\.$/, '')}:`, commandOf(call)]));

function cellText(cell: Cell): string {
  if (cell instanceof Date) return cell.toISOString();
  return shown(typeof cell === 'object' ? cell.text : String(cell ?? ''));
}
