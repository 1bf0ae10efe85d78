/**
 * Models the rate limits of a Cloud Tasks queue, which count first attempts and retries alike
 * (https://cloud.google.com/tasks/docs/reference/rest/v2/projects.locations.queues#ratelimits).
 *
 * It starts the oldest task first and reaches its full rate at once. Google promises neither.
 */
import { exponentialBackoffMs } from '../../../shared/src/async/backoff.ts';
import { Slots } from '../../../shared/src/async/slots.ts';
import { type Clock, sleep } from '../../../shared/src/core/clock.ts';
import type { TaskRequest } from '../../../shared/src/delay/republish.ts';
import type { TaskQueue } from '../../../shared/src/tasks/task-queue.ts';
import type { Reply } from '../overload/cloud-run.ts';
import { LATENCY_MS } from '../overload/limited-store.ts';
import type { Scale } from '../overload/scale.ts';

/** The defaults of the Terraform module delay-queues. */
const DISPATCHES_PER_SECOND = 500;
const CONCURRENT_DISPATCHES = 1_000;
const BACKOFF = { minMs: 1_000, maxMs: 300_000 };

export type RatedQueue = TaskQueue &
  Readonly<{
    /** Counts the tasks that have not succeeded yet. */
    depth(): number;
    /** Counts the tasks among them whose schedule time has passed. */
    backlog(): number;
  }>;

export function ratedQueue(clock: Clock, scale: Scale, target: (task: TaskRequest) => Reply): RatedQueue {
  const slots = new Slots(Math.ceil(scale.load(CONCURRENT_DISPATCHES)));
  const usedNames = new Set<string>();
  let [depth, backlog, nextStartMs] = [0, 0, 0];

  const attempt = async (request: TaskRequest): Promise<boolean> => {
    if (!slots.tryTake()) await slots.wait();
    const startMs = Math.max(nextStartMs, clock.now());
    nextStartMs = startMs + 1_000 / scale.load(DISPATCHES_PER_SECOND);
    await sleep(clock, startMs - clock.now());
    const { status } = await target(request).finally(() => slots.free());
    return status >= 200 && status < 300;
  };
  const dispatch = async (body: Uint8Array): Promise<void> => {
    backlog += 1;
    for (let retryCount = 0; !(await attempt({ body, etaMs: clock.now(), retryCount })); retryCount += 1)
      await sleep(clock, exponentialBackoffMs(retryCount + 1, BACKOFF));
    backlog -= 1;
    depth -= 1;
  };
  return {
    overheadBytes: 0,
    depth: () => depth,
    backlog: () => backlog,
    async create({ name, body, scheduleTimeMs }) {
      await sleep(clock, LATENCY_MS);
      if (usedNames.has(name)) return 'exists';
      usedNames.add(name);
      depth += 1;
      clock.after(scheduleTimeMs - clock.now(), () => void dispatch(body));
      return 'created';
    },
  };
}
