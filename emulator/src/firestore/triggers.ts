/**
 * Triggers: sends an HTTP request in Eventarc's format for each document created in a collection.
 *
 * An event is sent after its commit is applied, and is delivered at least once, in no particular order. Until the
 * endpoint returns success, the event is resent with the same ID and exponential backoff, for up to a day
 * (https://cloud.google.com/eventarc/docs/retry-events). Undelivered events are lost when the process exits or another
 * state is loaded.
 */
import { randomUUID } from 'node:crypto';
import type { ServiceDefinition } from '@grpc/grpc-js';
import { type Cancel, type Clock, systemClock } from '../time/clock.ts';
import { createHttpSender } from '../cloud-tasks/http-sender.ts';
import type { AttemptOutcome } from '../cloud-tasks/outcome.ts';
import type { Faults } from '../faults/faults.ts';
import { createOutgoingFaults } from '../faults/outgoing.ts';
import type { Change } from './values/doc.ts';
import { createdEvent, type HttpEvent } from './document-event.ts';
import { checkCollectionId } from './values/names.ts';

export type Trigger = Readonly<{
  /**
   * The collection's path, for example `orders` or `shops/s1/orders`. Documents in its subcollections do not fire the
   * trigger.
   */
  collection: string;
  /** The endpoint that receives the events. */
  url: string;
  /** The database ID, matched in any project. Default: `(default)`. */
  database?: string;
}>;

export type Triggers = Readonly<{
  /** Fires the triggers that match a commit's changes. */
  committed(changes: readonly Change[]): void;
  /**
   * Counts events that are about to be sent or are waiting for a response. Events that are waiting for a retry do not
   * count.
   */
  inFlight(): number;
  /** Drops all undelivered events. */
  clear(): void;
}>;

export type TriggerPorts = Readonly<{
  clock: Clock;
  /** Returns the current triggers. */
  triggers: () => readonly Trigger[];
  /** The service definition of google.firestore.v1.Firestore. */
  definition: ServiceDefinition;
  faults: Faults | undefined;
  remoteTargets: boolean;
  log: (line: string) => void;
}>;

/** The retry backoff of Eventarc's own subscriptions (https://cloud.google.com/eventarc/docs/retry-events). */
const BACKOFF_MS = { min: 10_000, max: 600_000 };
const RETRY_WINDOW_MS = 86_400_000;
/** The timeout for an endpoint's response. It uses real time, because the endpoint runs in real time. */
const DEADLINE_MS = 60_000;
/**
 * Eventarc delivers through Pub/Sub push, so these statuses acknowledge an event
 * (https://cloud.google.com/pubsub/docs/push#receive_push).
 */
const SUCCESS_STATUSES: ReadonlySet<number> = new Set([200, 201, 202, 204]);

type Delivery = Readonly<{ event: HttpEvent; trigger: Trigger; place: string; untilMs: number }>;

type DeliveryResult = AttemptOutcome | Readonly<{ kind: 'lost' }>;

/** Throws a one-line error that names the invalid trigger. */
export function checkTriggers(triggers: readonly Trigger[]): void {
  for (const { collection, url } of triggers) {
    const segments = collection.split('/');
    if (segments.length % 2 === 0) {
      throw new Error(
        `triggers: ${JSON.stringify(collection)} is a document. Expected: the path of a collection.`,
      );
    }
    for (const segment of segments) checkCollectionId(segment);
    const protocol = URL.canParse(url) ? new URL(url).protocol : '';
    if (protocol !== 'http:' && protocol !== 'https:') {
      throw new Error(
        `triggers: ${JSON.stringify(url)} of ${collection} is not a URL. Expected: http:// or https://.`,
      );
    }
  }
}

