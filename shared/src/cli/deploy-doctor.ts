/** The doctor that `deploy` runs. Parts of a new deployment start late, so it waits for them before it reports. */
import { sleep } from '../core/clock.ts';
import { doctorAction } from '../desk/actions/diagnosis.ts';
import type { Deployment } from '../desk/core/deployment.ts';
import { type Diagnosis, runChecks, hasPassed } from '../desk/diagnosis/doctor.ts';
import { type TerminalOutput, printView } from './run-desk.ts';

/** A new IAM grant can take seven minutes to apply: https://cloud.google.com/iam/docs/access-change-propagation */
const MAX_WAIT_MINUTES = 10;
const POLL_INTERVAL_MS = 20_000;

/**
 * Repeats the checks until nothing is pending, another check fails or the time is up. Prints the last report and returns
 * the exit code that `desk doctor` gives it. A TTL policy that is still building therefore passes, but an index does not.
 */
export async function doctorAfterDeploy(
  deployment: Deployment,
  output: Pick<TerminalOutput, 'write' | 'progress'>,
): Promise<number> {
  const { clock } = deployment;
  const deadline = clock.monotonic() + MAX_WAIT_MINUTES * 60_000;
  for (let previousPendingText = ''; ; await sleep(clock, POLL_INTERVAL_MS)) {
    let diagnosis = await runChecks(deployment);
    // The wait makes thousands of calls, and one lost call must not fail the deployment.
    if (hasNonPendingFailure(diagnosis)) diagnosis = await runChecks(deployment);
    const { findings } = diagnosis;
    const pendingText = [...new Set(findings.flatMap(({ awaits }) => awaits ?? []))].toSorted().join(', ');
    const isWaiting = pendingText !== '' && !hasNonPendingFailure(diagnosis);
    if (!isWaiting || clock.monotonic() >= deadline) {
      printView(output, [
        ...doctorAction.view(diagnosis, { all: false }).filter((block) => typeof block === 'object'),
        ...(isWaiting ? [{ kind: 'text', text: timeoutText(pendingText) } as const] : []),
      ]);
      return hasPassed(diagnosis) ? 0 : 1;
    }
    if (previousPendingText === '')
      output.progress(`Not ready yet. Checking again for up to ${MAX_WAIT_MINUTES} minutes. Ctrl-C is safe.`);
    if (pendingText !== previousPendingText) output.progress(`Waiting for ${pendingText}.`);
    previousPendingText = pendingText;
  }
}

const hasNonPendingFailure = ({ at, findings }: Diagnosis): boolean =>
  !hasPassed({ at, findings: findings.filter(({ awaits }) => awaits === undefined) });

const timeoutText = (pendingText: string): string =>
  `Still not ready after ${MAX_WAIT_MINUTES} minutes: waiting for ${pendingText}. Run "desk doctor" again later.`;
