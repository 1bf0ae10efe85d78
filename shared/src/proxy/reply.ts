/** The result of one call to the endpoint. */
export type Reply =
  | Readonly<{ kind: 'response'; status: number; retryAfter?: string | undefined; text?: string }>
  | Readonly<{ kind: 'timeout' }>
  | Readonly<{ kind: 'unreachable'; reason: string }>;

const ACK_STATUSES: ReadonlySet<number> = new Set([200, 201, 202, 204]);

/** Returns 0 if there was no response. */
export const statusOf = (reply: Reply): number => (reply.kind === 'response' ? reply.status : 0);
export const isAcknowledged = (reply: Reply): boolean => ACK_STATUSES.has(statusOf(reply));
export const mayStillRun = (reply: Reply): boolean => reply.kind === 'timeout' || statusOf(reply) === 504;
