/** Issues access tokens, and finds the account of a call. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

export type Grantee = Readonly<{ account: string; scopes: string }>;

/** Google's library replaces a token this long before it expires. */
const REFRESH_MARGIN_SECONDS = 300;
/** The time for a call that already has its token to reach the front. */
const GRACE_SECONDS = 2;

export class AccessTokens {
  readonly #grantees = new Map<string, Grantee>();
  readonly #refreshSeconds: number;

  /** A client should replace each token after `refreshSeconds`. */
  constructor(refreshSeconds = 3_300) {
    this.#refreshSeconds = refreshSeconds;
  }

  /** Returns the body of the metadata server's response. */
  issue(grantee: Grantee): string {
    const token = randomBytes(768).toString('base64url');
    this.#grantees.set(`Bearer ${token}`, grantee);
    const seconds = this.#refreshSeconds + REFRESH_MARGIN_SECONDS;
    return JSON.stringify({ access_token: token, token_type: 'Bearer', expires_in: seconds });
  }

  find(authorization = ''): Grantee | undefined {
    return this.#grantees.get(authorization);
  }

  /** Waits until the current tokens are due for replacement, and then skips the rest of their lifetime. */
  async expire(): Promise<void> {
    const current = [...this.#grantees.keys()];
    await sleep((this.#refreshSeconds + GRACE_SECONDS) * 1_000);
    for (const token of current) this.#grantees.delete(token);
  }
}
