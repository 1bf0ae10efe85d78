/**
 * Runs the read-only health checks, which compare the description with the live deployment. A check that lacks a
 * permission is skipped. A check whose service does not respond fails, so that a run without a network cannot pass.
 * Neither case stops the other checks.
 */
import { textOf } from '../../core/errors.ts';
import { propertyOf } from '../../core/shown-value.ts';
import { ACCESS } from './checks/access.ts';
import { awaiting, type Checks, fail, INDEX_BUILDS, type Judgement, ok, skipped } from './checks/check.ts';
import { MESSAGING } from './checks/messaging.ts';
import { PROCESSES } from './checks/processes.ts';
import { STORES } from './checks/stores.ts';
import { askingOnce } from '../core/cloud.ts';
import { type Deployment, functionsOf, isNotReadable, remedyFor } from '../core/deployment.ts';
import { link } from '../core/view.ts';
import { proveWindows } from './timeout-check.ts';

/** `consumers`: a finding about a shared queue or store is reported once, for all of its consumers. */
export type Finding = Judgement & Readonly<{ check: string; consumers: readonly string[] }>;

/** The worst finding comes first. */
export type Diagnosis = Readonly<{ at: string; findings: readonly Finding[] }>;

export const CHECKS: Checks = {
  ...MESSAGING,
  // Stores come first, because a store outage is often the cause of failing sweeps.
  ...STORES,
  ...PROCESSES,
  ...ACCESS,
  async *windows(described, deployment) {
    const { consumer, verdict, inequalities, unread } = await proveWindows(deployment, described, true);
    for (const { code, text, incident } of inequalities) {
      if (text !== undefined)
        yield fail(
          `Two timeouts or retention periods of ${consumer} conflict (${code}).`,
          { remedy: text, ...(incident && { incident }) },
          link('Show its timeouts', 'windows', { consumer, live: true }),
        );
    }
    if (verdict === 'fit') yield ok(`${consumer} passes all ${inequalities.length} timeout checks.`);
    yield* unread.map(({ text, isOutage, remedy }) => (isOutage ? unanswered(text, remedy) : skipped(text)));
  },
};

/** A subscriber pulls, sweeps in its own process and has no described service. */
const FUNCTIONS_ONLY = new Set([
  'subscription.push',
  'topic.return',
  'function.serving',
  'function.variables',
  'sweep.running',
  'iam.invoke',
  'iam.callers',
]);

export const STATUSES = ['fail', 'warn', 'skipped', 'ok'] as const;

/** Checks one consumer, or all of them. Rejects only with ConfigError, if the consumer is not in the description. */
export async function diagnose(deployment: Deployment, consumer?: string): Promise<Diagnosis> {
  const { at, findings } = await examine(deployment, consumer);
  return { at, findings: findings.map(({ awaits: _awaits, ...finding }) => finding) };
}

/** Like `diagnose`, but the findings keep `awaits`, which is not part of Desk's API. */
export async function examine(given: Deployment, consumer?: string): Promise<Diagnosis> {
  const deployment = { ...given, cloud: askingOnce(given.cloud) };
  const functions = functionsOf(deployment.description, consumer);
  const judged = await Promise.all(
    Object.entries(CHECKS).flatMap(([check, run]) =>
      functions
        .filter(({ kind }) => kind !== 'subscriber' || !FUNCTIONS_ONLY.has(check))
        .map(async (described) =>
          (await collect(run(described, deployment))).map((judgement) => ({
            check,
            ...judgement,
            consumers: [described.consumer],
          })),
        ),
    ),
  );
  const equal = Map.groupBy(judged.flat(), ({ check, status, text }) => `${check} ${status} ${text}`);
  const merged = [...equal.values()].flatMap(merge);
  return {
    at: new Date(deployment.clock.now()).toISOString(),
    findings: STATUSES.flatMap((status) => merged.filter((each) => each.status === status)),
  };
}

/** Keeps each function's remedy if the commands differ. */
function merge(equal: readonly Finding[]): readonly Finding[] {
  const consumers = [...new Set(equal.flatMap((each) => each.consumers))];
  const remedy = [...new Set(equal.flatMap((each) => each.remedy ?? []))].join('; ');
  return equal.slice(0, 1).map((first) => ({ ...first, consumers, ...(remedy && { remedy }) }));
}

async function collect(check: AsyncIterable<Judgement>): Promise<readonly Judgement[]> {
  const judgements: Judgement[] = [];
  try {
    for await (const judgement of check) judgements.push(judgement);
  } catch (error) {
    // If the index is missing and not just building, `firestore.indexes` fails too.
    judgements.push(lacksIndex(error) ? awaiting(INDEX_BUILDS, judgeError(error)) : judgeError(error));
  }
  return judgements;
}

/** Firestore rejects a query with this gRPC code until its index is ready. */
const FAILED_PRECONDITION = 9;

const lacksIndex = (error: unknown): boolean =>
  propertyOf(error, 'code') === FAILED_PRECONDITION || (error instanceof Error && lacksIndex(error.cause));

export const judgeError = (error: unknown): Judgement =>
  isNotReadable(error) ? skipped(textOf(error)) : unanswered(textOf(error), remedyFor(error));

const unanswered = (
  why: string,
  remedy = 'Check that the service is up, and that this process has credentials and a network route to it.',
): Judgement => fail(`A check could not run: ${why}`, remedy);

/** A run that could not read the subscriptions has verified nothing, so it does not pass. */
export const hasPassed = ({ findings }: Diagnosis): boolean =>
  findings.every(
    ({ status, check }) => status === 'ok' || (status !== 'fail' && check !== 'subscription.exists'),
  );
