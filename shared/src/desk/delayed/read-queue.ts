/** Reads every task of a queue, in pages whose size follows the size of the tasks. */
import { sleep } from '../../core/clock.ts';
import { PermanentError } from '../../core/errors.ts';
import type { TaskPage } from '../core/cloud.ts';
import type { Desk } from '../core/desk.ts';

const FIRST_PAGE_SIZE = 100;
/** The limit of Cloud Tasks. */
const MAX_PAGE_SIZE = 1_000;
const TARGET_PAGE_BYTES = 4_000_000;
/** Together, they outlast a quota for one minute. */
const BACKOFFS_MS = [1_000, 4_000, 15_000, 45_000];

/** A scan cannot be resumed, so it repeats a failed call until the monotonic `deadline`. */
export async function* readQueue(
  { cloud, clock }: Pick<Desk, 'cloud' | 'clock'>,
  queue: string,
  deadline: number,
): AsyncGenerator<TaskPage> {
  let pageToken: string | undefined;
  let pageSize = FIRST_PAGE_SIZE;
  for (let failures = 0; ; ) {
    let page: TaskPage;
    try {
      page = await cloud.sizedTasks(queue, pageToken, pageSize);
    } catch (error) {
      const backoffMs = BACKOFFS_MS[failures] ?? Infinity;
      if (error instanceof PermanentError || clock.monotonic() + backoffMs >= deadline) throw error;
      failures += 1;
      // The page may have been too large or too slow.
      pageSize = Math.ceil(pageSize / 10);
      await sleep(clock, backoffMs);
      continue;
    }
    yield page;
    if (page.nextPageToken === undefined) return;
    [pageToken, failures] = [page.nextPageToken, 0];
    const bytes = page.bodies.reduce((sum, { length }) => sum + length, 0);
    const fittingSize = bytes === 0 ? MAX_PAGE_SIZE : (TARGET_PAGE_BYTES * page.bodies.length) / bytes;
    pageSize = Math.min(Math.ceil(fittingSize), MAX_PAGE_SIZE);
  }
}
