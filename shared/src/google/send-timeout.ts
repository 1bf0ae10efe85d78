/**
 * How long the functions and the republisher wait for a publish or a task's creation. Either call can succeed after its timeout,
 * and the retry then repeats the message. But a lost call delays its message for the whole timeout, and a publish must
 * end within the default lease of a claim or a schedule.
 */
export const SEND_TIMEOUT = '20s';

/** A relay's timeout also covers loading the payload. If it ended first, the retry could overtake the running publish. */
export const RELAY_PUBLISH_TIMEOUT = '30s';
