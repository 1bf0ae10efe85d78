/**
 * The worker for one stream in one process. It has a mailbox, one loop and four states:
 *
 * - Idle: nothing is pending and no batch is unsettled. `deliver` or `visit` starts the loop.
 * - Cycling: it plans and commits everything that has arrived (cycle.ts). New deliveries join the next plan, and a new
 *   visit joins the next cycle. If the store is unavailable, all pending deliveries are nacked.
 * - Waiting: a number could start, but another stream's message is running alone (permits.ts). A delivery that has
 *   waited for a second is held.
 * - Running: a commit has started a batch (batch.ts). If a delivery waits for a second, a *checkpoint* commit holds it
 *   and records the finished numbers. A checkpoint starts nothing, changes no lease, and never settles the batch's host
 *   or last number.
 *
 * The loop runs only while a request is pending. A function instance may be frozen after its last response, and must
 * not hold a lease then.
 */
import assert from 'node:assert/strict';
import { withTimeLimit } from '../async/time-limit.ts';
import { type Cancel, elapsedMs } from '../core/clock.ts';
import { leaseLost } from '../core/errors.ts';
import { silent } from '../core/log.ts';
import { type Outcome, retry } from '../core/outcome.ts';
import { newProgress, type Batch, type Progress, runBatch } from './batch.ts';
import { streamCycle } from './cycle.ts';
import type { Committed } from './cycle-cache.ts';
import type { Inputs } from './cycle-planner.ts';
import type { Delivery, Visit, VisitContext } from './mailbox.ts';
import type { StreamPolicy } from './options.ts';
import type { Permits } from './permits.ts';
import { type Complete, STOPPING, WAIT_MS } from './plan.ts';
import { reportEvents, requestWake } from './report.ts';
import { discard } from './stored-form.ts';
import type { HeldMessage, StreamRef } from './stream-store.ts';

export type StreamWorker = Readonly<{
  deliver(delivery: Delivery): void;
  /** Returns false if the worker already has a batch or another visit. */
  visit(visit: Visit): boolean;
  /** Starts nothing more, settles the running batch, releases the stream and nacks the rest. Resolves when idle. */
  stop(): Promise<void>;
}>;

/** How long outcomes wait for their wake-up requests and payload releases. */
const CHORES_MS = 3_000;

