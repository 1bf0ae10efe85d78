/**
 * Loaded before a test file. Makes node:test find the current test through AsyncLocalStorage.
 *
 * node:test needs the current test to nest suites and hooks, and to blame an uncaught error. By default, it tracks
 * every promise with async hooks, which takes up to 40% of a simulation's CPU time. It has no option for this, so it
 * gets replacements for three exports while it loads. cli.test.ts checks the behavior that depends on them.
 */
import asyncHooks, { AsyncLocalStorage, AsyncResource, type HookCallbacks } from 'node:async_hooks';

/** The async ID of the test, suite or hook that started the current work. */
const current = new AsyncLocalStorage<number>();
let hooks: HookCallbacks = {};

/** node:test's tests, suites and hooks extend this class. */
class TestResource extends AsyncResource {
  constructor(type: string) {
    super(type);
    hooks.init?.(this.asyncId(), type, this.triggerAsyncId(), this);
  }

  override runInAsyncScope<This, Result>(
    callback: (this: This, ...args: never[]) => Result,
    self?: This,
    ...args: never[]
  ): Result {
    return super.runInAsyncScope(() => current.run(this.asyncId(), () => callback.apply(self as This, args)));
  }
}

const { executionAsyncId, createHook } = asyncHooks;
Object.assign(asyncHooks, {
  AsyncResource: TestResource,
  executionAsyncId: () => current.getStore(),
  createHook: (callbacks: HookCallbacks) => ({ enable: () => (hooks = callbacks), disable() {} }),
});
process.getBuiltinModule('node:test');
Object.assign(asyncHooks, { AsyncResource, executionAsyncId, createHook });
