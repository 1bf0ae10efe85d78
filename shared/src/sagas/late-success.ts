/**
 * Handles the success of a step that the saga has closed without one. Settling a step does not recall its commands, so a
 * participant that recovers can still run it.
 *
 * The instance returns to `compensating`, even if it has ended. The step is undone if that is possible and certainly
 * needed. Otherwise it parks the instance until an operator settles it as `undone`. It then keeps its stored status,
 * because compensation would try to undo a step that is `done`.
 */
import type { Draft } from './draft.ts';
import { hasLateSuccess, type Instance, LATE_SUCCESS, stepOf, wasSettledAs } from './instance.ts';
import { completeStep } from './progress.ts';
import { checkDataAndReplies, MAX_STATE_BYTES } from './size.ts';

type EventFields = Readonly<{ kind: string; step?: string; outcome?: string }>;

/** Whether the event is the first report of such a success. */
export function isLateSuccess({ steps, history }: Instance, { kind, step, outcome }: EventFields): boolean {
  if (kind !== 'reply' || outcome !== 'done' || step === undefined) return false;
  const stepState = stepOf(steps, step);
  if (hasLateSuccess(stepState)) return false;
  if (stepState.status === 'refused') return true;
  // A step without a reply was settled before its success was known.
  return (
    stepState.status === 'undone' && stepState.reply === undefined && wasSettledAs(history, step, 'undone')
  );
}

export function applyLateSuccess(draft: Draft, name: string, reply: string): void {
  const stepPlan = draft.plan.find((candidate) => candidate.name === name);
  const step = stepOf(draft.steps, name);
  draft.state = 'compensating';
  // An operator who has settled the step as `undone` may have reversed this very success.
  const shouldUndo = step.status === 'refused' && draft.definition.functions[name]?.undo !== undefined;
  if (stepPlan !== undefined && shouldUndo) completeStep(draft, stepPlan, reply);
  else
    draft.steps[name] = {
      ...step,
      reply: hasRoomFor(draft, name, reply) ? reply : '',
      problem: LATE_SUCCESS,
    };
}

function hasRoomFor({ data, steps }: Draft, name: string, reply: string): boolean {
  try {
    checkDataAndReplies(
      { data, steps: { ...steps, [name]: { ...stepOf(steps, name), reply } } },
      MAX_STATE_BYTES,
    );
    return true;
  } catch {
    return false;
  }
}
