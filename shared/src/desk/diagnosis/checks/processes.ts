/** Checks that the functions, queues, republisher and sweeps are running, and that alerts watch them. */
import { toMilliseconds } from '../../../core/duration.ts';
import {
  delayQueues,
  drainingQueues,
  type Environment,
  firestoreNames,
  fullName,
  optional,
  taskQueue,
} from '../../../environment/index.ts';
import { type Cloud, millisecondsOf } from '../../core/cloud.ts';
import { idOf } from '../../core/deployment.ts';
import { readCurrentValue } from '../../core/traffic.ts';
import {
  markAsPending,
  type Checks,
  commandRemedy,
  REDEPLOY_REMEDY,
  fail,
  type CheckResult,
  locationOf,
  ok,
  skipped,
  skipForMissingField,
  warn,
  withRunbook,
} from './check.ts';

export const PROCESS_CHECKS: Checks = {
  async *'function.serving'({ service }, { cloud }) {
    yield service === undefined
      ? skipForMissingField('the service')
      : await checkServiceIsReady(cloud, service);
  },

  async *'function.variables'({ service, environment }, { cloud }) {
    if (service === undefined) return yield skipForMissingField('the service');
    const resource = await cloud.read('service', service);
    if (resource === undefined) return;
    // A secret has no `value`.
    const plainVariables = (resource.template?.containers?.[0]?.env ?? []).filter(
      ({ value }) => value !== undefined,
    );
    const liveVariables = Object.fromEntries(plainVariables.map(({ name, value }) => [name, value]));
    const variableNames = new Set([
      ...Object.keys(environment),
      ...Object.keys(liveVariables).filter((name) => TOOLKIT_VARIABLE_PATTERN.test(name)),
    ]);
    const changedVariables = [...variableNames].filter(
      (name) => optional(liveVariables, name) !== optional(environment, name),
    );
    yield changedVariables.length === 0
      ? ok(`The service ${idOf(service)} has the described variables.`)
      : fail(
          `The service ${idOf(service)} differs from the description in ${changedVariables.join(', ')}.`,
          'Apply the deployment again, or update the description. Desk relies on it being accurate.',
        );
  },

  async *'queue.running'({ delays, environment }, { cloud, description }) {
    const wakeQueue = wakeQueueOf(environment, description.project);
    for (const name of [...(delays?.queues ?? []), ...(wakeQueue ? [wakeQueue] : [])]) {
      const resource = await cloud.read('queue', name);
      const subject = `The queue ${idOf(name)}`;
      const consequence =
        name === wakeQueue ? 'streams are retried only by the sweep' : 'delayed messages are not delivered';
      if (resource === undefined) yield fail(`${subject} does not exist: ${consequence}.`, REDEPLOY_REMEDY);
      else if (resource.state === 'RUNNING') yield ok(`${subject} is running.`);
      else
        yield fail(
          `${subject} is ${resource.state?.toLowerCase()}: ${consequence}.`,
          commandRemedy(`gcloud tasks queues resume ${idOf(name)} --location=${locationOf(name)}`),
        );
    }
  },

  async *'queue.retries'({ delays }, { cloud, description }) {
    const configuredMaxAttempts = Number(description.republisher?.environment['QUEUE_MAX_ATTEMPTS']);
    for (const name of delays?.queues ?? []) {
      const resource = await cloud.read('queue', name);
      if (resource === undefined) continue;
      const { maxAttempts, maxRetryDuration = '0s' } = resource.retryConfig ?? {};
      // A republisher that knows the limit dead-letters before the last attempt, but only while it is up.
      const warnOrFail = maxAttempts === configuredMaxAttempts ? warn : fail;
      yield maxAttempts === -1 && millisecondsOf(maxRetryDuration) === 0
        ? ok(`The queue ${idOf(name)} retries without a limit.`)
        : warnOrFail(
            `The queue ${idOf(name)} limits its retries, so a republisher outage can lose messages.`,
            commandRemedy(
              `gcloud tasks queues update ${idOf(name)} --location=${locationOf(name)} --max-attempts=-1 --max-retry-duration=0s`,
            ),
          );
    }
  },

  async *'republisher.serving'({ delays }, { cloud, description }) {
    if (delays === undefined) return;
    const service = description.republisher?.service;
    if (service === undefined)
      return yield skipped('The description does not name the republisher’s service.');
    if (!service.startsWith('apps/')) return yield await checkServiceIsReady(cloud, service);
    const resource = await cloud.read('application', service.split('/', 2).join('/'));
    yield resource?.servingStatus === 'SERVING'
      ? ok('The App Engine application is serving.')
      : fail(
          `The App Engine application ${resource ? 'is disabled' : 'does not exist'}: delayed messages are not delivered.`,
          withRunbook(
            'Enable the application in the App Engine settings.',
            'docs/incidents/app-engine-disabled.md',
          ),
        );
    if (resource?.servingStatus === 'SERVING' && (await cloud.read('application', service)) === undefined)
      yield fail(
        `The App Engine service ${idOf(service)} does not exist: delayed messages are not delivered.`,
        REDEPLOY_REMEDY,
      );
  },

  async *'republisher.traffic'({ delays }, { cloud, description }) {
    const service = description.republisher?.service;
    if (delays === undefined || !service?.startsWith('apps/')) return;
    const { allocations = {} } = (await cloud.read('application', service))?.split ?? {};
    for (const [version] of Object.entries(allocations).filter(([, share]) => share > 0)) {
      const resource = await cloud.read('version', `${service}/versions/${version}`);
      const subject = `Version ${version} of the App Engine service ${idOf(service)}`;
      if (resource === undefined) yield skipped(`${subject} was deleted during the check.`);
      else if (REPUBLISHER_VARIABLES.every((name) => resource.envVariables?.[name]))
        yield ok(`${subject} is a republisher.`);
      else
        yield fail(
          `${subject} gets traffic but is not a republisher. Each task that it accepts loses a delayed message.`,
          'Pause the delay queues. Send all of the service’s traffic to a republisher version, then resume them. Run your own app in another service.',
        );
    }
  },

  async *'republisher.answers'(consumerConfig, deployment) {
    if (consumerConfig.delays === undefined) return;
    const queues = consumerConfig.delays.queues.map(idOf).join(', ');
    yield ((await readCurrentValue(deployment, consumerConfig, 'failedTasks')) ?? 0) > 0
      ? warn(
          `Tasks in ${queues} are failing, so delayed messages are late.`,
          'Read the republisher’s log. If it is empty, the version is stopped or the queue lacks permission to call it.',
        )
      : ok(`Cloud Monitoring reports no failing tasks in ${queues}.`);
  },

  async *'republisher.accepts'(
    { delays, environment, firestore, consumer },
    { description: { republisher, project } },
  ) {
    if (delays === undefined) return;
    if (republisher === undefined) return yield skipForMissingField('the republisher');
    const republisherEnvironment = republisher.environment;
    const topics = readListVariable(republisherEnvironment, 'ALLOWED_TOPICS').map((id) =>
      fullName(project, 'topics', 'ALLOWED_TOPICS', id),
    );
    const queues = [
      ...delayQueues(republisherEnvironment, project),
      ...drainingQueues(republisherEnvironment, project),
    ];
    const { database, collectionPrefix } = firestoreNames(republisherEnvironment);
    const usesFirestore = delays.ledger !== 'off' || environment['DELAY_PAYLOADS'] !== 'off';
    const findMissingValues = (
      variable: string,
      actualValues: readonly string[],
      requiredValues: readonly string[],
    ): string[] =>
      requiredValues
        .filter((entry) => !actualValues.includes(entry))
        .map((entry) => `${entry} in ${variable}`);
    const missingSettings = [
      ...findMissingValues('ALLOWED_TOPICS', topics, [delays.topic]),
      ...findMissingValues('DELAY_QUEUES', queues, delays.queues),
      ...findMissingValues(
        'OIDC_AUDIENCE',
        readListVariable(republisherEnvironment, 'OIDC_AUDIENCE'),
        readListVariable(environment, 'REPUBLISHER_URL'),
      ),
      ...findMissingValues(
        'OIDC_SERVICE_ACCOUNT',
        readListVariable(republisherEnvironment, 'OIDC_SERVICE_ACCOUNT'),
        readListVariable(environment, 'REPUBLISHER_SERVICE_ACCOUNT'),
      ),
      ...findMissingValues('FIRESTORE_DATABASE', [database], usesFirestore ? [firestore.database] : []),
      ...findMissingValues(
        'COLLECTION_PREFIX',
        [collectionPrefix],
        usesFirestore ? [firestore.collectionPrefix] : [],
      ),
    ];
    yield missingSettings.length === 0
      ? ok(`The republisher accepts the tasks of ${consumer}.`)
      : fail(
          `The republisher cannot deliver the tasks of ${consumer}.`,
          `Configure the republisher with ${missingSettings.join(', ')}.`,
        );
  },

  async *'sweep.running'({ sweep, streams, delays, hasOutbox, consumer }, { cloud, clock }) {
    const subject = `The sweep of ${consumer}`;
    const consequence = 'gaps, lost tasks and outbox rows are not handled';
    if (sweep === undefined) {
      const isSweepNeeded =
        streams !== undefined || hasOutbox || (delays !== undefined && delays.ledger !== 'off');
      if (isSweepNeeded)
        yield warn(
          `${subject} is not in the description. Without a sweep, ${consequence}.`,
          'Deploy a sweep and add it to the description.',
        );
      return;
    }
    if (sweep.job === undefined)
      return yield skipped(`${subject} has no Cloud Scheduler job in the description.`);
    const job = await cloud.read('job', sweep.job);
    const jobCommand = (verb: string) => commandRemedy(`gcloud scheduler jobs ${verb} ${sweep.job}`);
    // Sweeps tend to fail together. The text omits the function's name, so that identical findings are merged.
    if (job === undefined) return yield fail(`The sweep does not exist: ${consequence}.`, REDEPLOY_REMEDY);
    const { state, lastAttemptTime, status: { code = 0 } = {} } = job;
    if (state !== 'ENABLED')
      yield fail(
        `The sweep is ${state?.toLowerCase()}: ${consequence}.`,
        state === 'PAUSED' ? jobCommand('resume') : REDEPLOY_REMEDY,
      );
    else if (lastAttemptTime === undefined)
      yield markAsPending(AWAITING_SWEEPS, skipped(`${subject} has not run yet.`));
    else if (clock.now() - Date.parse(lastAttemptTime) > toMilliseconds(sweep.every) + MAX_SWEEP_MS) {
      yield fail(`${subject} has not run since ${lastAttemptTime}: ${consequence}.`, jobCommand('run'));
    } else if (code > 0) {
      // A sweep fails until its grants apply and its indexes are built.
      const text = `The sweep failed at its last run, with code ${code}.`;
      yield markAsPending(AWAITING_SWEEPS, fail(text, 'Search the function’s log for "sweep failed".'));
    } else yield ok(`${subject} is running.`);
  },

  async *alerts({ source }, { cloud, description }) {
    const { alertPolicies = [] } = (await cloud.read('alerts', `projects/${description.project}`)) ?? {};
    // The name is quoted inside a filter string, so the quotes are escaped in the JSON.
    const quotedSubscriptionId = `\\"${idOf(source)}\\"`;
    const matchingPolicies = alertPolicies.filter(
      ({ enabled, validity, conditions = [] }) =>
        enabled === true && !validity?.code && JSON.stringify(conditions).includes(quotedSubscriptionId),
    );
    if (matchingPolicies.length === 0)
      yield warn(
        `No alert watches ${idOf(source)}.`,
        'Turn on alerts in the config file, or deploy the monitoring module.',
      );
    else if (matchingPolicies.some(({ notificationChannels = [] }) => notificationChannels.length > 0))
      yield ok(`An alert with a notification channel watches ${idOf(source)}.`);
    else
      yield warn(
        `The alerts on ${idOf(source)} have no notification channel.`,
        'Set alerts.channels in the config file, or notification_channels in the monitoring module.',
      );
  },
};

