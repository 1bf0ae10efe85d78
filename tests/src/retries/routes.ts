/** Runs one message, job or saga on each route, on virtual time and with the default retries. */
import { toOutcome } from '#shared/app/handler-result.ts';
import { ALERT_EVENTS, settleAlertEvent } from '#shared/core/alert-events.ts';
import type { Log, LogFields } from '#shared/core/log.ts';
import { jobs } from '#shared/jobs/jobs.ts';
import { memoryJobs } from '#shared/jobs/memory/index.ts';
import { worker } from '#shared/jobs/worker.ts';
import { defineSaga } from '#shared/sagas/definition.ts';
import { randomFrom } from '#shared/testing/engine/random.ts';
import { START_MS, virtualClock } from '#shared/testing/virtual-clock.ts';
import { deploy, type DeploymentOptions } from '../backlog/deployment.ts';
import { deployProxy } from '../backlog/proxy.ts';
import { deploySaga } from '../sagas/deployed-saga.ts';

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
/** The threshold of the alerts for a backlog and for a failing subscriber, in terraform/modules/monitoring. */
const ALERT_WINDOW_MS = 10 * MINUTE_MS;
const POLL_MS = 1_000;
/** Shorter than a job's lease. */
const JOB_STEP_MS = 20_000;

/** The user's code. */
export type Work = () => unknown;

export type RouteRun = Readonly<{
  elapsedMs(): number;
  advance(milliseconds: number): Promise<unknown>;
  /** Whether the work is a dead letter, a dead job or a compensated saga. */
  hasEnded(): boolean;
  /** Whether an alert's condition holds now, or its event has been logged. */
  hasAlert(): boolean;
}>;

/** The events `subscriber_failed` and `subscriber_succeeded` only feed a metric. */
const opensAlert = (event: unknown): boolean =>
  typeof event === 'string' && ALERT_EVENTS.has(event) && !event.startsWith('subscriber_');

export function recordEvents(): Readonly<{
  log: Log;
  events: ReadonlySet<unknown>;
  hasAlert: () => boolean;
}> {
  const events = new Set<unknown>();
  const note = (_text: string, fields?: LogFields): void => {
    settleAlertEvent(fields);
    events.add(fields?.['event']);
  };
  return {
    log: { info: note, warn: note, error: note },
    events,
    hasAlert: () => [...events].some(opensAlert),
  };
}

function runMessage(start: (log: Log) => ReturnType<typeof deploy>, entry: object = {}): RouteRun {
  const { log, events, hasAlert } = recordEvents();
  const { clock, seen, publish } = start(log);
  publish(
    'order',
    'inOrder' in entry ? { sequenceKey: 'account-7', sequence: '1' } : {},
    'source',
    'account-7',
  );
  const hasOldBacklog = (): boolean => !seen.replies.includes('ack');
  // A retry schedule has only this alert. The other routes must not need it, because any success closes it.
  const hasOnlyFailures = (): boolean =>
    'retry' in entry && events.has('subscriber_failed') && !events.has('subscriber_succeeded');
  return {
    elapsedMs: () => clock.monotonic(),
    advance: (milliseconds) => clock.advance(milliseconds),
    hasEnded: () => seen.deadLetters > 0,
    hasAlert: () =>
      hasAlert() || (clock.monotonic() > ALERT_WINDOW_MS && (hasOldBacklog() || hasOnlyFailures())),
  };
}

const subscriberRoute =
  (entry: object, given: Partial<DeploymentOptions> = {}) =>
  (work: Work): RouteRun =>
    runMessage(
      (log) => deploy({ entry, isPushed: false, handler: () => () => work() as never, log, ...given }),
      entry,
    );

/** The endpoint responds with 500 if `work` throws, as a web framework does. */
export function runProxy(work: Work): RouteRun {
  const respond = () =>
    Promise.resolve()
      .then(work)
      .then(
        () => 204,
        () => 500,
      );
  return runMessage((log) => deployProxy({ respond, log }));
}

const jobRoute =
  (cron?: string) =>
  (work: Work): RouteRun => {
    const [clock, random] = [virtualClock(), randomFrom(1)];
    const { log, events, hasAlert } = recordEvents();
    const store = memoryJobs({ clock });
    const job = { role: 'billing', kind: 'charge', payload: 'order' };
    worker(
      store,
      {
        billing: { runTimeout: '10m', lease: '2m', handle: { charge: async () => toOutcome(await work()) } },
      },
      {
        // The worker checks for stalled jobs on its monotonic clock, which must follow the jumps below.
        clock: { ...clock, monotonic: () => clock.now() - START_MS },
        log,
        random: () => random.upTo(999) / 1_000,
        drainOnSigterm: false,
        ...(cron && { recurring: { nightly: { ...job, cron } } }),
      },
    );
    const submitted = cron ? undefined : jobs(store, { clock }).submit([job]);
    return {
      elapsedMs: () => clock.now() - START_MS,
      // An idle worker polls every second, which would take most of a test's time. So the time jumps between polls.
      async advance(milliseconds) {
        for (let leftMs = milliseconds; leftMs > 0; leftMs -= JOB_STEP_MS) {
          await Promise.all([submitted, clock.advance(POLL_MS)]);
          clock.suspend(Math.min(leftMs, JOB_STEP_MS) - POLL_MS);
        }
      },
      hasEnded: () => events.has('job_dead'),
      hasAlert,
    };
  };

const sagaRoute =
  (kind: 'do' | 'call', isPushed = false) =>
  (work: Work): RouteRun => {
    const saga = defineSaga<string>('order', { version: 1 })
      .compensable('reserve', { topic: 'steps', do: (id) => id, undo: (id) => id })
      .pivot('charge', { topic: 'steps', do: (id) => id });
    let isCompensated = false;
    const reserve = { do() {}, undo: () => void (isCompensated = true) };
    const charge = kind === 'do' ? { do: () => work() } : { call: () => work() };
    const { minutes, pass, events, deadLetters } = deploySaga(saga, { reserve, charge } as never, isPushed);
    return {
      elapsedMs: () => Math.round(minutes() * MINUTE_MS),
      advance: (milliseconds) => pass(milliseconds / MINUTE_MS),
      hasEnded: () => isCompensated || deadLetters.length > 0,
      hasAlert: () => [...events.keys()].some(opensAlert),
    };
  };

export const ROUTES = {
  'a pulled message': subscriberRoute({}),
  'a pushed message': subscriberRoute({}, { isPushed: true }),
  'a pulled message with later': subscriberRoute({ later: true }),
  'a pushed message with later': subscriberRoute({ later: true, once: true }, { isPushed: true }),
  // Eight minutes, because each delay grows by up to 10%.
  'a message with a retry schedule': subscriberRoute({ retry: { after: Array(90).fill('8m') } }),
  'a message with an ordering key': subscriberRoute({ orderingKeys: true }),
  'a batch': subscriberRoute({}, { options: { batch: { maxMessages: 10, maxWait: '200ms' } } }),
  'a message in an inbox': subscriberRoute({ inbox: true }),
  'a stream': subscriberRoute({ inOrder: true }),
  'a stream that skips poison': subscriberRoute({ inOrder: true }, { options: { onPoison: 'skip' } }),
  'a job': jobRoute(),
  // The virtual clock starts at midnight.
  'a cron job': jobRoute('2 0 0 * * *'),
  "a saga's do step": sagaRoute('do'),
  "a saga's call step": sagaRoute('call'),
  "a saga's pushed call step": sagaRoute('call', true),
} as const;
