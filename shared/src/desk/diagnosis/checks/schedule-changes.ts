/** Checks NAME-schedule-changes, without which a cancellation waits for its consumer while the reminder fires. */
import {
  type ChangeRoute,
  decideChangeRoute,
  policyVariables,
  describeChangeObstacle,
  isChangeSubscription,
  NAME_SUFFIXES,
} from '../../../config/index.ts';
import type { Resources } from '../../core/cloud.ts';
import { idOf } from '../../core/deployment.ts';
import type { DescribedFunction, Description } from '../../core/description.ts';
import {
  type Checks,
  commandRemedy,
  fail,
  ok,
  projectFlag,
  REDEPLOY_REMEDY,
  skipped,
  warn,
} from './check.ts';

type PushConfig = Resources['subscription']['pushConfig'];

const REMEDY = `${REDEPLOY_REMEDY} If you call the Terraform modules yourself, see docs/deploy/terraform.md#stop-outdated-reminders.`;

export const SCHEDULE_CHANGE_CHECKS: Checks = {
  async *'subscription.schedule-changes'(described, { cloud, description }) {
    const { consumer, source, deadLetterSubscription } = described;
    if (routeOf(described, undefined, true) === undefined) return;
    const name = source.replace(/[^/]+$/, consumer + NAME_SUFFIXES.changesSubscription);
    const [own, changes, deadLetters] = await Promise.all(
      [source, name, deadLetterSubscription].map(async (each) =>
        each === undefined ? undefined : cloud.read('subscription', each),
      ),
    );
    const subject = `The subscription ${idOf(name)}`;
    const deleteCommand = `gcloud pubsub subscriptions delete ${idOf(name)} ${projectFlag(name)}`;
    const isOurs = isChangeSubscription({ name, filter: changes?.filter });
    // The worker gets a consumer's changes and its dead letters at the same endpoint.
    const worker = [deadLetters?.pushConfig, changes?.pushConfig].find((push) =>
      isWorkerPush(description, consumer, push),
    );
    // The live filter counts, because it decides which changes the consumer gets.
    const route = routeOf(described, own?.filter || undefined, isOurs || worker !== undefined);
    // `subscription.exists` reports a missing source.
    if (own === undefined || route === undefined) return;

    if ('obstacle' in route) {
      yield skipped(describeChangeObstacle(consumer, route.obstacle));
      if (isOurs)
        yield warn(`${subject} can hold a wanted reminder of ${consumer}.`, commandRemedy(deleteCommand));
    } else if (changes === undefined) {
      yield warn(
        `${subject} does not exist. While ${consumer} is down or behind, a reminder that was canceled or moved can still arrive.`,
        REMEDY,
      );
    } else if (changes.detached === true || changes.topic !== own.topic || changes.filter !== route.filter) {
      yield fail(
        `${subject} does not match the topic and the filter of ${idOf(source)}, so it can miss a cancellation or hold a wanted reminder. Delete it, and deploy again.`,
        commandRemedy(deleteCommand),
      );
    } else {
      yield worker !== undefined && targetOf(changes.pushConfig) === targetOf(worker)
        ? ok(`${subject} pushes to Desk's worker.`)
        : fail(`${subject} lacks the endpoint or the token of Desk's worker.`, REMEDY);
    }
  },
};

const routeOf = (
  { kind, delays, settings, existing = false }: DescribedFunction,
  filter: string | undefined,
  hasWorker: boolean,
): ChangeRoute | undefined =>
  decideChangeRoute({
    kind,
    hasLedger: delays !== undefined && delays.ledger !== 'off',
    variables: policyVariables(settings.policies),
    filter,
    isExisting: existing,
    hasWorker,
  });

/** False for a team's own program that runs `keepDeadLetters`, which would store each change as a dead letter. */
function isWorkerPush({ localStack }: Description, consumer: string, push: PushConfig): boolean {
  const { pushEndpoint = '', oidcToken, noWrapper } = push ?? {};
  if (localStack !== undefined) return pushEndpoint.endsWith(`?consumer=${consumer}`);
  const isWorkerAccount = oidcToken?.serviceAccountEmail?.includes('-worker-push@') === true;
  return isWorkerAccount && !noWrapper && pushEndpoint.endsWith(`/${consumer}`);
}

const targetOf = (push: PushConfig): string =>
  JSON.stringify([
    push?.pushEndpoint,
    push?.oidcToken?.serviceAccountEmail,
    push?.oidcToken?.audience,
    !push?.noWrapper,
  ]);
