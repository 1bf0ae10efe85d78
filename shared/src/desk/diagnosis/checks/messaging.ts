/** Checks that topics and subscriptions exist and match the description. */
import { toMilliseconds } from '../../../core/duration.ts';
import type { Resources } from '../../core/cloud.ts';
import { idOf } from '../../core/deployment.ts';
import { presentValue } from '../../core/traffic.ts';
import {
  type Checks,
  command,
  DEPLOY_AGAIN,
  fail,
  type Judgement,
  ok,
  skipped,
  undescribed,
  warn,
  withSteps,
} from './check.ts';

export const MESSAGING: Checks = {
  async *'subscription.exists'({ source, sourceTopic, deadLetterSubscription, deadLetterTopic }, { cloud }) {
    for (const [name, topic] of [
      [source, sourceTopic],
      [deadLetterSubscription, deadLetterTopic],
    ] as const) {
      if (name === undefined) continue;
      const found = await cloud.read('subscription', name);
      const it = `The subscription ${idOf(name)}`;
      const remedy = withSteps(
        'Create it again under the same name.',
        'docs/incidents/subscription-recreated.md',
      );
      if (found === undefined)
        yield fail(`${it} does not exist, so it receives no messages from ${idOf(topic)}.`, remedy);
      else if (found.detached === true || found.topic !== topic)
        yield fail(`${it} is no longer attached to ${idOf(topic)}.`, remedy);
      else yield ok(`${it} is attached to ${idOf(topic)}.`);
    }
  },

  async *'subscription.expiry'({ source, deadLetterSubscription }, { cloud }) {
    for (const name of [source, deadLetterSubscription].filter((each) => each !== undefined)) {
      const found = await cloud.read('subscription', name);
      if (found === undefined) continue;
      // No policy at all means 31 days; a policy without a ttl means never.
      yield found.expirationPolicy !== undefined && found.expirationPolicy.ttl === undefined
        ? ok(`The subscription ${idOf(name)} never expires.`)
        : warn(
            `Pub/Sub will delete the subscription ${idOf(name)} if it stays idle.`,
            command(`gcloud pubsub subscriptions update ${idOf(name)} --expiration-period=never`),
          );
    }
  },

  async *'subscription.push'({ source, url, pushAccount }, { cloud }) {
    const found = await cloud.read('subscription', source);
    if (url === undefined) return yield undescribed('the url');
    if (found === undefined) return;
    yield judgePush(source, found, url, pushAccount);
  },

  async *'subscription.settings'({ source, deadLetterTopic, subscription = {} }, { cloud }) {
    const found = await cloud.read('subscription', source);
    if (found === undefined) return;
    const seconds = (duration?: string) => duration && `${toMilliseconds(duration) / 1_000}s`;
    const plain = (duration?: string) => duration && `${Number.parseFloat(duration)}s`;
    const { retryPolicy, deadLetterPolicy } = found;
    const { maxDeliveryAttempts } = subscription;
    const differences = [
      ['filter', found.filter || 'none', subscription.filter || 'none'],
      ['ack deadline', `${found.ackDeadlineSeconds}s`, seconds(subscription.ackDeadline)],
      ['retention', plain(found.messageRetentionDuration), seconds(subscription.retention)],
      ['minimum backoff', plain(retryPolicy?.minimumBackoff), seconds(subscription.minimumBackoff)],
      ['maximum backoff', plain(retryPolicy?.maximumBackoff), seconds(subscription.maximumBackoff)],
      ['delivery attempts', deadLetterPolicy?.maxDeliveryAttempts, maxDeliveryAttempts],
      ['dead-letter topic', deadLetterPolicy?.deadLetterTopic, maxDeliveryAttempts && deadLetterTopic],
    ]
      .filter(([, live, described]) => described !== undefined && live !== described)
      .map(([name, live = 'none', described]) => `${name} ${live} instead of ${described}`);
    yield differences.length === 0
      ? ok(`The subscription ${idOf(source)} matches the description.`)
      : warn(`The subscription ${idOf(source)} has ${differences.join(', ')}.`, DEPLOY_AGAIN);
  },

  async *'topic.subscribed'({ targetTopic, deadLetterTopic, returnTopic }, { cloud }) {
    for (const topic of [targetTopic, deadLetterTopic, returnTopic].filter((each) => each !== undefined)) {
      const found = await cloud.read('subscriptions', topic);
      const it = `The topic ${idOf(topic)}`;
      const unheard = `${it} has no subscription, so nobody receives its messages.`;
      if (found === undefined) yield fail(`${it} does not exist.`, DEPLOY_AGAIN);
      else if (found.subscriptions?.length) yield ok(`${it} has a subscription.`);
      else yield topic === targetTopic ? warn(unheard, 'Subscribe to it.') : fail(unheard, DEPLOY_AGAIN);
    }
  },

  async *'topic.return'({ returnTopic, url, consumer, pushAccount }, { cloud }) {
    if (returnTopic === undefined || url === undefined)
      return yield undescribed('the returnTopic or the url');
    for (const name of (await cloud.read('subscriptions', returnTopic))?.subscriptions ?? []) {
      const found = await cloud.read('subscription', name);
      yield found !== undefined && isSameUrl(found.pushConfig?.pushEndpoint ?? '', url)
        ? judgePush(name, found, url, pushAccount)
        : fail(
            `The subscription ${idOf(name)} receives the retried messages of ${consumer}, but does not push to it.`,
            'If the subscription belongs to this function, apply the deployment again. Otherwise delete it.',
          );
    }
  },

  async *'dead-letters.taken'(described, deployment) {
    const { deadLetterTopic, deadLetterSubscription } = described;
    const { subscriptions = [] } = (await deployment.cloud.read('subscriptions', deadLetterTopic)) ?? {};
    // With Desk, the dead-letters function reads this subscription, and the described subscription only keeps a copy.
    const source =
      subscriptions.find((name) => idOf(name) === `${idOf(deadLetterTopic)}-store`) ?? deadLetterSubscription;
    if (source === undefined) return yield undescribed('the deadLetterSubscription');
    const seconds = await presentValue(deployment, { ...described, source }, 'oldest');
    if (seconds === undefined) return yield skipped(`There is no recent sample of ${idOf(source)}.`);
    yield seconds > LONGEST_BACKOFF_SECONDS
      ? warn(
          `Dead letters are waiting in ${idOf(source)}. Pub/Sub will delete them when its retention ends.`,
          'Pull them, or check the log of the dead-letters function to see why it is not storing them.',
        )
      : ok(`No dead letter has waited long in ${idOf(source)}.`);
  },

  async *'topic.ordering'({ streams, targetTopic }, { cloud, description }) {
    if (streams === undefined || targetTopic === undefined) return;
    for (const name of (await cloud.read('subscriptions', targetTopic))?.subscriptions ?? []) {
      const restoresOrder = description.functions.some((each) => each.source === name && each.streams);
      yield restoresOrder || (await cloud.read('subscription', name))?.enableMessageOrdering === true
        ? ok(`The subscription ${idOf(name)} keeps the order of ${idOf(targetTopic)}.`)
        : warn(
            `The subscription ${idOf(name)} does not preserve the order of ${idOf(targetTopic)}.`,
            'If its subscriber needs the order, recreate the subscription with --enable-message-ordering.',
          );
    }
  },
};