export function firestoreTriggers(ports: TriggerPorts): Triggers {
  const { clock, triggers, definition, faults, remoteTargets, log } = ports;
  const sender = createHttpSender(systemClock(), remoteTargets);
  const faultInjector = createOutgoingFaults<DeliveryResult>({
    faults,
    clock,
    service: 'firestore',
    method: 'trigger',
    answered: (status) => ({ kind: 'response', status }),
    broken: (error) => ({ kind: 'unreachable', error }),
    lost: { kind: 'lost' },
  });
  const scheduledSends = new Set<NodeJS.Immediate>();
  const retryTimers = new Set<Cancel>();
  const activeDeliveries = new Set<Delivery>();

  function scheduleDelivery(delivery: Delivery): void {
    const immediate = setImmediate(() => {
      scheduledSends.delete(immediate);
      attemptDelivery(delivery, 1);
    });
    scheduledSends.add(immediate);
  }

  function attemptDelivery(delivery: Delivery, attemptNumber: number): void {
    const { event, trigger, place } = delivery;
    activeDeliveries.add(delivery);
    const sendEvent = (onResult: (outcome: DeliveryResult) => void) => {
      sender.send({ url: trigger.url, method: 'POST', ...event, deadlineMs: DEADLINE_MS }, onResult);
      // The returned abort function does nothing, because the sender cannot cancel a single request. Only closing the
      // sender ends its requests.
      return () => undefined;
    };
    faultInjector.send(place, sendEvent, (result) => {
      // `clear` dropped the delivery while it was in flight.
      if (!activeDeliveries.delete(delivery)) return;
      if (result.kind === 'lost' || (result.kind === 'response' && SUCCESS_STATUSES.has(result.status)))
        return;
      scheduleRetry(delivery, attemptNumber, describeFailure(result));
    });
  }

  function scheduleRetry(delivery: Delivery, attemptNumber: number, reason: string): void {
    const { event, trigger, untilMs } = delivery;
    const backoffMs = Math.min(BACKOFF_MS.min * 2 ** (attemptNumber - 1), BACKOFF_MS.max);
    const failureMessage = `the event of ${event.headers['ce-subject']} for ${trigger.url} failed: ${reason}`;
    if (clock.now() + backoffMs > untilMs) return log(`${failureMessage}; it is given up after a day`);
    log(`${failureMessage}; it is sent again in ${backoffMs / 1_000} s`);
    const cancelRetry = clock.after(backoffMs, () => {
      retryTimers.delete(cancelRetry);
      attemptDelivery(delivery, attemptNumber + 1);
    });
    retryTimers.add(cancelRetry);
  }

  return {
    committed(changes) {
      const currentTriggers = triggers();
      if (currentTriggers.length === 0) return;
      for (const { name, before, after } of changes) {
        if (before !== undefined || after === undefined) continue;
        const [project = '', database = ''] = projectAndDatabaseOf(name.full);
        const collectionName = `projects/${project}/databases/${database}/documents/${name.collection}`;
        for (const trigger of currentTriggers) {
          if (trigger.collection !== name.collection || (trigger.database ?? '(default)') !== database)
            continue;
          const event = createdEvent(definition, after, randomUUID());
          scheduleDelivery({ event, trigger, place: collectionName, untilMs: clock.now() + RETRY_WINDOW_MS });
        }
      }
    },
    inFlight: () => scheduledSends.size + activeDeliveries.size + faultInjector.beyond(),
    clear() {
      for (const immediate of scheduledSends) clearImmediate(immediate);
      for (const cancelRetry of retryTimers) cancelRetry();
      scheduledSends.clear();
      retryTimers.clear();
      activeDeliveries.clear();
      faultInjector.close();
      sender.close();
    },
  };
}

function projectAndDatabaseOf(documentName: string): readonly string[] {
  const [, project = '', , database = ''] = documentName.split('/', 4);
  return [project, database];
}

function describeFailure(result: AttemptOutcome): string {
  if (result.kind === 'response') return `status ${result.status}`;
  return result.kind === 'timeout' ? `no answer within ${DEADLINE_MS / 1_000} s` : result.error;
}
