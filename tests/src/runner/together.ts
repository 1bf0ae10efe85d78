/**
 * One process for several test files, named after their kind in its arguments: each file is a suite, so that its hooks are its own, and
 * the file must leave the process as it found it, or its suite fails. Only variables of the environment, which lead
 * Google's clients to a server, are put back for it. Started by the runner; `run.ts` has the rest.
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

/** What a file could leave behind for the next one, a line each. */
function traces(): readonly string[] {
  const settings = [`${Error.stackTraceLimit} lines of a stack trace`, `folder ${process.cwd()}`];
  // Clients and parsers add globals and listeners when they are first used, and keep connections for a while after
  // they are closed. With them the process only has to come to its end.
  if (kind !== 'memory') return settings;
  return [
    ...settings,
    ...Object.getOwnPropertyNames(globalThis).map((name) => `global ${name}`),
    ...process.eventNames().map((name) => `${process.listenerCount(name)} listeners to ${String(name)}`),
    ...[...Map.groupBy(open(), (name) => name)].map(([name, { length }]) => `${length}${OPEN}${name}`),
  ];
}

/** Pipes are those of the process itself, and what is immediate ends by itself. */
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
    // Hooks run in the order of their registration, so the file's own have closed what it opened.
    after(async () => {
      // A file or a timer that is about to end is given the time for it.
      for (let turn = 0; turn < TURNS && left().some((trace) => trace.includes(OPEN)); turn += 1)
        await pause(TURN_MS);
      assert.deepEqual(left(), [], 'the file changes the process that it shares with others');
    });
  });
}
