/**
 * The local stack: Pub/Sub, Firestore and Cloud Tasks on 127.0.0.1 in this process, on one clock that can be moved,
 * with faults on request and a small HTTP API beside them. It needs nothing but this package.
 *
 * Starting it ends with everything ready or with nothing left running.
 */
import { openStack } from './open.ts';
import type { Service } from './services.ts';
import type { StackOptions } from './stack-options.ts';
import type { Stack } from './stack-types.ts';

/**
 * Rejects with an error of one line for an option that cannot be, a port that is taken, and a seed or a saved state
 * that is refused.
 */
export async function startStack<S extends Service = Service>(
  options: StackOptions<S> = {},
): Promise<Stack<S>> {
  return (await openStack(options)) as Stack<S>;
}