/** `onIdle` and `onBusy` let the registry evict only idle workers. `fits` is described in cycle.ts. */
export function streamWorker(
  policy: StreamPolicy,
  ref: StreamRef,
  permits: Permits,
  { onIdle, onBusy, fits }: Readonly<{ onIdle(): void; onBusy(): void; fits(bytes: number): boolean }>,
): StreamWorker {
  const { clock } = policy;
  const cycle = streamCycle(policy, ref, fits);
  const stop = new AbortController();
  let mailbox: readonly Delivery[] = [];
  let visiting: { readonly visit: Visit; hasJoined: boolean; taken: boolean; drained: number } | undefined;
  /** The progress of the latest batch, until a commit settles it. */
  let progress: Progress | undefined;
  let loop: Promise<void> | undefined;
  /** The log of the latest delivery or visit. */
  let latest: Pick<VisitContext, 'log'> = { log: silent };
  /** Called when a delivery arrives or finishes, because a checkpoint may have to settle it. */
  let notice = (): void => undefined;

  const joined = (): Visit | undefined => (visiting?.hasJoined ? visiting.visit : undefined);
  const inputs = (running?: Batch): Inputs => ({
    mailbox,
    visit: joined(),
    progress,
    running,
    isStopping: stop.signal.aborted,
    mayStart: running === undefined && permits.mayStart(cycle, hasAlone),
  });
  /** A permit is for one number: it is used up once there is a batch to settle. */
  const hasAlone = (): boolean =>
    progress === undefined && [...mailbox, joined()].some((one) => one?.permit === 'alone' && !one.isOver());
  const isWaitedFor = (): boolean =>
    visiting !== undefined || [...mailbox, ...unsettled()].some((one) => !one.isOver());
  /** Deliveries that have run, and the one that was kept as their host. */
  const unsettled = (): readonly Delivery[] => {
    const { done = [], end, host } = progress ?? {};
    const ran = [...done.map(({ entry }) => entry), end?.entry].flatMap((entry) => entry?.delivery ?? []);
    return host !== undefined && 'kept' in host && host.kept() !== undefined ? [...ran, host] : ran;
  };

  function wakeUp(): void {
    if (loop !== undefined) return notice();
    onBusy();
    loop = work();
  }

  async function work(): Promise<void> {
    // Collects the deliveries that arrive in the same tick.
    await Promise.resolve();
    while (mailbox.length > 0 || visiting !== undefined || progress !== undefined) {
      if (visiting !== undefined) visiting.hasJoined = true;
      try {
        const committed = await cycle.next(inputs, isWaitedFor);
        const { plan } = committed;
        progress = undefined;
        if (plan.batch === undefined) permits.ended(cycle);
        conclude(plan);
        if (plan.batch !== undefined) await run(plan.batch, committed);
        else if (plan.waits && mailbox.length > 0) await permits.opened(WAIT_MS - longestWait());
      } catch (error) {
        refuseAll(error);
      }
    }
    // No await may precede this line. A delivery that arrived in between would notify a loop that has ended.
    loop = undefined;
    onIdle();
  }

  const longestWait = (): number =>
    clock.monotonic() - Math.min(...mailbox.map(({ arrivedAt }) => arrivedAt));

  async function run(batch: Batch, { token, sentAt }: Committed): Promise<void> {
    const lease = {
      owner: batch.owner,
      token,
      deadline: sentAt.monotonicMs + policy.leaseMs,
      // The monotonic clock stops while a machine is suspended, and the lease does not.
      isOver: () => elapsedMs(clock, sentAt) >= policy.leaseMs,
    };
    const lost = new AbortController();
    const current = newProgress(batch);
    progress = current;
    let isRunning = true;
    const signals = { stop: stop.signal, lost: lost.signal };
    const ended = runBatch(policy, ref, lease, batch, current, signals, () => notice()).finally(() => {
      isRunning = false;
      notice();
    });
    let wasStopping = false;
    while (isRunning) {
      await waitedLong(batch, current, () => isRunning, wasStopping);
      wasStopping = stop.signal.aborted;
      if (!isRunning) break;
      try {
        const { plan } = await cycle.next(
          () => inputs(batch),
          () => isRunning,
        );
        conclude(plan);
        if (plan.events.lost) lost.abort();
      } catch {
        // The commit after the batch settles everything. Until then, each delivery has its own timer.
        await ended;
      }
    }
    await ended;
    const begun = new Set([...current.done.map(({ entry }) => entry), current.end?.entry]);
    mailbox = [
      ...batch.entries.flatMap((entry) => (begun.has(entry) ? [] : (entry.delivery ?? []))),
      ...mailbox,
    ];
  }

  /** Resolves when the batch ends, or when a delivery that a checkpoint could settle has waited for a second. */
  function waitedLong(
    batch: Batch,
    { done }: Progress,
    isRunning: () => boolean,
    wasStopping: boolean,
  ): Promise<void> {
    // The wait counts from the previous commit at the earliest. Otherwise a backlog would cause continuous checkpoints.
    const committedAt = clock.monotonic();
    return new Promise((resolve) => {
      let cancel: Cancel | undefined;
      const numbers = new Set(batch.entries.map(({ number }) => number));
      notice = () => {
        if (!isRunning()) return finish();
        if (cancel !== undefined) return;
        const waiting = mailbox.filter((one) => !numbers.has(one.arrival.number));
        const ran = done.flatMap(({ entry }) => entry.delivery ?? []);
        const since = [...waiting, ...ran]
          .filter((one) => one !== batch.host && !one.isOver())
          .map(({ arrivedAt }) => arrivedAt);
        // The process may end before the running handler does, and what has run would then run again.
        if (stop.signal.aborted && !wasStopping && done.length > 0) since.push(clock.monotonic());
        if (since.length === 0) return;
        cancel = clock.after(Math.max(Math.min(...since), committedAt) + WAIT_MS - clock.monotonic(), finish);
      };
      const finish = (): void => {
        cancel?.();
        notice = () => undefined;
        resolve();
      };
      notice();
    });
  }

  /** Settles the deliveries and the visit after an applied commit. */
  function conclude(plan: Complete): void {
    const { answers, keep, batch, asks, events } = plan;
    // A batch that was planned without the visit does its work.
    const endsVisit = visiting?.hasJoined === false ? batch !== undefined : plan.endsVisit;
    const taken = new Set([
      ...answers.map(({ delivery }) => delivery),
      ...(batch?.entries ?? []).map(({ delivery }) => delivery),
    ]);
    keep?.delivery.keep(keep.outcome);
    mailbox = mailbox.filter((one) => !taken.has(one) && one !== keep?.delivery && one !== asks?.starter);
    if (batch !== undefined) for (const one of mailbox) one.passOver();
    reportEvents(policy, latest, ref, events);
    const visited = visiting;
    if (visited?.hasJoined) {
      visited.drained += events.drained;
      visited.taken ||= batch !== undefined || Object.keys(plan.fields).length > 0;
    }
    if (endsVisit) visiting = undefined;
    const isProgress =
      taken.size > 0 ||
      endsVisit ||
      keep !== undefined ||
      asks !== undefined ||
      plan.waits ||
      Object.keys(plan.fields).length > 0;
    assert.ok(isProgress || progress !== undefined, 'A cycle that changes nothing would repeat forever.');
    const answer = (): void => {
      for (const { delivery, outcome } of answers) delivery.answer(outcome);
      if (asks !== undefined && 'arrival' in asks.starter) asks.starter.answer({ asks: asks.permit });
      if (endsVisit && visited !== undefined) {
        const { visit, taken, drained } = visited;
        visit.answer({ taken, drained, asks: visit === asks?.starter ? asks.permit : undefined });
      }
    };
    const chores = choresOf(plan);
    if (chores.length === 0) return answer();
    // Awaited before the outcomes, because a function may get no CPU after its last response.
    void withTimeLimit(
      clock,
      CHORES_MS,
      () => Promise.all(chores),
      () => leaseLost('A wake-up request or payload release timed out.'),
    ).then(answer, answer);
  }

  function choresOf({ answers, remove, wakeAt }: Complete): readonly Promise<void>[] {
    // Payloads are released for removed messages and for deliveries that ended without being held. A retry may still be
    // held.
    const stored = answers.flatMap(({ delivery, outcome }) =>
      isUnheld(outcome) ? (delivery.form() ?? []) : [],
    );
    const ended = [...remove, ...stored].filter((one): one is HeldMessage => one !== 'tooLarge');
    const large = ended.filter(({ payload }) => payload !== undefined);
    return [
      ...(large.length > 0 ? [discard(policy.payloads, latest, large)] : []),
      ...(wakeAt === undefined ? [] : [requestWake(policy, latest, ref, wakeAt)]),
    ];
  }

  /** After a store failure, nacks every pending delivery that has no final outcome yet. */
  function refuseAll(error: unknown): void {
    permits.ended(cycle);
    for (const one of [...unsettled(), ...mailbox]) one.answer(one.kept() ?? retry(error));
    mailbox = [];
    progress = undefined;
    visiting?.visit.refuse(error);
    visiting = undefined;
    cycle.forget();
  }

  return {
    deliver(delivery) {
      latest = delivery.context;
      if (stop.signal.aborted) return delivery.answer(STOPPING);
      mailbox = [...mailbox, delivery];
      wakeUp();
    },
    visit(visit) {
      if (progress !== undefined || visiting !== undefined || stop.signal.aborted) return false;
      latest = visit.context;
      visiting = { visit, hasJoined: false, taken: false, drained: 0 };
      wakeUp();
      return true;
    },
    async stop() {
      stop.abort();
      notice();
      await loop;
    },
  };
}

const isUnheld = (outcome: Outcome): boolean =>
  outcome.kind === 'deadLetter' || (outcome.kind === 'ack' && outcome.reason !== 'held');
