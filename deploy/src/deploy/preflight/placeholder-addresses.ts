/** Finds an address that was copied from the manual. `dev` and a plan without credentials accept it. */
import type { Config, ConfigPath } from '../../config/index.ts';

/**
 * Matches a lowercase address in a domain that RFC 2606 reserves, which receives no mail and has no Google accounts.
 * `npm run generate` copies the pattern to deploy/gcloud/model.bash, so use only POSIX syntax.
 */
export const RESERVED_ADDRESS = /[@.](example\.(com|net|org)|example|invalid|localhost|test)$/;

export function findPlaceholderAddresses({ alerts, desk, locate }: Config): readonly string[] {
  const check = (keys: ConfigPath, address: string, remedy: string): readonly string[] =>
    RESERVED_ADDRESS.test(address.toLowerCase())
      ? [`${locate(keys)}: ${address} is in a domain that is reserved for examples, so ${remedy}`]
      : [];
  return [
    ...check(
      ['alerts', 'email'],
      (alerts && alerts.email) || '',
      'no alert would reach anyone. Set `alerts.email` to your own address. To notify nobody, set "alerts: { channels: [] }".',
    ),
    ...(typeof desk === 'object' ? desk.users : []).flatMap((user, index) =>
      check(
        ['desk', 'users', index],
        user,
        'nobody can sign in with it. List your own Google accounts in `desk.users`.',
      ),
    ),
  ];
}
