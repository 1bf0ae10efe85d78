/**
 * Loaded before a test file. Stops node:test from tracking promises, which nearly doubles the CPU time of a simulation.
 *
 * node:test tracks them to find the test that caused an uncaught error, and the suite that an `async` callback
 * belongs to. Without tracking, such an error fails the test's process instead of the test, and its stack is printed.
 */
import asyncHooks, { type AsyncHook } from 'node:async_hooks';
import { inspect } from 'node:util';

const UNCAUGHT_EVENTS = ['uncaughtException', 'unhandledRejection'];
const { createHook } = asyncHooks;
let promiseHook: AsyncHook | undefined;

/** Tracking is needed while a suite's callback declares tests after an `await`. Call it in that callback. */
export function trackPromises(isOn: boolean): void {
  promiseHook?.[isOn ? 'enable' : 'disable']();
}

const printError = (error: unknown): void => void process.stderr.write(`${inspect(error)}\n`);

// node:test has no option for this. It reads `createHook` once, so no other module gets the replacement.
asyncHooks.createHook = (callbacks): AsyncHook => {
  promiseHook = createHook(callbacks);
  const otherHook = createHook({ ...callbacks, trackPromises: false });
  return {
    enable() {
      for (const event of UNCAUGHT_EVENTS) process.on(event, printError);
      return otherHook.enable();
    },
    disable() {
      for (const event of UNCAUGHT_EVENTS) process.off(event, printError);
      return otherHook.disable();
    },
  };
};
process.getBuiltinModule('node:test');
asyncHooks.createHook = createHook;
