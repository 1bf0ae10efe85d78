/** Runs the demo against broken functions. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Lane } from '../lanes.ts';
import type { Fault } from './stages.ts';

export type FaultPlan = Readonly<Partial<Record<Lane['name'], readonly Fault[]>>>;

const CLI = fileURLToPath(new URL('../cli.ts', import.meta.url));
const TIMEOUT_MS = 600_000;

/** Asserts that the demo reports a broken guarantee, and returns the report. */
export async function runBrokenDemo(plan: FaultPlan, ...args: string[]): Promise<string> {
  const preload = `${import.meta.resolve('./preload.ts')}?plan=${encodeURIComponent(JSON.stringify(plan))}`;
  const { promise, resolve } = Promise.withResolvers<{ stdout: string; stderr: string }>();
  const demo = execFile(
    process.execPath,
    ['--conditions=source', `--import=${preload}`, CLI, ...args],
    { timeout: TIMEOUT_MS },
    (_, stdout, stderr) => resolve({ stdout, stderr }),
  );
  const output = await promise;
  assert.match(output.stdout, /^BROKEN: /m, `${output.stdout}\n${output.stderr}`);
  assert.equal(demo.exitCode, 1);
  return output.stdout;
}
