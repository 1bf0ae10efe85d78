/**
 * How long `republish` retries the record of a published schedule, from the request for its lease. By default it does
 * not retry, because the request timeout of a user's program is unknown. A symbol keeps this out of the public options.
 */
export const RECORDING_TIMEOUT_MS = Symbol('recordingTimeoutMs');

export type RecordingOptions = Readonly<{ [RECORDING_TIMEOUT_MS]?: number }>;