/** Variables that change what a function does. The platform sets others, which no description has. */
const TOOLKIT_VARIABLE_PATTERN =
  /^(DEDUP|ORDER|DELAY|OUTBOX|HANDLER|SOURCE|COLLECTION|CONSUMER|COUNTER_|WAKE_|REPUBLISHER_|REDIS_PREFIX|POSTGRES_SCHEMA|FIRESTORE_DATABASE)/;
/** Cloud Scheduler starts no run while one is in flight, and `HANDLER_TIMEOUT` may be 600 s. */
const MAX_SWEEP_MS = 600_000;
const AWAITING_SWEEPS = 'sweeps to succeed';
/** The republisher of every release needs these variables to start. */
const REPUBLISHER_VARIABLES = ['ALLOWED_TOPICS', 'DEAD_LETTER_TOPIC'];

export const wakeQueueOf = (environment: Environment, project: string): string | undefined =>
  optional(environment, 'WAKE_QUEUE') && taskQueue(environment, project, 'WAKE_QUEUE');

const readListVariable = (environment: Environment, variable: string): readonly string[] =>
  optional(environment, variable)?.split(/\s*,\s*/) ?? [];

async function checkServiceIsReady(cloud: Cloud, service: string): Promise<CheckResult> {
  const resource = await cloud.read('service', service);
  const subject = `The service ${idOf(service)}`;
  if (resource === undefined) return fail(`${subject} does not exist.`, REDEPLOY_REMEDY);
  const { state, message = 'Cloud Run gives no reason' } = resource.terminalCondition ?? {};
  const { scaling, traffic = [], latestReadyRevision = '' } = resource;
  // This is how a service is switched off: https://cloud.google.com/run/docs/configuring/services/manual-scaling
  if (scaling?.scalingMode === 'MANUAL' && !scaling.manualInstanceCount)
    return fail(`${subject} is disabled: it is scaled to 0 instances.`, 'Set its scaling to automatic.');
  if (state === 'CONDITION_SUCCEEDED') {
    const olderRevision = traffic.find(
      ({ revision, percent }) => percent && revision && idOf(revision) !== idOf(latestReadyRevision),
    );
    return olderRevision === undefined
      ? ok(`${subject} is ready.`)
      : warn(
          `${subject} sends ${olderRevision.percent}% of its requests to ${olderRevision.revision}, which is not its latest revision.`,
          'Finish the rollout or rollback. Desk checks only the variables of the latest revision.',
        );
  }
  return state === 'CONDITION_FAILED'
    ? fail(`${subject} is not ready: ${message}`, 'Search its log for "cannot start".')
    : markAsPending('services to start', warn(`${subject} is being deployed.`, 'Check again in a minute.'));
}
