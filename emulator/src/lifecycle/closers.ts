/**
 * Closes started resources in reverse order. `close` may be called at any time and more than once. If one resource
 * fails to close, the others are still closed.
 */
type Closable = Readonly<{ close(): Promise<void> }>;

export type Closers = Readonly<{
  add(close: () => Promise<void>): void;
  /** Waits for the resource to start, registers it for closing and returns it. */
  started<Part extends Closable>(startingResource: Promise<Part>): Promise<Part>;
  /** Closes every resource, then rejects with the first error if there was any. */
  close(): Promise<void>;
}>;

export function closers(): Closers {
  const closeFunctions: (() => Promise<void>)[] = [];
  let closePromise: Promise<void> | undefined;
  const closeAll = async (): Promise<void> => {
    const errors: unknown[] = [];
    for (let next = closeFunctions.pop(); next !== undefined; next = closeFunctions.pop()) {
      await next().catch((error: unknown) => errors.push(error));
    }
    if (errors.length > 0) throw errors[0];
  };
  return {
    add: (close) => void closeFunctions.push(close),
    async started(startingResource) {
      const resource = await startingResource;
      closeFunctions.push(() => resource.close());
      return resource;
    },
    close() {
      closePromise ??= closeAll();
      return closePromise;
    },
  };
}