/** https://cloud.google.com/pubsub/docs/handling-failures */
const LONGEST_BACKOFF_SECONDS = 600;

function judgePush(
  name: string,
  { pushConfig = {} }: Resources['subscription'],
  url: string,
  pushAccount: string | undefined,
): Judgement {
  const { pushEndpoint = '', oidcToken, noWrapper } = pushConfig;
  const it = `The subscription ${idOf(name)}`;
  // The query of an endpoint may hold a token.
  if (!isSameUrl(pushEndpoint, url))
    return fail(
      `${it} pushes to ${pushEndpoint.split('?')[0] || 'no endpoint'}, not to ${url}.`,
      DEPLOY_AGAIN,
    );
  if (pushAccount !== undefined && oidcToken?.serviceAccountEmail !== pushAccount)
    return fail(`${it} does not push as ${pushAccount}.`, DEPLOY_AGAIN);
  if (!isSameUrl(oidcToken?.audience ?? pushEndpoint, url))
    return fail(`${it} sends tokens for the audience ${oidcToken?.audience}, not ${url}.`, DEPLOY_AGAIN);
  if (noWrapper && noWrapper.writeMetadata !== true)
    return fail(`${it} pushes unwrapped data without the message ID and attributes.`, DEPLOY_AGAIN);
  return ok(`${it} pushes to ${url}.`);
}

const isSameUrl = (one: string, other: string): boolean =>
  one.replace(/\/$/, '') === other.replace(/\/$/, '');
