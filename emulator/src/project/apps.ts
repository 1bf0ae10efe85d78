/** Collects the `guarantees()` objects that this process creates while a project runs. */

/** The part of the library's `Runtime` that a project uses. shared/src/app/test-hooks.ts registers it. */
type App = Readonly<{
  clock: Readonly<{ sync(): Promise<void> }>;
  closed: AbortSignal;
  /** The full names of the subscriptions that it reads. */
  subscriptions(): readonly string[];
  isBusy(): Promise<boolean>;
  /** When its earliest stream retry is due, on the stack's clock. */
  nextDueMs(): number | undefined;
  sweep(): Promise<void>;
  close(): Promise<void>;
}>;

export type Apps = Readonly<{
  /** The apps that have not been closed. */
  open(): readonly App[];
  stopCollecting(): void;
}>;

const PROJECT_APPS = Symbol.for('pubsub-guarantees.project-apps');

/** Throws if another project is running in this process. */
export function collectApps(): Apps {
  if (Reflect.has(globalThis, PROJECT_APPS)) {
    throw new Error(
      'A project is already running in this process, and process.env can describe only one. Close it first, or share it between the tests.',
    );
  }
  const apps = new Set<App>();
  Reflect.set(globalThis, PROJECT_APPS, apps);
  return {
    open: () => [...apps].filter(({ closed }) => !closed.aborted),
    stopCollecting: () => void Reflect.deleteProperty(globalThis, PROJECT_APPS),
  };
}
