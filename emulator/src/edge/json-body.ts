/** Parses the JSON body of a request to the REST API or the control API. */
import { checkJsonDepth, decodeJson, MAX_DOCUMENT_DEPTH, toUtf8 } from '../input/index.js';

/**
 * Throws an error that names the cause. An integer that is too large for a JavaScript number is returned as a string.
 */
export function parseJsonBody(body: Buffer): unknown {
  // Converts the body to UTF-8, because `curl --data-binary @FILE` sends a file in whichever encoding it was saved in.
  const utf8 = toUtf8(body, 'the body');
  checkJsonDepth(utf8, 'the body', MAX_DOCUMENT_DEPTH);
  return decodeJson(utf8, 'the body', String);
}
