/**
 * The local stack: Pub/Sub, Firestore and Cloud Tasks on 127.0.0.1, in this process. It has one movable clock, fault
 * injection and a control API. If startup fails, nothing is left running.
 */
import { openStack } from './open-stack.ts';
import type { Service } from '../services.ts';
import type { StackOptions } from './stack-options.ts';
import type { Stack } from './stack-types.ts';

/**
 * Starts the emulators and resolves when they are ready. Rejects if an option, the seed or the saved state is invalid,
 * or if a port is in use.
 */
export async function startStack<S extends Service = Service>(
  options: StackOptions<S> = {},
): Promise<Stack<S>> {
  return (await openStack(options)) as Stack<S>;
}
