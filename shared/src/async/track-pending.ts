/** Keeps `work` in the set until it has settled, so that a shutdown can wait for it. */
export function trackPending<Result>(
  pendingWork: Set<Promise<unknown>>,
  work: Promise<Result>,
): Promise<Result> {
  const trackedWork = work.finally(() => pendingWork.delete(trackedWork));
  pendingWork.add(trackedWork);
  return trackedWork;
}
