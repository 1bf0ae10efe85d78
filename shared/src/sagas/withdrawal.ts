/**
 * The stored form of a compensable step that is being withdrawn.
 *
 * Such a step is stored as an undo that has not been sent: `undoing` with attempt 0. If release 0.15.0 has handled the
 * step's timeout, it has sent the undo and raised the attempt, which ended the withdrawal.
 */
import { type Instance, mapSteps, type StepState } from './instance.ts';
import { BODY_NOT_STORED } from './size.ts';

/** Starts the problem of a step whose command could not be built. */
export const NOT_SENT_PREFIX = 'NOT_SENT';

/** An undo that could not be built without the step's reply is unsent too, so a withdrawal can still fetch the reply. */
const isUnsentUndo = ({ status, known, attempt, problem }: StepState): boolean =>
  status === 'undoing' && known !== true && (attempt === 0 || problem?.startsWith(NOT_SENT_PREFIX) === true);

/** Gives each stored withdrawal the status `withdrawing`. */
export const decodeWithdrawals = (instance: Instance): Instance =>
  mapSteps(instance, (storedStep) => {
    if (!isUnsentUndo(storedStep)) return storedStep;
    const { withdrawalAttempt = 1, ...step } = storedStep;
    return { ...step, status: 'withdrawing', attempt: withdrawalAttempt, body: '' };
  });

/** A pivot is withdrawn while its saga is still `running`, so it keeps its status. */
export const encodeWithdrawals = (instance: Instance): Instance =>
  mapSteps(instance, (step) =>
    step.status === 'withdrawing' && instance.state === 'compensating'
      ? { ...step, status: 'undoing', attempt: 0, withdrawalAttempt: step.attempt, body: BODY_NOT_STORED }
      : step,
  );
