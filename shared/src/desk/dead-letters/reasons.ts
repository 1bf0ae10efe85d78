import type { MESSAGE_CODES } from '../../core/codes.ts';

/**
 * Predictions from the dead-letter reason, used if the stores give no better one. `fails-again` means that the message
 * itself is the cause, so only an edit helps. For other reasons, the forecast detects the cause or an operator may have
 * fixed it.
 */
export const PREDICTION_BY_REASON: ReadonlyMap<string, 'damaged' | 'fails-again'> = new Map<
  keyof typeof MESSAGE_CODES,
  'damaged' | 'fails-again'
>([
  ['INVALID_BODY', 'damaged'],
  ['PAYLOAD_DAMAGED', 'damaged'],
  ['PAYLOAD_MISSING', 'damaged'],
  ['UNREADABLE_MESSAGE', 'damaged'],
  ['UNREADABLE_TASK', 'damaged'],
  ['EMPTY_MESSAGE', 'fails-again'],
  ['INVALID_ATTRIBUTE', 'fails-again'],
  ['KEY_CONFLICT', 'fails-again'],
  ['LIMIT_EXCEEDED', 'fails-again'],
  ['RESERVED_ATTRIBUTE', 'fails-again'],
  ['SAGA_ID_CONFLICT', 'fails-again'],
  ['SAGA_UNKNOWN', 'fails-again'],
  ['TASK_TOO_LARGE', 'fails-again'],
]);
