/**
 * Which callers may hand in a task. Only what Google vouches for counts: on App Engine the header that the platform strips
 * from outside requests, elsewhere an OIDC token of the one service account, made for this audience. There is no mode
 * without a proof, and no X-CloudTasks-* header is ever one, because any caller can send those.
 *
 * App Engine: https://cloud.google.com/tasks/docs/creating-appengine-handlers#reading-headers
 * Tokens: https://cloud.google.com/tasks/docs/creating-http-target-tasks#token
 */
import {
  type AcceptedTokens,
  type KeyReader,
  tokenVerifier,
  type Verdict,
} from 'pubsub-guarantees/internal/google-token';

export type Callers = Readonly<{
  /**
   * Runs on App Engine, where X-AppEngine-QueueName can only come from a queue of this application: of these alone, by
   * their IDs, because a service that may make tasks in another queue of it could call the republisher.
   */
  appEngine: false | Readonly<{ queues: readonly string[] }>;
  /** Each is enough: tasks that wait in the queue keep the audience and the account that they were made with. */
  oidc?: AcceptedTokens;
}>;

type Headers = Readonly<Record<string, string | readonly string[] | undefined>>;

/** `headers` as Node gives them: names in lower case. The result never rejects. `monotonic` is in milliseconds. */
export function authentication(
  callers: Callers,
  keys: KeyReader,
  monotonic: () => number = () => performance.now(),
): (headers: Headers) => Promise<Verdict> {
  const { appEngine, oidc } = callers;
  const verify = oidc && tokenVerifier(oidc, keys, { now: () => Date.now(), monotonic });
  return async (headers) => {
    const { authorization, 'x-appengine-queuename': queueName } = headers;
    if (appEngine !== false && typeof queueName === 'string' && queueName !== '') {
      if (appEngine.queues.includes(queueName)) return { allowed: true };
      const reason = `the queue ${queueName} is none of this republisher's: DELAY_QUEUES, DRAINING_QUEUES`;
      return { allowed: false, status: 403, reason, proof: 'refused' };
    }
    if (verify !== undefined) return verify(typeof authorization === 'string' ? authorization : '');
    const reason = 'the request does not come from a queue of this application';
    return { allowed: false, status: 403, reason, proof: 'none' };
  };
}
