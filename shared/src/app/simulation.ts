/** Tells the app that its caller is a handler under `explore`, whose calls must not reach a real service. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Clock } from '../core/clock.ts';
import type { Publisher } from '../publish/publisher.ts';

/** The simulated process that runs a handler. */
export type Simulation = Readonly<{
  clock: Clock;
  /** Its calls never settle after a simulated crash, so a shutdown must not wait for them. */
  publisher: Publisher;
  /** Throws, and makes `explore` reject even if the handler catches the error. */
  reject(method: string): never;
}>;

/** The key of an app's `TestHooks`. It is defined here so that `explore` can find them without loading the app. */
export const TEST_HOOKS = Symbol.for('pubsub-guarantees.test-hooks');

const simulations = new AsyncLocalStorage<Simulation>();

export const runSimulated = <Result>(simulation: Simulation, work: () => Result): Result =>
  simulations.run(simulation, work);

/** Returns undefined outside `explore`. */
export const currentSimulation = (): Simulation | undefined => simulations.getStore();

/** Throws under `explore`. `method` is the name of a method that it cannot simulate, such as `app.enqueue`. */
export const assertNotSimulated = (method: string): void => currentSimulation()?.reject(method);
