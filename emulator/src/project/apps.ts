/** Connects a project with the `guarantees()` objects that this process creates while it runs. */
import type { PubsubLook } from '../pubsub/inspector.ts';
import type { Pushes } from './pushes.ts';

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

/** The rest of `TestProject` in shared/src/app/test-project.ts. */
type Delivery = Pick<Pushes, 'isPushed' | 'pushTo'> & Pick<PubsubLook, 'postponeRedelivery'>;

export type Apps = Readonly<{
  /** The apps that have not been closed. */
  open(): readonly App[];
  /** Call it before the stack's variables are set, because any later app can connect to the stack. */
  startCollecting(delivery: Delivery): void;
  stopCollecting(): void;
  /** While `work` runs, the apps sweep only when `sweep` is called, and not on their own timers. */
  withoutSweepTimers(work: () => Promise<void>): Promise<void>;
}>;

const TEST_PROJECT = Symbol.for('pubsub-guarantees.test-project');

/** Throws if another project is running in this process. */
export function reserveApps(): Apps {
  if (Reflect.has(globalThis, TEST_PROJECT)) {
    throw new Error(
      'A project is already running in this process, and process.env can describe only one. Close it first, or share it between the tests.',
    );
  }
  const apps = new Set<App>();
  const add = (app: App): void => void apps.add(app);
  let advanceCount = 0;
  const runsSweeps = (): boolean => advanceCount > 0;
  Reflect.set(globalThis, TEST_PROJECT, undefined);
  return {
    open: () => [...apps].filter(({ closed }) => !closed.aborted),
    startCollecting: (delivery) =>
      void Reflect.set(globalThis, TEST_PROJECT, { ...delivery, add, runsSweeps }),
    stopCollecting: () => void Reflect.deleteProperty(globalThis, TEST_PROJECT),
    withoutSweepTimers(work) {
      advanceCount += 1;
      return work().finally(() => (advanceCount -= 1));
    },
  };
}
