/**
 * Authenticates the caller of a task. On App Engine, the proof is a header that the platform strips from external
 * requests. Elsewhere it is an OIDC token for an accepted service account and audience. Authentication cannot be
 * disabled, and X-CloudTasks-* headers are never trusted, because anyone can send them.
 *
 * App Engine: https://cloud.google.com/tasks/docs/creating-appengine-handlers#reading-headers
 * Tokens: https://cloud.google.com/tasks/docs/creating-http-target-tasks#token
 */
import {
  type AcceptedTokens,
  type KeyReader,
  tokenVerifier,
  type TokenVerification,
} from 'pubsub-guarantees/internal/google-token';

export type Callers = Readonly<{
  /**
   * On App Engine, the queue IDs that X-AppEngine-QueueName may contain. Otherwise anyone who can create tasks in
   * another queue of the application could call the republisher.
   */
  appEngine: false | Readonly<{ queues: readonly string[] }>;
  /** Lists are accepted, because waiting tasks keep the audience and account that they were created with. */
  oidc?: AcceptedTokens;
}>;

type Headers = Readonly<Record<string, string | readonly string[] | undefined>>;

/** The returned function expects lowercase header names and never rejects. `monotonic` returns milliseconds. */
export function authentication(
  callers: Callers,
  readKeys: KeyReader,
  monotonicNow: () => number = () => performance.now(),
): (headers: Headers) => Promise<TokenVerification> {
  const { appEngine, oidc } = callers;
  const verifyToken =
    oidc && tokenVerifier(oidc, readKeys, { now: () => Date.now(), monotonic: monotonicNow });
  return async (headers) => {
    const { authorization, 'x-appengine-queuename': queueName } = headers;
    if (appEngine !== false && typeof queueName === 'string' && queueName !== '') {
      if (appEngine.queues.includes(queueName)) return { allowed: true };
      const reason = `The queue ${queueName} is not in this republisher's DELAY_QUEUES or DRAINING_QUEUES.`;
      return { allowed: false, status: 403, reason, proof: 'refused' };
    }
    if (verifyToken !== undefined) return verifyToken(typeof authorization === 'string' ? authorization : '');
    const reason = 'The request does not come from a queue of this application.';
    return { allowed: false, status: 403, reason, proof: 'none' };
  };
}
