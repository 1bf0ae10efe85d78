/** Each mutant of a simulation needs either a fault case in `CAUGHT` or a reason in `MISSED`. */

/** For each mutant, the invariant that it breaks and a fault case that shows it. */
export const CAUGHT: Readonly<Record<string, readonly [promise: string, name: string]>> = {
  'mark first': ['what is recorded as done does not run again', 'none'],
  'mark last': ['two processes never hold the lease of one message', 'card.charge#1=duplicate'],
  'no owner check': [
    'two processes never hold the lease of one message',
    'once/renew#1=stall,once/renew#1@2=duplicate',
  ],
  'ack while in progress': ['nothing is lost', 'once/claim#1=duplicate'],
  'one lifetime for both states, the longer': [
    'everything ends within an hour',
    'card.charge#1=crash-before',
  ],
  'one lifetime for both states, the shorter': [
    'what is recorded as done does not run again',
    'ack#1=crash-before,once/claim#1@2=crash-after',
  ],
  'a renewal that confirms itself': [
    'two processes never hold the lease of one message',
    'once/claim#1=duplicate',
  ],
  'release after a completion of unknown outcome': [
    'what is recorded as done does not run again',
    'once/complete#1=lost-reply,once/release#1=crash-after',
  ],
  blindLook: ['everything ends within an hour', 'order/commit#2=crash-before'],
  blindRelease: ['everything ends within an hour', 'card.charge#1@3=lost-reply'],
  inlineIsKept: ['everything ends within an hour', 'none'],
  leaseWithoutVisit: ['everything ends within an hour', 'ack#1@2=crash-before'],
  twoCommits: ['everything ends within an hour', 'order/read#2=crash-before'],
  unconditional: ['everything ends within an hour', 'card.charge#1@3=duplicate'],
  uncountedHold: ['everything ends within an hour', 'order/commit#2=crash-before'],
  unseen: ['everything ends within an hour', 'order/commit#2=crash-before'],
  'row leases in the relay': [
    'first deliveries of a stream are in order',
    'outbox/claim#1@relay1=lost-reply',
  ],
  'cursor by last seen': ['everything ends within an hour', 'outbox/after#1=crash-before'],
  'second publish outstanding on a key': [
    'first deliveries of a stream are in order',
    'outbox/after#1=crash-before,publish#1@relay2=late',
  ],
  'rows of a batch concurrently': [
    'first deliveries of a stream are in order',
    'outbox/after#1=crash-before,publish#1@relay2=late',
  ],
  'fast path without the key’s lease': ['first deliveries of a stream are in order', 'outbox/after#1=error'],
  'an unknown publish counts': ['first deliveries of a stream are in order', 'publish#1=error'],
  'rows parked without their stream': [
    'everything ends within an hour',
    'outbox/after#1=crash-before,publish#2@relay2=stall',
  ],
  'an ID for each run of a transaction': [
    'a repeat carries the dedupId of the first time',
    'outbox/commit#1@2=crash-before',
  ],
  'a name without the due time (and without the generation, which implies it)': [
    'the last one comes in time',
    'none',
  ],
  'a name without the due time, where generations restart': ['the last one comes in time', 'none'],
  'a generation that restarts at 1': ['the last one comes in time', 'none'],
  'a check of the generation outside the transaction': ['nothing is lost', 'ledger/change#1=duplicate'],
  'the last writer by arrival': ['nothing is lost', 'ledger/change#1=crash-before'],
};

/** The mutants that the test kit misses, grouped by the condition that it never creates. */
export const MISSED: Readonly<Record<string, readonly string[]>> = {
  'a slow reply while the process keeps running': ['heartbeat racing complete'],
  'an operator who retries a dead letter': ['complete on deadLetter'],
  'a store outage that outlasts the commit retries': ['ackWithoutCommit'],
  'many consecutive failures': [
    'blockWithoutRetry',
    'countsElsewhere',
    'suspectsAreForgotten',
    'withoutRuleOfFailedNumbers',
  ],
  'two different messages with one sequence number': ['noIdentity'],
  'a message that is over 100 numbers old': ['lostReceiptPages', 'receiptOfContentOnly'],
  'a message that an older release held unchecked': ['leftoverStaysCounted', 'unmarkedHold'],
  'held messages that outgrow their stream’s document': ['movedInlineIsLost'],
  'a row that no relay reaches for five minutes': ['the bound is the lag before now'],
  'a process with a wrong clock': ['rows stamped by the worker’s clock'],
  'a queue that loses a task': ['a name without the attempt'],
};
