/** The name, unit and description of every metric. docs/reference.md lists their attributes. */

type Definition = Readonly<{ name: string; unit: string; description: string }>;

export const COUNTERS = {
  outcomes: counter('outcomes', '{outcome}', 'Outcomes returned by each middleware'),
  faults: counter('faults', '{failure}', 'Failures caused by the target service, the deployment or a store'),
  leasesLost: counter('leases.lost', '{lease}', 'Leases lost while a handler was running'),
  recoveries: counter('recoveries', '{recovery}', 'Takeovers of work whose lease had expired'),
  conflicts: counter('conflicts', '{message}', 'Messages that reused an ID or version with different data'),
  unrecognisedRecords: counter(
    'unrecognised_records',
    '{record}',
    'Deduplication records in an unknown format',
  ),
  possibleDuplicates: counter(
    'possible_duplicates',
    '{message}',
    'Messages that may have been handled twice',
  ),
  storeUnavailable: counter('store.unavailable', '{call}', 'Failed calls to the deduplication store'),
  suspiciousAttributes: counter(
    'attributes.suspicious',
    '{attribute}',
    'Message attributes that are misspelled, not applied or missing',
  ),
  rescheduled: counter(
    'retries.rescheduled',
    '{message}',
    'Messages rescheduled without using a delivery attempt',
  ),
  memoryRefusals: counter(
    'memory.refusals',
    '{request}',
    'Requests and payloads rejected because too many bytes were in flight',
  ),
  hops: counter('hops', '{task}', 'Extra tasks for delays that exceed the limit of one task'),
  schedules: counter('schedules', '{change}', 'Schedule changes, by result'),
  gaps: counter('gaps', '{gap}', 'Times that a stream waited for a missing sequence number'),
  nextFailures: counter('next_message.failures', '{failure}', 'Failures of the next message of a stream'),
  poison: counter('poison', '{message}', 'Ordered messages that failed permanently'),
  unknownStale: counter(
    'stale.unknown',
    '{message}',
    'Old sequence numbers acknowledged without comparing their content',
  ),
  gapRepairs: counter('gaps.repaired', '{message}', 'Missing messages republished from the outbox'),
  gapSkips: counter('gaps.skipped', '{gap}', 'Gaps that a stream skipped'),
  outboxPublished: counter('outbox.published', '{message}', 'Published outbox rows'),
  outboxFailures: counter('outbox.failures', '{failure}', 'Failed attempts to publish an outbox row'),
  jobsEnqueued: counter('jobs.enqueued', '{job}', 'Enqueued jobs, by result'),
  jobOutcomes: counter('jobs.outcomes', '{run}', 'Finished job runs, by outcome'),
  jobsRescued: counter('jobs.rescued', '{job}', 'Jobs recovered after their lease expired'),
  sagasStarted: counter('sagas.started', '{saga}', 'Started sagas'),
  sagasEnded: counter('sagas.ended', '{saga}', 'Sagas that ended, by final state'),
  sagasParked: counter('sagas.parked', '{saga}', 'Sagas that began to wait for an operator'),
  sagaCommands: counter('sagas.commands', '{command}', 'Commands sent to saga steps, including repeats'),
} satisfies Readonly<Record<string, Definition>>;

export const HISTOGRAMS = {
  /** https://opentelemetry.io/docs/specs/semconv/messaging/messaging-metrics/ */
  process: {
    name: 'messaging.process.duration',
    unit: 's',
    description: 'Duration of processing operation.',
  },
  store: histogram('claim_store.duration', 'Duration of a call to the deduplication store'),
  wait: histogram('claim.wait.duration', 'Time spent waiting for another delivery of the same message'),
  handler: histogram('handler.duration', 'Duration of a handler under deduplication or the inbox'),
  outboxLag: histogram('outbox.lag', 'Time from the creation of an outbox row to its publish'),
  jobPickUp: histogram('jobs.pick_up.duration', 'Time that a ready job waited for a worker'),
  jobRun: histogram('jobs.run.duration', 'Duration of a job run'),
  lateness: histogram('lateness', 'Time from the due time of a delayed message to its publish'),
} satisfies Readonly<Record<string, Definition>>;

export const GAUGES = {
  pendingSchedules: counter('schedules.pending', '{entry}', 'Schedules that await delivery'),
  blockedStreams: counter('streams.blocked', '{stream}', 'Streams blocked by a poison message'),
  waitingStreams: counter('streams.waiting', '{stream}', 'Streams waiting for a missing sequence number'),
  heldMessages: counter(
    'messages.held',
    '{message}',
    'Messages held by the oldest waiting and blocked streams',
  ),
  oldestGap: counter('gaps.age', 's', 'Age of the oldest gap in any stream'),
  blockedOutboxStreams: counter(
    'outbox.streams.blocked',
    '{stream}',
    'Outbox streams blocked by a row that cannot be published',
  ),
  oldestPending: counter(
    'outbox.pending.age',
    's',
    'Age of the oldest unpublished outbox row at the last relay pass',
  ),
  jobBacklog: counter('jobs.backlog', '{job}', 'Jobs that are ready or due'),
  meanJobBacklog: counter(
    'jobs.backlog.mean',
    '{job}',
    'Mean number of ready or due jobs over the last hour',
  ),
  jobPickUpP95: counter(
    'jobs.pick_up.percentile',
    's',
    '95th percentile of the wait for a worker over the last hour, or 0 if no job ran',
  ),
  deadJobs: counter('jobs.dead', '{job}', 'Dead jobs, which run again only if an operator retries them'),
  openSagas: counter('sagas.open.age', 's', 'Age of the oldest unfinished saga'),
} satisfies Readonly<Record<string, Definition>>;

/** Metrics that are also recorded under a deprecated name, so that existing alerts and dashboards keep working. */
export const DEPRECATED_NAMES: Readonly<
  Partial<Record<keyof typeof COUNTERS | keyof typeof GAUGES, string>>
> = {
  unrecognisedRecords: 'pubsub_guarantees.foreign_records',
  rescheduled: 'pubsub_guarantees.retries.put_off',
  nextFailures: 'pubsub_guarantees.head_failures',
  blockedStreams: 'pubsub_guarantees.streams.halted',
  blockedOutboxStreams: 'pubsub_guarantees.outbox.streams.halted',
};

function counter(name: string, unit: string, description: string): Definition {
  return { name: `pubsub_guarantees.${name}`, unit, description };
}

function histogram(name: string, description: string): Definition {
  return { name: `pubsub_guarantees.${name}`, unit: 's', description };
}
