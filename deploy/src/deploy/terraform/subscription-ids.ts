import type { Config } from '../../config/index.ts';
import { subscriptionError } from '../plan/declared-adoption.ts';

/** The provider puts an ID into its URLs as it is, so it fails for `a%zz` and creates `aA` for `a%41`. */
export function checkSubscriptionIds(config: Config): void {
  const id = Object.keys(config.subscriptions).find((each) => each.includes('%'));
  if (id !== undefined)
    throw subscriptionError(
      config,
      id,
      "has a % in its ID, which Google's Terraform provider does not escape. Choose another name.",
    );
}
