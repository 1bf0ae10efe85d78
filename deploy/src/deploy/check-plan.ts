/** `deploy --check-plan`: checks a plan of the user's own Terraform for lost messages. */
import { readText } from '../../../shared/src/input/index.ts';
import { printPermitted, requireNoLoss } from './loss-refusal.ts';
import { requireHandover } from './plan/existing-subscriptions.ts';
import { findUndonePrecautions } from './plan/kept-subscriptions.ts';
import { findEndedRecovery } from './plan/manual-settings.ts';
import { findLosses, type Plan, plannedSubscribers } from './plan/plan.ts';
import { readOutputPlan } from './plan/planned-functions.ts';
import { listCheckWarnings } from './plan/plan-warnings.ts';
import { print } from './run-tool.ts';
import { findUnreadOutputs } from './unread-outputs.ts';

const MAX_PLAN_BYTES = 256 * 1_048_576;

export async function checkPlan(
  file: string,
  retiredNames: readonly string[],
  acceptedNames: readonly string[],
): Promise<number> {
  const text = readText(file, { maxBytes: MAX_PLAN_BYTES });
  let plan: Plan | null = null;
  try {
    plan = JSON.parse(text) as Plan | null;
  } catch {
    // The check below reports invalid JSON like any other file that is not a plan.
  }
  // Rejects a Terraform state passed by mistake. `terraform show -json` prints the state if it gets no plan file, and a
  // state lists no changes, so it would pass the message loss check.
  if (plan?.planned_values === undefined) {
    throw new Error(`${file} is not a Terraform plan in JSON. Write it with: terraform show -json PLAN_FILE`);
  }
  for (const subscribers of plannedSubscribers(plan))
    requireHandover(subscribers, plan, 'terraform state rm');
  // Without a call to Google, only the plan's subscriptions are known, and an incomplete plan may lack them.
  const unreadOutputs = plan.errored ? [] : await findUnreadOutputs(readOutputPlan(plan), async () => []);
  const losses = requireNoLoss(
    [...findLosses(plan), ...unreadOutputs, ...findUndonePrecautions(plan), ...findEndedRecovery(plan)],
    retiredNames,
    acceptedNames,
  );
  printPermitted(losses);
  if (plan.errored === true)
    throw new Error('terraform plan failed, so this plan is incomplete. Fix its error first.');
  for (const warning of listCheckWarnings(plan)) print(warning);
  print(`The plan loses no ${losses.length > 0 ? 'other ' : ''}messages.`);
  return 0;
}
