/** Loads a value on first use. Concurrent calls share one load. If the load fails, the next call tries again. */
export function loadOnce<Value>(load: () => Promise<Value>): () => Promise<Value> {
  let loadPromise: Promise<Value> | undefined;
  return () => {
    loadPromise ??= load().catch((error: unknown) => {
      loadPromise = undefined;
      throw error;
    });
    return loadPromise;
  };
}
