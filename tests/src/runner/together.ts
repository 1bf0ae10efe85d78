/**
 * Runs several test files in one process. `run.ts` starts it with the unit's kind and the files as arguments.
 *
 * Each file becomes a suite, so that its hooks apply only to its own tests. A suite fails if its file leaves the
 * process changed. Only environment variables are restored automatically, because tests set them to point Google's
 * clients at a server.
 */
import assert from 'node:assert/strict';
import { after, before, describe } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const OPEN = ' open: ';
const TURN_MS = 10;
const TURNS = 100;
/** The environment in which each file begins. */
const VARIABLES = { ...process.env, METADATA_SERVER_DETECTION: 'none' };

const [kind, ...files] = process.argv.slice(2);

/** Describes the process state that a file could leak to the next file, one line per item. */
function traces(): readonly string[] {
  const settings = [`${Error.stackTraceLimit} lines of a stack trace`, `folder ${process.cwd()}`];
  // Files that may use network clients or parsers are only checked for changed settings, and their process must exit.
  // Those libraries add globals and listeners on first use, and keep connections briefly after they are closed.
  if (kind !== 'memory') return settings;
  return [
    ...settings,
    ...Object.getOwnPropertyNames(globalThis).map((name) => `global ${name}`),
    ...process.eventNames().map((name) => `${process.listenerCount(name)} listeners to ${String(name)}`),
    ...[...Map.groupBy(open(), (name) => name)].map(([name, { length }]) => `${length}${OPEN}${name}`),
  ];
}

/** Lists the active resources. Pipes belong to the process itself, and immediates end on their own. */
const open = (): readonly string[] =>
  process.getActiveResourcesInfo().filter((name) => !/^(?:Pipe|Immediate|TTY)/.test(name));

for (const file of files) {
  void describe(file, async () => {
    const found = new Set<string>();
    const left = (): readonly string[] => traces().filter((trace) => !found.has(trace));
    before(() => {
      for (const name of Object.keys(process.env)) delete process.env[name];
      Object.assign(process.env, VARIABLES);
      for (const trace of traces()) found.add(trace);
    });
    await import(pathToFileURL(file).href);
    // Hooks run in registration order, so the file's own hooks have already closed its resources.
    after(async () => {
      // Waits briefly for file handles and timers that are about to close.
      for (let turn = 0; turn < TURNS && left().some((trace) => trace.includes(OPEN)); turn += 1)
        await pause(TURN_MS);
      assert.deepEqual(left(), [], 'the file changes the process that it shares with others');
    });
  });
}
